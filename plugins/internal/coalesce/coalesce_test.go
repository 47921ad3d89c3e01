// SPDX-License-Identifier: Apache-2.0

package coalesce

import (
	"testing"
	"time"
)

// pausedShare simulates ten seconds of reads, and returns the fraction of that time spent in pauses.
// The peer sends size bytes once per gap. If peerWaits is true, it sends no extra data during a pause.
func pausedShare(gap time.Duration, size int, peerWaits bool) float64 {
	const total = 10 * time.Second
	p, now := Pacer{Pause: time.Millisecond}, time.Unix(0, 0)
	var paused time.Duration
	for end := now.Add(total); now.Before(end); {
		wait, n := max(p.next.Sub(now), gap), size
		if wait > gap {
			paused += wait
			if !peerWaits {
				n = int(time.Duration(size) * wait / gap)
			}
		}
		now = now.Add(wait)
		p.Record(n, now)
	}
	return float64(paused) / float64(total)
}

func TestPausesOnlyWhereTheySaveReads(t *testing.T) {
	for name, tt := range map[string]struct {
		gap         time.Duration
		size        int
		peerWaits   bool
		least, most float64
	}{
		"busy":              {gap: 50 * time.Microsecond, size: 500, least: 0.9, most: 0.99},
		"quiet":             {gap: 500 * time.Microsecond, size: 500},
		"large reads":       {gap: 50 * time.Microsecond, size: largeRead},
		"a peer that waits": {gap: 50 * time.Microsecond, size: 500, peerWaits: true, most: 0.02},
	} {
		t.Run(name, func(t *testing.T) {
			if got := pausedShare(tt.gap, tt.size, tt.peerWaits); got < tt.least || got > tt.most {
				t.Errorf("paused for %.3f of the time, want %v to %v", got, tt.least, tt.most)
			}
		})
	}
}

func TestSuspendEndsPausesForAWhile(t *testing.T) {
	p, now := Pacer{Pause: time.Millisecond}, time.Unix(0, 0)
	pausesAfter := func(d time.Duration) bool {
		for end := now.Add(d); now.Before(end); now = now.Add(50 * time.Microsecond) {
			p.Record(500, now)
		}
		return p.next.After(now)
	}
	before := pausesAfter(2 * sampleTime)
	p.Suspend(now)
	if during, after := pausesAfter(maxRest/2), pausesAfter(maxRest/2+2*sampleTime); !before || during || !after {
		t.Errorf("pauses before, during and after: %v, %v, %v; want true, false, true", before, during, after)
	}
}

func TestWaitLastsUntilTheNextRead(t *testing.T) {
	p := Pacer{Pause: time.Millisecond, unpaused: 1, since: time.Now()}
	p.Record(1, p.since)
	p.Wait()
	if time.Now().Before(p.next) {
		t.Error("Wait returned early")
	}
}

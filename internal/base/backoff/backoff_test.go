// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelayDoublesUpToTheLimit(t *testing.T) {
	for _, c := range []struct {
		first, limit time.Duration
		n            int
		want         time.Duration
	}{
		{3, 25, -1, 3},
		{3, 25, 0, 3},
		{3, 25, 3, 24},
		{3, 23, 3, 23},
		{30, 25, 0, 25},
		{0, 25, 100, 0},
		{1, math.MaxInt64, 62, 1 << 62},
		{1, math.MaxInt64, 63, math.MaxInt64},
		{time.Second, time.Hour, math.MaxInt, time.Hour},
	} {
		if got := Delay(c.first, c.limit, c.n); got != c.want {
			t.Errorf("Delay(%d, %d, %d) = %d, want %d", c.first, c.limit, c.n, got, c.want)
		}
	}
}

func TestJitterSpansItsShare(t *testing.T) {
	for share, want := range map[float64]time.Duration{0: 8, 0.5: 5, 1: 1, 2: 1} {
		s := Sequence{First: 8, Limit: 8, Jitter: share}
		got := make([]time.Duration, 1000)
		for i := range got {
			got[i] = s.Next()
		}
		if low, high := slices.Min(got), slices.Max(got); low != want || high != 8 {
			t.Errorf("share %v: delays span %d to %d, want %d to 8", share, low, high, want)
		}
	}
}

func TestSequenceRestartsOnlyAfterAStableConnection(t *testing.T) {
	s := Sequence{First: 2, Limit: 7, Stable: time.Second}
	got := []time.Duration{s.Next(), s.Next(), s.Next()}
	s.ResetIfStable(time.Second - 1)
	got = append(got, s.Next())
	s.ResetIfStable(time.Second)
	got = append(got, s.Next())
	if want := []time.Duration{2, 4, 7, 7, 2}; !slices.Equal(got, want) {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		if !Sleep(t.Context(), time.Minute) || time.Since(begun) != time.Minute {
			t.Errorf("waited %v, want one minute", time.Since(begun))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun = time.Now()
		if Sleep(ctx, time.Minute) || time.Since(begun) != time.Second {
			t.Errorf("waited %v, want the second that the context lasts", time.Since(begun))
		}
	})
}

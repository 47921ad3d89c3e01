// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// countingMemory counts calls to Release.
type countingMemory struct{ times atomic.Int32 }

func (r *countingMemory) Release() { r.times.Add(1) }

// serveWithMemory opens a subscription that returns batches of the given sizes, each
// with its own Memory. Batches after the first wait until rest is closed. copies says
// whether the stream copies what it sends.
func serveWithMemory(t *testing.T, copies bool, credit frame.Credit, rest <-chan struct{}, sizes ...int) (*slowStream, *subscription, []*countingMemory) {
	t.Helper()
	memory := make([]*countingMemory, len(sizes))
	for i := range memory {
		memory[i] = new(countingMemory)
	}
	var next int // of the goroutine that receives
	tr := newQueueTransport(fullCapabilities())
	tr.receive = func(ctx context.Context, _ *queue, room Room) (Batch, error) {
		if room.Messages == 0 || next == len(sizes) {
			<-ctx.Done()
			return Batch{}, ctx.Err()
		}
		if next > 0 {
			<-rest
		}
		b := Batch{Memory: memory[next]}
		for i := range sizes[next] {
			b.Deliveries = append(b.Deliveries, Delivery{Handle: next<<16 | i, Attempt: 1})
		}
		next++
		return b, nil
	}
	s, x, _ := serveSlowStream(t, tr, frame.Credit{})
	x.mu.Lock()
	x.sendCopiesData = copies
	x.mu.Unlock()
	s.in <- frame.SubscribeRequest{Credit: &credit}
	return s, x, memory
}

func releaseCounts(memory []*countingMemory) (n []int32) {
	for _, m := range memory {
		n = append(n, m.times.Load())
	}
	return n
}

var wide = frame.Credit{Messages: 10_000, Bytes: 1 << 30}

// Memory comes back when the last frame that lies in it is written, and not
// before.
func TestMemoryComesBackOnceWritten(t *testing.T) {
	rest := make(chan struct{})
	s, x, memory := serveWithMemory(t, true, wide, rest, 1, 3, 2, frame.MaxItems+10)
	for _, want := range []struct {
		frame string
		back  int // batches, while it is written
	}{{"1-1", 0}, {"2-257", 1}, {"258-272", 3}} {
		if got := <-s.sent; got != want.frame {
			t.Fatalf("sent %s, want %s", got, want.frame)
		}
		if want.frame == "1-1" {
			close(rest)
			x.waitForIDs(t, 1+frame.MaxItems) // all that fits one frame
		}
		for i, m := range memory[want.back:] {
			if n := m.times.Load(); n != 0 {
				t.Errorf("memory of batch %d came back while %s was written", want.back+i, want.frame)
			}
		}
		s.next <- struct{}{}
		waittest.Until(t, "the buffer is released", func() bool { return want.back == 0 || memory[want.back-1].times.Load() == 1 })
	}
	waittest.Until(t, "the last buffer is released", func() bool { return memory[3].times.Load() == 1 })
	for i, n := range releaseCounts(memory) {
		if n != 1 {
			t.Errorf("memory of batch %d came back %d times", i, n)
		}
	}
}

// Memory that a host in the same process has does not come back, nor does that
// of a batch which was not passed on whole at once.
func TestMemoryThatDoesNotComeBack(t *testing.T) {
	for name, tt := range map[string]struct {
		copies bool
		credit frame.Credit
		last   string
	}{
		"in process":  {false, wide, "1-1"},
		"over window": {true, frame.Credit{Messages: 2, Bytes: 1 << 30}, "1-2"},
	} {
		t.Run(name, func(t *testing.T) {
			size := 1
			if tt.copies {
				size = 3
			}
			s, x, memory := serveWithMemory(t, tt.copies, tt.credit, nil, size)
			if got := <-s.sent; got != tt.last {
				t.Fatalf("sent %s, want %s", got, tt.last)
			}
			s.next <- struct{}{}
			s.in <- frame.SubscribeRequest{Settle: []frame.VerdictRun{ack(1)}}
			x.waitUntilGone(t, 1)
			if n := releaseCounts(memory); n[0] != 0 {
				t.Errorf("memory came back %d times", n[0])
			}
		})
	}
}

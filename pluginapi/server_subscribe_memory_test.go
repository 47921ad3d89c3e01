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
// with its own Memory. Later batches wait until the channel rest is closed. If the parameter
// copies is true, the stream copies the deliveries that it sends.
func serveWithMemory(t *testing.T, copies bool, credit frame.Credit, rest <-chan struct{}, sizes ...int) (*slowStream, *subscription, []*countingMemory) {
	t.Helper()
	memory := make([]*countingMemory, len(sizes))
	for i := range memory {
		memory[i] = new(countingMemory)
	}
	var next int // used only by the goroutine that calls Receive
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

// A batch's Memory is released only after the last frame that refers to it has been sent.
func TestMemoryIsReleasedAfterItsLastFrameIsSent(t *testing.T) {
	rest := make(chan struct{})
	s, x, memory := serveWithMemory(t, true, wide, rest, 1, 3, 2, frame.MaxItems+10)
	for _, want := range []struct {
		frame string
		back  int // the number of batches released by the time this frame is sent
	}{{"1-1", 0}, {"2-257", 1}, {"258-272", 3}} {
		if got := <-s.sent; got != want.frame {
			t.Fatalf("sent %s, want %s", got, want.frame)
		}
		if want.frame == "1-1" {
			close(rest)
			x.waitForIDs(t, 1+frame.MaxItems) // wait until the next frame is full
		}
		for i, m := range memory[want.back:] {
			if n := m.times.Load(); n != 0 {
				t.Errorf("memory of batch %d was released while %s was being sent", want.back+i, want.frame)
			}
		}
		s.next <- struct{}{}
		waittest.Until(t, "the buffer is released", func() bool { return want.back == 0 || memory[want.back-1].times.Load() == 1 })
	}
	waittest.Until(t, "the last buffer is released", func() bool { return memory[3].times.Load() == 1 })
	for i, n := range releaseCounts(memory) {
		if n != 1 {
			t.Errorf("memory of batch %d was released %d times, want once", i, n)
		}
	}
}

// A batch's Memory is never released if an in-process host shares it, or if the batch exceeds the window.
func TestMemoryThatMayStillBeInUseIsNotReleased(t *testing.T) {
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
				t.Errorf("memory was released %d times, want never", n[0])
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// outcome is the result of one attempt. The zero value leaves the letter queued.
type outcome struct {
	verdict core.VerdictKind
	delay   time.Duration
}

var (
	succeeds = outcome{verdict: core.VerdictAck}
	fails    = outcome{verdict: core.VerdictReject}
)

func always(o outcome) func(letter, attempt int) outcome { return func(int, int) outcome { return o } }

// fixture is both a dead-letter store with one replay and the subscription that receives it. Letters are
// numbered from 1. Use it in a synctest bubble.
type fixture struct {
	mu      monitor.Monitor
	replay  dlq.Replay
	pending []dlq.Letter
	failed  []dlq.Letter
	broken  bool // makes RecordReplay fail
	expired []time.Time
	reads   []int // how many letters each ReadReplay asked for

	handle   func(letter, attempt int) outcome
	attempts int
	queued   []*stream.Item
}

func newFixture(letters, size int, o dlq.ReplayOptions, handle func(letter, attempt int) outcome) *fixture {
	f := &fixture{handle: handle, replay: dlq.Replay{ID: "r", Endpoint: "in", Subscription: "orders", State: dlq.ReplayRunning, ReplayOptions: o}}
	m := core.Message{Payload: make([]byte, size)}
	for i := range letters {
		id := strconv.Itoa(i + 1)
		f.pending = append(f.pending, dlq.Letter{ID: id, Message: m, Carry: []byte(id)})
	}
	return f
}

// start runs a replayer for a subscription with ten workers, and returns it with a function that stops it.
func (f *fixture) start(t *testing.T, retention time.Duration) (r *Replayer, stop func()) {
	log := slog.New(slog.DiscardHandler)
	source := stream.NewSource(stream.Options{Log: log, Lock: &f.mu})
	injector := func() *stream.Injector { return source.NewInjector(stream.FromDeadLetter, f) }
	r = Start(Options{Store: f, Log: log, Retention: retention, Targets: map[core.Destination]Target{{Endpoint: "in", Name: "orders"}: {injector, 10}}})
	stop = sync.OnceFunc(func() { r.Close(context.Background()) })
	t.Cleanup(stop)
	return r, stop
}

// do waits until all goroutines are blocked, and then calls the given function.
func (f *fixture) do(change func()) {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

type counts struct {
	attempts, pending, failed int
	state                     dlq.ReplayState
}

func (f *fixture) expect(t *testing.T, want counts) {
	t.Helper()
	var got counts
	f.do(func() { got = counts{f.attempts, len(f.pending), len(f.failed), f.replay.State} })
	if got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func number(id string) int {
	n, _ := strconv.Atoi(id)
	return n
}

func (*fixture) Prepare(*frame.Deliveries) {}
func (*fixture) AckCanWait() bool          { return false }
func (*fixture) ReturnUnstarted()          {}
func (*fixture) Wake()                     {}

func (f *fixture) Enqueue(items []*stream.Item) {
	for _, item := range items {
		f.attempts++
		d := item.Delivery()
		o := f.handle(number(string(d.Carry)), int(d.Attempt))
		if o == (outcome{}) {
			f.queued = append(f.queued, item)
			continue
		}
		if o != succeeds {
			item.Local.Letter = &dlq.Letter{Error: "still broken"}
		}
		item.Settle(frame.VerdictRun{Kind: o.verdict, Delay: o.delay})
		item.Recycle()
	}
}

func (f *fixture) Sweep(mark func(*stream.Item)) {
	for _, item := range f.queued {
		mark(item)
		item.Recycle()
	}
	f.queued = nil
}

func (f *fixture) RunningReplays(context.Context) ([]dlq.Replay, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.replay.State != dlq.ReplayRunning {
		return nil, nil
	}
	return []dlq.Replay{f.replay}, nil
}

func (f *fixture) ReadReplay(_ context.Context, _, after string, n, size int) (letters []dlq.Letter, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads = append(f.reads, n)
	for _, l := range f.pending {
		if number(l.ID) > number(after) && len(letters) < n && size > 0 {
			letters, size = append(letters, l), size-l.Message.Size()
		}
	}
	return letters, nil
}

func (f *fixture) RecordReplay(_ context.Context, _ string, p dlq.Progress) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.broken {
		return errors.New("disk failed")
	}
	f.failed = append(f.failed, p.Failed...)
	f.pending = slices.DeleteFunc(f.pending, func(l dlq.Letter) bool {
		return slices.Contains(p.Succeeded, l.ID) || slices.ContainsFunc(p.Failed, func(failed dlq.Letter) bool { return failed.ID == l.ID })
	})
	f.replay.Checkpoint = *p.Checkpoint
	if p.Stop != "" {
		f.replay.State, f.replay.Reason = dlq.ReplayStopped, p.Stop
	} else if len(f.pending) == 0 {
		f.replay.State = dlq.ReplayDone
	}
	return nil
}

// ExpireDeadLetters records its calls, and reports one deleted letter on every second call.
func (f *fixture) ExpireDeadLetters(_ context.Context, before time.Time) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expired = append(f.expired, before)
	return len(f.expired) % 2, nil
}

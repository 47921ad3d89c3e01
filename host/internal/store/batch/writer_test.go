// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// rig is a running writer whose commits block until the test calls answer.
type rig struct {
	*Writer[string]
	t       *testing.T
	mu      monitor.Monitor
	answers chan error
	events  []string
}

func newRig(t *testing.T, noGaps bool) *rig {
	r := &rig{t: t, answers: make(chan error)}
	r.Writer = NewWriter(Options[string]{
		Lock: &r.mu, Health: &Health{Log: slog.New(slog.DiscardHandler)}, NoGaps: noGaps,
		Apply:     r.store,
		Refuse:    func(w string, _ error) { r.note("refused " + w) },
		IsRemoval: func(w string) bool { return w == "removal" },
		IsUpdate:  func(w string) bool { return w == "update" },
	})
	r.Start(func(ctx context.Context) (time.Duration, error) { return PollInterval, r.Commit(ctx) })
	t.Cleanup(func() { r.Close(context.Background()) })
	synctest.Wait()
	return r
}

func (r *rig) store(ctx context.Context, writes []string) error {
	select {
	case err := <-r.answers:
		if err == nil {
			r.note("stored " + strings.Join(writes, " "))
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *rig) note(event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, event)
}

func (r *rig) write(writes ...string) {
	r.mu.Lock()
	for _, w := range writes {
		r.Add(w)
	}
	r.mu.Unlock()
	r.Wake()
	synctest.Wait()
}

func (r *rig) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Stop()
}

func (r *rig) answer(err error) {
	r.answers <- err
	synctest.Wait()
}

// want checks that every write has finished, with the given results.
func (r *rig) want(events ...string) {
	r.t.Helper()
	r.mu.Lock()
	got, pending := slices.Clone(r.events), r.Pending()
	r.mu.Unlock()
	if diff := cmp.Diff(got, events); diff != "" || pending != 0 {
		r.t.Errorf("%d writes are pending; events (-got +want):\n%s", pending, diff)
	}
}

var errDisk = errors.New("disk is full")

func TestFailedWritesAreTriedAgainAheadOfNewerOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		r.write("a")
		r.write("b")
		r.answer(errDisk)
		failed := time.Now()
		r.answer(nil)
		r.want("stored a b")
		if got := time.Since(failed); got != PollInterval {
			t.Errorf("tried again after %v, want %v", got, PollInterval)
		}
	})
}

func TestRemovalsAreTriedAloneWhenTheirBatchFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		r.write("a", "removal")
		r.answer(errDisk)
		r.answer(nil)
		r.answer(nil)
		r.want("stored removal", "stored a")
	})
}

func TestRemovalsAndUpdatesDoNotWaitForAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := newRig(t, true), time.Now()
		r.write("a")
		r.answer(syscall.ENOSPC)
		r.write("b", "update")
		r.answer(nil)
		r.write("removal")
		r.answer(nil)
		if got := time.Since(start); got != 0 {
			t.Errorf("they waited %v, want 0", got)
		}
		r.answer(nil)
		r.want("stored update", "stored removal", "stored a b")
	})
}

func TestRemovalThatFailsOnAFullDiskWaitsASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := newRig(t, true), time.Now()
		r.write("a", "removal", "update")
		r.answer(syscall.ENOSPC)
		r.answer(syscall.ENOSPC)
		r.write("b")
		r.answer(nil)
		r.want("stored a removal update b")
		if got := time.Since(start); got != PollInterval {
			t.Errorf("tried again after %v, want %v", got, PollInterval)
		}
	})
}

func TestAFailureDuringShutdownRefusesOnlyItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		r.write("a")
		r.write("b")
		r.stop()
		r.answer(errDisk)
		r.write("c")
		r.answer(nil)
		r.want("refused a", "stored b c")
	})
}

func TestNoGapsRefusesEveryWriteAfterOneIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		r.write("a")
		r.write("b")
		r.stop()
		r.answer(errDisk)
		r.write("removal")
		r.want("refused a", "refused b", "refused removal")
	})
}

func TestCloseRefusesRunningQueuedAndLaterWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		r.write("a")
		r.write("b")
		r.Close(t.Context())
		r.write("c")
		r.want("refused a", "refused b", "refused c")
	})
}

// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fsnotify/fsnotify"
)

// polls calls wait n times and returns the duration of each call.
func polls(t *testing.T, w *watcher, n int) []time.Duration {
	t.Helper()
	var out []time.Duration
	for range n {
		from := time.Now()
		if err := w.wait(t.Context(), nil, w.epoch()); err != nil {
			t.Fatal(err)
		}
		out = append(out, time.Since(from))
	}
	return out
}

func TestPollingBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatcher("/nowhere/orders.ss", Options{NoNotify: true, Logger: slog.New(slog.DiscardHandler)})
		defer w.close()
		var want []time.Duration
		for d := minPoll; d <= maxPoll; d *= 2 {
			want = append(want, d)
		}
		want = append(want, maxPoll)
		if got := polls(t, w, len(want)); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		w.resetBackoff()
		if got := polls(t, w, 2); !slices.Equal(got, want[:2]) {
			t.Errorf("after progress: got %v, want %v", got, want[:2])
		}
		// resetBackoff also shortens a poll that is already in progress.
		polls(t, w, 10)
		epoch, from := w.epoch(), time.Now()
		waited := make(chan error)
		go func() { waited <- w.wait(t.Context(), nil, epoch) }()
		synctest.Wait()
		w.resetBackoff()
		if err := w.wait(t.Context(), nil, epoch); err != nil {
			t.Fatal(err)
		}
		if err := <-waited; err != nil || time.Since(from) != minPoll {
			t.Errorf("waited for %v, %v", time.Since(from), err)
		}
	})
}

func TestPollingAtAFixedInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatcher("/nowhere/orders.ss", Options{NoNotify: true, Poll: time.Minute})
		defer w.close()
		if got := polls(t, w, 3); !slices.Equal(got, []time.Duration{time.Minute, time.Minute, time.Minute}) {
			t.Errorf("got %v", got)
		}
	})
}

// With a thousand waiters, five changes in quick succession cause only two wakeups.
func TestWakeupsAreCoalesced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 1000
		w := newWatcher("/nowhere/orders.ss", Options{NoNotify: true, Poll: time.Hour})
		defer w.close()
		done := make(chan struct{}, n)
		for range n {
			go func() {
				for range 2 {
					if err := w.wait(t.Context(), nil, w.epoch()); err != nil {
						t.Error(err)
					}
				}
				done <- struct{}{}
			}()
		}
		synctest.Wait()
		from := time.Now()
		for range 5 {
			w.requestWake()
			synctest.Wait()
		}
		for range n {
			<-done
		}
		if took := time.Since(from); took != n*wakeDelayPerWaiter {
			t.Errorf("the second wake came after %v, want %v", took, n*wakeDelayPerWaiter)
		}
		if epoch := w.epoch(); epoch != 2 {
			t.Errorf("%d wakes for five changes in a row, want 2", epoch)
		}
	})
}

func TestFolderThatCannotBeWatched(t *testing.T) {
	w := newWatcher(filepath.Join(t.TempDir(), "missing", "orders.ss"), Options{Logger: slog.New(slog.DiscardHandler)})
	defer w.close()
	if w.notify != nil {
		t.Fatal("a missing directory is being watched")
	}
	polls(t, w, 3)
}

func TestWaitEnds(t *testing.T) {
	w := newWatcher(filepath.Join(t.TempDir(), "orders.ss"), Options{Poll: time.Hour})
	closed := make(chan struct{})
	close(closed)
	if err := w.wait(t.Context(), closed, w.epoch()); !errors.Is(err, ErrClosed) {
		t.Errorf("closed: %v", err)
	}
	if err := w.wait(t.Context(), nil, w.epoch()-1); err != nil {
		t.Errorf("an epoch that has passed: %v", err)
	}
	w.close()
}

func TestWatcherIgnoresIrrelevantEvents(t *testing.T) {
	w := &watcher{fileName: "orders.ss", rotatedPrefix: "orders."}
	for _, c := range []struct {
		name string
		op   fsnotify.Op
		want bool
	}{
		{"orders.ss", fsnotify.Write, true},
		{"orders.ss", fsnotify.Rename, true},
		{"orders.ss", fsnotify.Chmod, false},
		{"orders.000001.ss", fsnotify.Create, true},
		{"orders.ss.lock", fsnotify.Create, false},
		{"orders.ss.keys", fsnotify.Write, false},
		{"others.ss", fsnotify.Write, false},
	} {
		if got := w.isRelevant(fsnotify.Event{Name: "/data/" + c.name, Op: c.op}); got != c.want {
			t.Errorf("%v of %s: got %v, want %v", c.op, c.name, got, c.want)
		}
	}
}

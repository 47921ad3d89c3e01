// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// Polling intervals. Without file system notifications, the interval starts at minPoll
// after new data and doubles up to maxPoll. With notifications, the watcher still polls
// every backupPoll, because some file systems lose events.
const (
	minPoll    = time.Millisecond
	backupPoll = time.Second
)

// wakeDelayPerWaiter limits how often cursors are woken. After waking n cursors, the
// watcher waits n times this duration before it wakes any again. Otherwise every write
// would wake every cursor.
const wakeDelayPerWaiter = 5 * time.Microsecond

// watcher wakes the cursors that wait for a stream's files to change. It counts its
// wakes, and the current count is called the epoch. A cursor notes the epoch before it
// reads the file and then waits for a later epoch, so it cannot miss a change.
type watcher struct {
	fileName, rotatedPrefix string // the active file's name and the prefix of rotated files: "orders.ss" and "orders."
	notify                  *fsnotify.Watcher
	minInterval             time.Duration // the shortest polling interval
	maxInterval             time.Duration
	log                     *slog.Logger
	stop                    chan struct{}
	stopped                 chan struct{}
	armRequests             chan struct{} // capacity 1; asks the watcher's goroutine to start the poll timer
	wakeRequests            chan struct{} // capacity 1; asks the watcher's goroutine to wake the waiting cursors

	mu            sync.Mutex
	wakeCount     uint64
	changed       chan struct{} // closed to wake the waiting cursors; nil while none waits
	waiters       int
	interval      time.Duration // delay before the next poll
	timerDuration time.Duration // duration of the running poll timer, or 0
}

// newWatcher watches the directory of path, or polls if that is not possible.
func newWatcher(path string, o Options) *watcher {
	base := filepath.Base(path)
	w := &watcher{
		fileName: base, rotatedPrefix: strings.TrimSuffix(base, filepath.Ext(base)) + ".",
		log: o.Logger, minInterval: minPoll, maxInterval: maxPoll,
		stop: make(chan struct{}), stopped: make(chan struct{}), armRequests: make(chan struct{}, 1), wakeRequests: make(chan struct{}, 1),
	}
	if !o.NoNotify {
		w.notify = w.watchDir(filepath.Dir(path))
	}
	if w.notify != nil && notifiesOfEveryWrite {
		w.minInterval, w.maxInterval = backupPoll, backupPoll
	}
	if o.Poll > 0 {
		w.minInterval, w.maxInterval = o.Poll, o.Poll
	}
	w.interval = w.minInterval
	go w.run()
	return w
}

// watchDir subscribes to notifications for dir. On failure it logs a warning and
// returns nil.
func (w *watcher) watchDir(dir string) *fsnotify.Watcher {
	n, err := fsnotify.NewWatcher()
	if err == nil {
		if err = n.Add(dir); err == nil {
			return n
		}
		_ = n.Close()
	}
	w.log.Warn("cannot watch the directory; polling instead", "path", dir, "error", err)
	return nil
}

// close stops the watcher and waits for its goroutine.
func (w *watcher) close() {
	close(w.stop)
	<-w.stopped
}

// run is the watcher's goroutine. It wakes the waiting cursors after each notification
// or poll.
func (w *watcher) run() {
	defer close(w.stopped)
	var events chan fsnotify.Event
	var errs chan error
	if w.notify != nil {
		defer func() {
			if err := w.notify.Close(); err != nil {
				w.log.Warn("failed to close the directory watcher", "path", w.fileName, "error", err)
			}
		}()
		events, errs = w.notify.Events, w.notify.Errors
	}
	timer, throttle := stoppedTimer(), stoppedTimer()
	defer timer.Stop()
	defer throttle.Stop()
	var next time.Time // earliest time of the next throttled wake
	onChange := func() {
		now := time.Now()
		if wait := next.Sub(now); wait > 0 {
			throttle.Reset(wait)
			return
		}
		next = now.Add(time.Duration(w.wake()) * wakeDelayPerWaiter)
	}
	for {
		select {
		case <-w.stop:
			return
		case e, ok := <-events:
			if !ok {
				events = nil
			} else if w.isRelevant(e) {
				onChange()
			}
		case <-w.wakeRequests:
			onChange()
		case <-throttle.C:
			onChange()
		case err, ok := <-errs:
			if !ok {
				errs = nil
			} else {
				w.wake()
				if !errors.Is(err, fsnotify.ErrEventOverflow) {
					w.log.Warn("directory watcher failed; polling continues", "path", w.fileName, "error", err)
				}
			}
		case <-w.armRequests:
			timer.Reset(w.armTimer())
		case <-timer.C:
			w.onPoll()
		}
	}
}

// stoppedTimer returns a timer that does not run.
func stoppedTimer() *time.Timer {
	t := time.NewTimer(maxPoll)
	t.Stop()
	return t
}

// isRelevant reports whether an event concerns one of the stream's files.
func (w *watcher) isRelevant(e fsnotify.Event) bool {
	if e.Op == fsnotify.Chmod {
		return false
	}
	name := filepath.Base(e.Name)
	return name == w.fileName || strings.HasPrefix(name, w.rotatedPrefix) && filepath.Ext(name) == filepath.Ext(w.fileName)
}

// epoch returns the number of wakes so far.
func (w *watcher) epoch() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wakeCount
}

// requestWake asks the watcher's goroutine to wake the waiting cursors. The goroutine may
// delay the wake; see wakeDelayPerWaiter.
func (w *watcher) requestWake() {
	monitor.Signal(w.wakeRequests)
}

// wake starts a new epoch, wakes all waiting cursors and returns their number.
func (w *watcher) wake() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wakeLocked()
}

func (w *watcher) wakeLocked() int {
	n := w.waiters
	w.wakeCount++
	w.waiters = 0
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
	return n
}

// resetBackoff restores the minimum polling interval.
func (w *watcher) resetBackoff() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.interval = w.minInterval
}

// armTimer marks the poll timer as running and returns its duration.
func (w *watcher) armTimer() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timerDuration = w.interval
	return w.timerDuration
}

// onPoll wakes all waiters and doubles the polling interval. The next call to wait
// restarts the timer.
func (w *watcher) onPoll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timerDuration = 0
	w.interval = min(2*w.interval, w.maxInterval)
	w.wakeLocked()
}

// wait blocks until the watcher's wake count differs from epoch, which the caller got
// from [watcher.epoch] before reading the file.
func (w *watcher) wait(ctx context.Context, closed <-chan struct{}, epoch uint64) error {
	w.mu.Lock()
	if w.wakeCount != epoch {
		w.mu.Unlock()
		return nil
	}
	if w.changed == nil {
		w.changed = make(chan struct{})
	}
	changed := w.changed
	w.waiters++
	if w.timerDuration == 0 || w.interval < w.timerDuration {
		monitor.Signal(w.armRequests)
	}
	w.mu.Unlock()
	select {
	case <-changed:
		return nil
	case <-closed:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/stopsignal"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// abortTimeout limits the wait for Run to return after an abort. Plugins get the same
// signal as when the host dies, and are killed 1.5 s later.
const abortTimeout = 3 * time.Second

// duplicateSignalWindow is the period in which a repeated signal is ignored. For
// example, the timeout command sends one signal twice: to its child and to the process
// group.
const duplicateSignalWindow = 50 * time.Millisecond

// RunUntilSignal calls [Host.Run] and shuts down gracefully when one of the signals
// arrives. The default signals are SIGINT, SIGTERM and, unless it is ignored as under
// nohup, SIGHUP. It returns Run's result, or nil if the signal interrupted startup.
//
// A second signal aborts the host, and RunUntilSignal returns a [*SignalError]
// within 3 s. A repeat of the first signal within 50 ms is ignored. SIGHUP never
// aborts, because a closing terminal or systemd may send it after another signal.
// SIGPIPE is also caught, so a closed log pipe does not kill the service.
//
// On Windows, Ctrl-C is SIGINT. A closing console is SIGTERM, which never aborts, and which limits
// the shutdown timeout to 3 s.
//
// RunUntilSignal does not work in a testing/synctest bubble. In tests, use
// [Host.Run] or package hosttest.
func RunUntilSignal(ctx context.Context, h *Host, signals ...os.Signal) error {
	h.mustExist("RunUntilSignal") // panic in the caller's goroutine, not in Run's
	signals = slices.DeleteFunc(slices.Clone(signals), func(s os.Signal) bool { return s == nil })
	if len(signals) == 0 {
		signals = stopsignal.All()
	}
	pipe := make(chan os.Signal, 1) // never read; registering it keeps SIGPIPE from killing the process
	signal.Notify(pipe, syscall.SIGPIPE)
	defer signal.Stop(pipe)
	caught := make(chan os.Signal, 2)
	signal.Notify(caught, signals...)
	defer signal.Stop(caught)
	return h.runUntil(ctx, caught)
}

// runUntil implements RunUntilSignal, reading signals from the given channel.
func (h *Host) runUntil(ctx context.Context, caught <-chan os.Signal) error {
	stopping, stop := context.WithCancel(ctx)
	defer stop()
	ran := make(chan error, 1)
	go func() { ran <- h.runWithApp(stopping) }()
	log := h.options.logger
	var first os.Signal
	var since time.Time
	select {
	case err := <-ran:
		return err
	case first = <-caught:
		log.Info("shutting down; send the signal again to abort", "signal", first.String())
		h.signalTimeout.Store(int64(stopsignal.Timeout(first)))
		stop()
		since = time.Now() // read the time after logging, which may be slow
	}
	for {
		select {
		case err := <-ran:
			var refused *StartError
			if ctx.Err() == nil && errors.As(err, &refused) && len(refused.Findings) == 0 && errors.Is(err, context.Canceled) {
				return nil
			}
			return err
		case s := <-caught:
			if !stopsignal.IsHangup(s) && (s != first || time.Since(since) > duplicateSignalWindow) {
				return h.abortOnSignal(s, ran)
			}
		}
	}
}

// shutdownTimeout returns the limit of WithDrainLimit, or the shorter one that a signal has set. It is 0 for none.
func (h *Host) shutdownTimeout() time.Duration {
	chosen, forced := h.options.drainLimit, time.Duration(h.signalTimeout.Load())
	if forced > 0 && (chosen <= 0 || forced < chosen) {
		return forced
	}
	return chosen
}

func (h *Host) abortOnSignal(s os.Signal, ran <-chan error) error {
	h.Abort()
	limit := time.NewTimer(abortTimeout)
	defer limit.Stop()
	select {
	case err := <-ran:
		h.options.logger.Debug("aborted", "error", err)
		return &SignalError{Signal: s, Err: err}
	case <-limit.C:
		h.options.logger.Error("abort timed out; remaining plugins will exit when this process does")
		return &SignalError{Signal: s}
	}
}

// runWithApp calls Run, or lets package service call it between an application's setup and cleanup.
func (h *Host) runWithApp(ctx context.Context) error {
	if h.link.runner == nil {
		return h.Run(ctx)
	}
	return h.link.runner(ctx, appLifecycle{h, h.abortCtx})
}

// appLifecycle implements [hostlink.Lifecycle].
type appLifecycle struct {
	*Host
	aborted context.Context // the host's abortCtx, before BeginShutdown gives it a deadline
}

func (l appLifecycle) StayUp() { l.options.stayUp = true }

func (l appLifecycle) Phase() (hostlink.Phase, <-chan struct{}) {
	changed := l.changed.next()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch l.state {
	case StateServing:
		return hostlink.Serving, changed
	case StateStopping, StateStopped:
		return hostlink.Stopping, changed
	}
	return hostlink.Starting, changed
}

func (l appLifecycle) BeginShutdown() (ctx context.Context, cancel context.CancelFunc) {
	if limit := l.shutdownTimeout(); limit > 0 {
		ctx, cancel = l.Grace(limit)
	} else {
		ctx, cancel = context.WithCancel(l.aborted)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state == StateServing {
		// Shutdown derives its deadline from abortCtx. This write is safe, because shutdown takes the lock first.
		l.abortCtx = ctx
	}
	if l.state == StateServing || l.state == StateNew {
		l.state, l.since, l.shutdownAt = StateStopping, time.Now(), time.Now()
		l.changed.notify()
	}
	return ctx, cancel
}

func (l appLifecycle) Grace(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(l.aborted, d)
}

// SignalError reports that a second signal aborted the host. In-flight messages
// were not settled.
type SignalError struct {
	Signal os.Signal // the second signal
	Err    error     // Run's result, or nil if Run did not return in time
}

// Error names the signal.
func (e *SignalError) Error() string {
	text := fmt.Sprintf("aborted by a second signal (%v)", e.Signal)
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

// Unwrap returns what Run returned.
func (e *SignalError) Unwrap() error { return e.Err }

// ExitCode returns 128 plus the signal number, following shell convention: 130 for
// SIGINT and 143 for SIGTERM.
func (e *SignalError) ExitCode() int {
	const base = 128
	if s, ok := e.Signal.(syscall.Signal); ok {
		return base + int(s)
	}
	return base
}

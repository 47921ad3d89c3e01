// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/stopsignal"
)

// signalCatcher turns SIGINT, SIGTERM and SIGHUP into a shutdown. The first signal
// cancels the context, and the second closes abort.
type signalCatcher struct {
	abort      chan struct{} // closed by the second signal
	lastSignal os.Signal     // the latest signal; valid after the context is canceled or abort is closed

	ch   chan os.Signal
	done chan struct{}
}

// catchSignals catches signals until release is called.
//
// It also catches SIGPIPE, so that a closed log pipe does not kill the service.
// Ignoring SIGPIPE instead would make child processes ignore it too.
func catchSignals(parent context.Context, log *slog.Logger) (ctx context.Context, s *signalCatcher, release func()) {
	ctx, cancel := context.WithCancel(parent)
	s = &signalCatcher{abort: make(chan struct{}), ch: make(chan os.Signal, 2), done: make(chan struct{})}
	pipe := make(chan os.Signal, 1) // nothing reads this channel; registering it keeps SIGPIPE from killing the process
	signal.Notify(pipe, syscall.SIGPIPE)
	signal.Notify(s.ch, stopsignal.All()...)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		first := true
		for {
			select {
			case sig := <-s.ch:
				// A closing terminal can send several SIGHUPs, which must not abort the
				// shutdown.
				if !first && stopsignal.IsHangup(sig) {
					continue
				}
				s.lastSignal = sig
				if !first {
					close(s.abort)
					return
				}
				first = false
				log.Info("shutting down; send the signal again to abort", "signal", sig.String())
				cancel()
			case <-s.done:
				return
			}
		}
	}()
	return ctx, s, func() {
		signal.Stop(s.ch)
		signal.Stop(pipe)
		close(s.done)
		<-stopped
		cancel()
	}
}

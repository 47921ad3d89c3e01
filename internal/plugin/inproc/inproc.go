// SPDX-License-Identifier: Apache-2.0

// Package inproc runs a transport inside the host's process. The interfaces, call
// order, flow control and receipts are the same as with [pluginapi.Serve], without
// serialization or process isolation. Services use it through host.Plugin; it
// also serves tests and benchmark baselines.
//
// # Caveats
//
// A panic on a goroutine that the transport started, or a fatal runtime error,
// terminates the host. Handlers read the data that Receive returns without copying
// it, so the transport must not modify it afterwards. A Batch's Memory is never
// released.
package inproc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
)

// cleanupTimeout is how long a killed generation waits for the transport's calls to
// return.
const cleanupTimeout = 5 * time.Second

// Options configures a [Generation]. The zero value is ready to use.
type Options struct {
	Endpoint   string
	Generation uint64           // 0 means 1
	Logger     *slog.Logger     // passed as Settings.Logger; nil discards logs
	Stdio      *pluginapi.Stdio // the host's stdin and stdout; optional
}

// Generation is one run of an in-process transport, from startup to exit. It is the
// counterpart of one plugin process.
type Generation struct {
	instance    *pluginapi.Instance
	link        *link.LocalLink
	description *transportpb.DescribeResponse
	number      uint64

	endOnce sync.Once
	done    chan struct{}
	exit    process.Exit // how the generation ended; valid once done is closed
}

// New starts a generation of t and calls Describe. Errors wrap a *core.Fault.
func New(t pluginapi.Transport, o Options) (*Generation, error) {
	g := &Generation{
		instance: pluginapi.NewInstance(t, o.Logger, o.Stdio),
		number:   max(o.Generation, 1),
		done:     make(chan struct{}),
	}
	g.link = link.Local(g.instance.Server())
	d, err := g.link.Describe(context.Background(), &transportpb.DescribeRequest{Host: "inproc"})
	if err != nil {
		return nil, fmt.Errorf("start endpoint %q in process: %w", o.Endpoint, err)
	}
	g.description = d
	if w, ok := t.(process.GenerationObserver); ok {
		w.Began(o.Endpoint, g)
	}
	return g, nil
}

// Link returns the connection to the transport.
func (g *Generation) Link() link.Link { return g.link }

// Description returns the result of Describe.
func (g *Generation) Description() *transportpb.DescribeResponse { return g.description }

// Generation returns the generation number, starting at 1.
func (g *Generation) Generation() uint64 { return g.number }

// PID returns the id of this process.
func (g *Generation) PID() int { return os.Getpid() }

// Done returns a channel that is closed when the generation has ended.
func (g *Generation) Done() <-chan struct{} { return g.done }

// Exit reports how the generation ended. It is valid once Done is closed.
func (g *Generation) Exit() process.Exit { return g.exit }

// Stderr returns nil, because an in-process transport logs to Options.Logger.
func (g *Generation) Stderr() []string { return nil }

// End shuts the generation down and waits until it has stopped or ctx is done. If
// the host has not called Close, End closes the transport and flushes accepted
// publishes within ctx.
func (g *Generation) End(ctx context.Context) error {
	g.endOnce.Do(func() {
		go func() {
			defer close(g.done)
			g.instance.Abandon(ctx)
			g.breakLinkAndWait(ctx, errEnded)
		}()
	})
	select {
	case <-g.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("end transport in process: %w", ctx.Err())
	}
}

// Kill simulates SIGKILL: calls and streams fail immediately and nothing is
// flushed. The transport's Close is still called, with a canceled context, so that
// its connections do not leak. Kill does not wait; use Done.
func (g *Generation) Kill() {
	g.endOnce.Do(func() {
		g.exit = process.Exit{Code: -1, Signal: syscall.SIGKILL}
		g.link.Break(errKilled)
		go func() {
			defer close(g.done)
			canceled, cancel := context.WithCancel(context.Background())
			cancel()
			g.instance.Abandon(canceled)
			ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
			defer cancel()
			g.breakLinkAndWait(ctx, errKilled)
		}()
	})
}

// Crash calls Kill and waits for the generation to end. It is intended for tests.
func (g *Generation) Crash() {
	g.Kill()
	<-g.done
}

// breakLinkAndWait fails all calls from the host with the given cause, and waits for
// the transport's calls to return.
func (g *Generation) breakLinkAndWait(ctx context.Context, cause error) {
	g.link.Break(cause)
	if err := g.link.Wait(ctx); err != nil {
		g.exit.Hung = true
	}
}

// Errors that calls on the link return after the generation ends.
var (
	errEnded  = errors.New("generation has ended")
	errKilled = errors.New("generation was killed")
)

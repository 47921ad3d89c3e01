// SPDX-License-Identifier: Apache-2.0

// Package demo runs one handler and retry policy on three transport plugins, kills
// a plugin, restarts a host, and checks that every message is accounted for.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/text/term"
	file "github.com/longshore-go/longshore/plugins/file/settings"
	zmq "github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Options configures the demo.
type Options struct {
	Out   io.Writer
	Style term.Style
	Pace  time.Duration   // pause between messages
	Abort <-chan struct{} // closed to stop immediately
	Log   *slog.Logger    // receives the hosts' logs if its level is info or debug
}

const (
	orders      = 100
	maxAttempts = 3
	retryDelay  = 10 * time.Millisecond
)

const intro = `%s

One handler and one retry policy on three transports, each in a plugin process.
  Handler  gets %d orders: some fail once, some always fail, some are dropped
  Policy   %d attempts with backoff, then dead-letter to a stream file
`

// handle is the handler for every transport. An order is just its number.
func handle(_ context.Context, m *host.Message[uint64]) error {
	switch id := m.Value; {
	case id%25 == 0:
		return errors.New("unknown address")
	case id%10 == 3 && m.Attempt() == 1:
		return errors.New("warehouse is busy")
	case id%50 == 7:
		return host.Drop(errors.New("order was cancelled"))
	}
	return nil
}

// transport is one section of the demo.
type transport struct {
	name, about string
	settings    any
	options     []host.SubscriptionOption
	journal     bool   // the host has a journal
	killAt      uint64 // the number of the order during whose retry the plugin is killed; 0 for none
	restartAt   uint64 // the number of the order whose retry waits through a host restart; 0 for none
}

func transports(dir string, b *broker) []transport {
	return []transport{{
		name: "file", about: "a consumer group",
		settings: file.Settings{Path: filepath.Join(dir, "orders.ss")},
		options:  []host.SubscriptionOption{host.Options(file.Subscription{Group: "demo"})},
		killAt:   43,
	}, {
		name: "mqtt", about: "with a journal",
		settings:  b.settings(),
		journal:   true,
		restartAt: 63,
	}, {
		name: "zmq", about: "a queue of its own, without a journal",
		settings: zmq.Settings{Pattern: zmq.PatternQueue, Bind: queueAddress(dir)},
	}}
}

// Run runs the demo. When ctx ends, it finishes the current order and prints the
// totals so far.
func Run(ctx context.Context, o Options) error {
	dir, err := os.MkdirTemp("", "longshore-demo")
	if err != nil {
		return fmt.Errorf("create the demo's directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	b, err := newBroker()
	if err != nil {
		return err
	}
	defer b.close()

	if err := o.printf(intro, o.Style.Bold("longshore demo"), orders, maxAttempts); err != nil {
		return err
	}
	for _, t := range transports(dir, b) {
		sum, err := t.run(ctx, dir, o)
		if err != nil {
			return fmt.Errorf("run the demo on %s: %w", t.name, err)
		}
		if err := errors.Join(o.printf("%s", sum), sum.check(), ctx.Err()); err != nil {
			return err
		}
	}
	return o.printf("\n%s Next: docs/guides/quickstart.md\n", o.Style.Green("Everything adds up."))
}

// run sends all orders through the transport.
func (t transport) run(ctx context.Context, dir string, o Options) (_ totals, err error) {
	if !t.journal {
		return newService(t, dir, host.Option{}, totals{}, o).run(ctx)
	}
	path := filepath.Join(dir, t.name+".db")
	j, err := journal.Open(path)
	if err != nil {
		return totals{}, err
	}
	defer func() { err = errors.Join(err, j.Close()) }()
	sum, err := newService(t, dir, host.WithJournal(j), totals{}, o).run(ctx)
	if err != nil || sum.sent != t.restartAt {
		return sum, err
	}
	if err := runRetriesNow(context.WithoutCancel(ctx), path); err != nil {
		return sum, err
	}
	if sum, err = newService(t, dir, host.WithJournal(j), sum, o).run(ctx); err != nil {
		return sum, err
	}
	return sum, o.printf("  %s during order %d: the journal kept its retry\n", o.Style.Red("host restart"), t.restartAt)
}

// runRetriesNow makes all retries due, like the command "longshore retries run-now --all".
func runRetriesNow(ctx context.Context, path string) error {
	admin, err := journal.OpenAdmin(path)
	if err != nil {
		return err
	}
	_, err = admin.RunNow(ctx, journal.Filter{})
	return errors.Join(err, admin.Close())
}

func (o Options) printf(format string, args ...any) error {
	if _, err := fmt.Fprintf(o.Out, format, args...); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

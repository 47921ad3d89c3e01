// SPDX-License-Identifier: Apache-2.0

//go:build unix

package lifecycle_test

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// A plugin ignores the SIGTERM or SIGINT sent to its process group, so running handlers can still ack.
func TestPluginIgnoresSignalsDuringShutdown(t *testing.T) {
	for name, sig := range map[string]syscall.Signal{"SIGTERM": syscall.SIGTERM, "SIGINT": syscall.SIGINT} {
		t.Run(name, func(t *testing.T) {
			b := rig.NewProcesses(t)
			set := b.Settings
			s := b.Service(t, host.WithDrainLimit(waittest.Timeout))
			const n = 20
			started, release := make(chan struct{}, n), make(chan struct{})
			for i := range n {
				set = set.With(queueName(i), settings.Queue())
			}
			in := b.Attach(s.Host, "mem", set)
			for i := range n {
				b.Publish(queueName(i), memory.Text("one"), memory.Text("two"))
				host.Handle(in.Subscription(queueName(i)), func(ctx context.Context, _ *host.Message[[]byte]) error {
					started <- struct{}{}
					select {
					case <-release:
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
			}
			s.Serve(t)
			for range n {
				waittest.Receive(t, started)
			}
			c, err := b.Client(b.Ctx, "mem")
			b.Must(t, err)
			b.Must(t, c.Signal(sig))
			s.Stop()
			// Keep the handlers blocked until intake has stopped, or a worker could start a second message.
			waittest.Until(t, "all intake has stopped", func() bool { return len(s.Log.Lines("code=L-END")) == n })
			close(release)
			if err := s.Result(t); err != nil {
				t.Error(err)
			}
			if a := b.Totals(); a.Acked != n || a.Queued != n || a.Lost != 0 || a.Outstanding != 0 {
				t.Errorf("broker totals: %v, want %d acked and %d back in their queues", a, n, n)
			}
			b.NothingLeft(t, c.PID())
		})
	}
}

func queueName(i int) string { return "q" + string(rune('a'+i)) }

// Heartbeats detect a suspended plugin, and the host replaces it. On a busy machine they may also
// time out on a healthy plugin, so the test tolerates extra restarts.
func TestHungPluginIsReplaced(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithHeartbeat(100*time.Millisecond, 10), host.WithBreaker(1000, time.Hour),
		host.WithRestartBackoff(time.Millisecond, time.Millisecond))
	host.Handle(b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue())).Subscription("orders"), rig.Acks)
	s.Serve(t)
	var c *memory.Client
	waittest.Until(t, "a plugin is stopped", func() bool {
		var err error
		c, err = b.Client(b.Ctx, "mem")
		b.Must(t, err)
		return c.Signal(syscall.SIGSTOP) == nil
	})
	b.Must(t, c.WaitGone(b.Ctx))
	b.Publish("orders", memory.Text("one"))
	b.Must(t, b.WaitSettled(b.Ctx, "orders", 1))
	s.ShutDown(t)
	b.NothingLeft(t, c.PID())
}

func TestShutdownKillsAndReportsAFrozenPlugin(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithHeartbeat(time.Hour, 1), host.WithDrainLimit(100*time.Millisecond))
	host.Handle(b.Attach(s.Host, "in", b.Settings.With("orders", settings.Queue())).Subscription("orders"), rig.Acks)
	s.Serve(t)
	c, err := b.Client(b.Ctx, "in")
	b.Must(t, err)
	b.Must(t, c.Signal(syscall.SIGSTOP))
	// The plugin can still answer until the signal has stopped all of its threads.
	waittest.Until(t, "the plugin is stopped", func() bool {
		pid, _ := syscall.Wait4(c.PID(), nil, syscall.WUNTRACED|syscall.WNOHANG, nil)
		return pid == c.PID()
	})
	s.Stop()
	wantUnresponsive(t, s.Result(t))
	b.NothingLeft(t, c.PID())
}

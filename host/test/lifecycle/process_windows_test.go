// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The plugin survives, so a handler that finishes after Ctrl-C can still ack.
func TestCtrlCShutsDownGracefully(t *testing.T) {
	programtest.InOwnConsole(t, func(pressCtrlC func()) {
		b := rig.NewProcesses(t)
		s := b.Service(t, host.WithDrainLimit(waittest.Timeout))
		started, release := make(chan struct{}), make(chan struct{})
		in := b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue()))
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			close(started)
			<-release
			return nil
		})
		b.Publish("orders", memory.Text("one"))
		go func() { s.Done <- host.RunUntilSignal(t.Context(), s.Host) }()
		waittest.Receive(t, started)
		c, err := b.Client(b.Ctx, "mem")
		b.Must(t, err)

		pressCtrlC()
		waittest.Until(t, "the host stops", func() bool { return s.Health().State == host.StateStopping })
		close(release)
		b.Must(t, s.Result(t))
		if a := b.Totals(); a.Acked != 1 {
			t.Errorf("broker totals: %v, want one ack", a)
		}
		b.NothingLeft(t, c.PID())
	})
}

// SPDX-License-Identifier: Apache-2.0

package service

import (
	"log/slog"
	"os"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// Ordinary publishes may use three quarters of the window.
func TestPublishWindowLimitsUnconfirmedPublishes(t *testing.T) {
	const service = `
endpoints: {e: {transport: memory}}
subscriptions: [{from: e, name: in, forward: {to: e, name: out}, lossy: true}]
publish_window: `
	for _, tt := range []struct {
		name, window string
		size, want   int
	}{
		{"messages", "{messages: 8}", 1, 6},
		{"bytes", "{bytes: 128KiB}", 32 << 10, 3},
		{"default messages", "{bytes: 1MiB}", 1, 768},
		{"default bytes", "{messages: 100}", 1 << 20, 6},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, err := config.Parse("service.yaml", []byte(service+tt.window), os.LookupEnv)
				if err != nil {
					t.Fatal(err)
				}
				b := memtest.Broker(t)
				inProcess := host.WithPlugins(func(string, host.Plugin, any) (host.Plugin, any) {
					return host.Plugin{InProcess: transport.New(transport.Dial(b.Dial))}, settings.Settings{Address: "in process"}
				})
				h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{inProcess}})
				out := host.To[[]byte](h, core.Destination{Endpoint: "e", Name: "out"}, host.InFlight(1024, 8<<20))
				hosttest.Start(t, h)

				release := b.HoldReceipts("out")
				var publishing sync.WaitGroup
				for range tt.want + 1 {
					publishing.Go(func() {
						if _, err := out.Publish(t.Context(), make([]byte, tt.size)); err != nil {
							t.Error(err)
						}
					})
				}
				synctest.Wait()
				if got := len(b.Published("out")); got != tt.want {
					t.Errorf("got %d unconfirmed publishes, want %d", got, tt.want)
				}
				release()
				publishing.Wait()
			})
		})
	}
}

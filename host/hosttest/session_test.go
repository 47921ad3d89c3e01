// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

func TestNextHostGetsTheUnackedMessages(t *testing.T) {
	for name, source := range map[string]core.Capabilities{"Group": hosttest.Group(), "Session": hosttest.Session()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, db := hosttest.NewBroker(), memjournal.New()
				start := func(handle func(context.Context, *host.Message[[]byte]) error) *hosttest.Service {
					h := host.New(host.WithJournal(db.Open("replica", nil)), host.WithDrainLimit(time.Second), hosttest.Logger(t))
					host.Handle(h.Endpoint("in", b.Plugin(source), nil).Subscription("orders"), handle)
					return hosttest.Start(t, h, b)
				}
				first := start(func(ctx context.Context, _ *host.Message[[]byte]) error {
					<-ctx.Done()
					return ctx.Err()
				})
				b.Deliver("orders", hosttest.Text("bread"))
				synctest.Wait()
				if first.Stop() == nil {
					t.Fatal("the first host finished its message")
				}

				handled := 0
				start(func(context.Context, *host.Message[[]byte]) error {
					handled++
					return nil
				}).Wait()
				if handled != 1 {
					t.Errorf("the second host handled %d messages, want 1", handled)
				}
			})
		})
	}
}

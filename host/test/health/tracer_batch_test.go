// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// Each message of a batch has its own span. In a batch of one, the handler gets that span's context.
func TestTracerOfBatches(t *testing.T) {
	for name, c := range map[string]struct {
		n    int
		f    func(ctx context.Context, ms []*host.Message[[]byte]) []error
		want []string
	}{
		"all succeed": {2, func(context.Context, []*host.Message[[]byte]) []error { return nil },
			[]string{"handled >in/orders/0: <nil>, 0", "handled >in/orders/1: <nil>, 1"}},
		"different results": {3, func(context.Context, []*host.Message[[]byte]) []error {
			return []error{nil, host.Drop(errors.New("bad"))}
		}, []string{
			"handled >in/orders/0: <nil>, 0", "handled >in/orders/1: bad, 1",
			"handled >in/orders/2: the batch handler returned no result for this message, 2",
		}},
		"a panic": {2, func(context.Context, []*host.Message[[]byte]) []error { panic("boom") },
			[]string{"handled >in/orders/0: the traced call panicked, 0", "handled >in/orders/1: the traced call panicked, 1"}},
		"a batch of one": {1, func(ctx context.Context, _ []*host.Message[[]byte]) []error {
			return []error{host.Drop(errors.New(ctx.Value(spanKey{}).(string)))}
		}, []string{"handled >in/orders/0: >in/orders/0, 0"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tracer spans
				g := &recordingMeter{}
				q := rig.NewQueues()
				s := rig.NewService(t, host.WithTracer(&tracer), host.WithMeter(g))
				host.HandleBatch(rig.Attach(s.Host, "in", q).Subscription("orders"), c.n, time.Second, c.f, host.MaxAttempts(1))
				s.Launch(t)
				synctest.Wait()
				for i := range c.n {
					q.Put("orders", fmt.Sprint(i))
				}
				time.Sleep(2 * time.Second)
				s.ShutDown(t)
				if d := cmp.Diff(c.want, tracer.All()); d != "" {
					t.Errorf("spans (-want +got):\n%s", d)
				}
				handled := 0
				for _, line := range g.All() {
					if strings.HasPrefix(line, "handled in/orders attempt 1: ") {
						handled++
					}
				}
				if handled != c.n {
					t.Errorf("the meter recorded %d handled messages, want %d: %v", handled, c.n, g.All())
				}
			})
		})
	}
}

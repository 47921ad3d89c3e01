// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// A slow shutdown logs every ten seconds what it is waiting for. A quick one logs nothing.
func TestSlowShutdownLogsWhatItWaitsFor(t *testing.T) {
	const handler = "1 in-flight deliveries of orders@in"
	for _, tt := range []struct {
		name  string
		takes time.Duration
		lossy bool // only then does a copy wait in memory, and shutdown has no timeout
		want  []string
	}{
		{"at once", 0, false, nil},
		{"slow", 15 * time.Second, false, []string{handler}},
		{"slow and lossy", 25 * time.Second, true, []string{handler + ", 1 waiting copies of later@in", handler}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Put("orders", "one")
				q.Put("later", "two")
				s := rig.NewLossyService()
				if !tt.lossy {
					s = rig.NewService(t)
				}
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
					time.Sleep(tt.takes)
					return nil
				})
				host.Handle(in.Subscription("later"), func(_ context.Context, m *host.Message[[]byte]) error {
					if m.Attempt() > 1 || tt.takes == 0 {
						return nil
					}
					return host.RetryAfter(15*time.Second, nil)
				}, host.MaxAttempts(2), host.RetryTo(in.To("again")))
				s.Launch(t)
				synctest.Wait()
				s.Stop()
				time.Sleep(time.Minute)
				if err := s.Result(t); err != nil {
					t.Fatal(err)
				}
				logged := s.Log.Lines("level=INFO", "shutdown is waiting")
				if len(logged) != len(tt.want) {
					t.Fatalf("got %q, want %d lines", logged, len(tt.want))
				}
				for i, want := range tt.want {
					if !strings.Contains(logged[i], `for="`+want+`"`) {
						t.Errorf("got %q, want it to contain %s", logged[i], want)
					}
				}
			})
		})
	}
}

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
	for _, tt := range []struct {
		name  string
		takes time.Duration
		lines int
	}{{"at once", 0, 0}, {"slow", 25 * time.Second, 2}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Put("orders", "one")
				q.Put("later", "two")
				s := rig.NewService()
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
				if len(logged) != tt.lines {
					t.Fatalf("got %q, want %d lines", logged, tt.lines)
				}
				for i, want := range []string{
					`for="1 in-flight deliveries of orders@in, 1 waiting copies of later@in"`, `for="1 in-flight deliveries of orders@in"`,
				}[:tt.lines] {
					if !strings.Contains(logged[i], want) {
						t.Errorf("got %q, want it to contain %s", logged[i], want)
					}
				}
			})
		})
	}
}

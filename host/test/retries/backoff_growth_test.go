// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
)

// The backoff grows with each attempt, whether the count comes from the broker, from the copy's header,
// or from the host's own record of the message.
func TestBackoffGrows(t *testing.T) {
	kinds := map[string]core.Capabilities{
		"queue":          hosttest.Queue(),
		"counting queue": hosttest.CountingQueue(),
		"delay queue":    hosttest.DelayQueue(),
		"counting topic": hosttest.CountingTopic(),
		"session":        hosttest.Session(),
		"stream":         hosttest.Stream(),
	}
	for name, kind := range kinds {
		for _, capped := range []bool{false, true} {
			t.Run(name+map[bool]string{true: ", with an attempt limit"}[capped], func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := hosttest.NewBroker()
					b.Source("orders", kind)
					h := host.New(windowtest.Automatic(b), hosttest.Logger(t), host.WithDefaults(host.Lossy()))
					in := h.Endpoint("in", host.Plugin{Name: "mqtt"}, nil)
					begun := time.Now()
					var runs []time.Duration
					rules := []host.Rule{host.Backoff(host.Exponential(time.Second, time.Minute).Jitter(0))}
					if capped {
						rules = append(rules, host.MaxAttempts(9))
					}
					host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
						runs = append(runs, time.Since(begun).Round(time.Millisecond))
						if len(runs) < 5 {
							return errors.New("not yet")
						}
						return nil
					}, rules...)
					s := hosttest.Start(t, h, b)
					b.Deliver("orders", hosttest.Text("a"))
					s.Wait()
					want := []time.Duration{0, time.Second, 3 * time.Second, 7 * time.Second, 15 * time.Second}
					if diff := cmp.Diff(want, runs); diff != "" {
						t.Errorf("runs at (-want +got):\n%s", diff)
					}
					// The next message starts again with the shortest delay.
					begun, runs = time.Now(), nil
					b.Deliver("orders", hosttest.Text("b"))
					s.Wait()
					if len(runs) != 5 || runs[1] != time.Second {
						t.Errorf("the next message ran at %v", runs)
					}
				})
			})
		}
	}
}

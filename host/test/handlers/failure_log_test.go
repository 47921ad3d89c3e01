// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestFailuresAreRateLimitedOnlyIfTheMessageIsKept(t *testing.T) {
	handle := func(_ context.Context, m *host.Message[int]) error {
		if m.Value < 0 {
			return errors.New("rare")
		}
		return fmt.Errorf("order %d is unknown", m.Value)
	}
	dead := host.DeadLetterTo(rig.Dest("in", "dead"))
	for name, c := range map[string]struct {
		code, payload string
		rules         []host.Rule
		want          string // the warnings about single messages, and those that count 90 more
	}{
		"undecodable, kept":    {"L-DEC", "{%d", nil, "10 1"},
		"undecodable, dropped": {"L-DEC", "{%d", []host.Rule{host.OnUndecodable(host.AsDrop)}, "100 0"},
		"failed, stored":       {"L-ERR", "%d", nil, "10 1"},
		"failed, published":    {"L-ERR", "%d", []host.Rule{dead}, "10 1"},
		"failed, lossy":        {"L-ERR", "%d", []host.Rule{host.Lossy()}, "100 0"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, hosttest.Queue(), true)
				host.Handle(r.Declare(), handle, append(c.rules, host.MaxAttempts(1))...)
				r.Serve(t)
				for i := range 100 {
					r.Broker.Deliver("orders", hosttest.Text(fmt.Sprintf(c.payload, i)))
				}
				r.After(2 * time.Second)
				r.Expect(c.want, len(r.Log.Lines("level=WARN", c.code, "message_id=")), len(r.Log.Lines("level=WARN", c.code, "since=90")))
				r.Broker.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"), hosttest.Text("-1"))
				synctest.Wait()
				r.Expect("1", len(r.Log.Lines("level=WARN", "L-ERR", "message_id=", "error=rare")))
			})
		})
	}
}

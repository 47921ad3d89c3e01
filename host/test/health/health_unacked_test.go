// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestLossyMessageLeftUnackedIsReportedWithTheFix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Address: "own"}
		q.Put("orders", "one")
		s := rig.ServeOrders(t, q, rig.Retries, host.WithDefaults(host.Lossy()))
		if got := s.Health().Endpoints[0].Subscriptions[0]; got.State != host.SubscriptionOpen || !strings.Contains(got.Reason, "max_attempts") {
			t.Errorf("health %+v", got)
		}
		if got := s.Log.Lines("level=WARN", "code=L-UNS", "cannot requeue", "max_attempts"); len(got) != 1 {
			t.Errorf("got %q, want one warning", got)
		}
	})
}

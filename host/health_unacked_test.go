// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

func TestMessageLeftUnackedIsReportedWithTheFix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueues()
		q.source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Address: "own"}
		q.put("orders", "one")
		s := serveOrders(t, q, retries)
		if got := s.Health().Endpoints[0].Subscriptions[0]; got.State != host.SubscriptionOpen || !strings.Contains(got.Reason, "max_attempts") {
			t.Errorf("health %+v", got)
		}
		if got := s.log.lines("level=WARN", "code=L-UNS", "cannot requeue", "max_attempts"); len(got) != 1 {
			t.Errorf("got %q, want one warning", got)
		}
	})
}

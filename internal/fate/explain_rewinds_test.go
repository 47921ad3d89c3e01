// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// If a requeue rewinds the partition, so does an ack timeout.
func TestExplainTimeoutsThatRewind(t *testing.T) {
	for _, tt := range []struct {
		name      string
		unsettled core.Unsettled
		hold      time.Duration
		source    string
		leave     string
	}{
		{"timeout", core.UnsettledOnTimeout, 10 * time.Second, "a requeue or ack timeout rewinds the partition", "later messages overtake it until the partition rewinds"},
		{"none", core.UnsettledOnDisconnect, 0, "a requeue rewinds the partition", "later messages overtake it"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := core.Capabilities{
				Ack: core.AckSingle, Requeue: core.RequeueNow, Unsettled: tt.unsettled, MaxHold: tt.hold,
				Durable: true, Order: core.OrderPerScope, Rewinds: true,
			}
			table := fate.Explain(fate.Policy{}, []core.Capabilities{c}, fate.Route{}, fate.Route{}, fate.Declared{})
			if got := table.Profiles[0].Source; !strings.Contains(got, tt.source) {
				t.Errorf("the source is %q, want %q", got, tt.source)
			}
			for _, r := range table.Profiles[0].Rows {
				if r.Outcome == "leave" && r.Order != tt.leave {
					t.Errorf("leave: %q, want %q", r.Order, tt.leave)
				}
			}
		})
	}
}

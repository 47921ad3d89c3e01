// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

func TestExplainSaysWherePublishesWaitInAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		ackTimeout     time.Duration
		drops, journal bool
		want           string
	}{
		"no ack timeout, with a journal":    {journal: true, want: "fails for 1m, publishes wait in the journal"},
		"no ack timeout, without a journal": {want: "intake waits"},
		"overflow with a journal":           {drops: true, journal: true, want: "wait in the journal"},
		"overflow without a journal":        {drops: true, want: "uses attempts"},
		"ack timeout with a journal":        {ackTimeout: time.Minute, journal: true, want: "wait in the journal"},
		"ack timeout without a journal":     {ackTimeout: time.Minute, want: "redelivered every 1m"},
	} {
		t.Run(name, func(t *testing.T) {
			source := core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect, MaxHold: tt.ackTimeout}
			declared := fate.Declared{
				Forward: fate.Route{To: core.Destination{Name: "next"}, State: fate.RouteOpen},
				Journal: tt.journal, DropsOverflow: tt.drops,
			}
			table := fate.Explain(fate.Policy{}, []core.Capabilities{source}, fate.Route{}, fate.Route{}, declared)
			if got := table.Profiles[0].Overview.Outage; !strings.Contains(got, tt.want) {
				t.Errorf("got %q, want it to contain %q", got, tt.want)
			}
		})
	}
}

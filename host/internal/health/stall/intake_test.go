// SPDX-License-Identifier: Apache-2.0

package stall_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

func TestIntakeStallsOnlyIfTheMessagesAreForThisReplica(t *testing.T) {
	var (
		queue   = []core.Capabilities{{Ack: core.AckSingle}}
		private = []core.Capabilities{{Ack: core.AckSingle, Exclusive: true}}
		delays  = []core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed}}
		log     = []core.Capabilities{{Ack: core.AckCumulative, Order: core.OrderPerScope}}

		constant  = func(uint64) *uint64 { return new(uint64(9000)) }
		growing   = func(i uint64) *uint64 { return new(50 * i) }
		wavering  = func(i uint64) *uint64 { return new(9000 + 200*(i%5)) }
		never     = func(uint64) *uint64 { return nil }
		vanishing = func(i uint64) *uint64 { return map[uint64]*uint64{0: new(uint64(0))}[i] }
	)
	const backlog = "reports a backlog"
	for name, c := range map[string]struct {
		stall.Reading
		backlog func(sample uint64) *uint64
		want    string
	}{
		"exclusive source":                    {stall.Reading{Profiles: private}, constant, backlog},
		"only replica":                        {stall.Reading{Profiles: queue, Alone: true}, constant, backlog},
		"own messages in flight":              {stall.Reading{Profiles: private, Busy: true}, growing, ""},
		"own messages left unacked":           {stall.Reading{Profiles: private, Released: 9000}, constant, ""},
		"own delayed requeues":                {stall.Reading{Profiles: delays, Alone: true, Delaying: true}, growing, ""},
		"delayed by an earlier run":           {stall.Reading{Profiles: delays, Alone: true}, constant, ""},
		"transaction markers":                 {stall.Reading{Profiles: log, Alone: true}, constant, ""},
		"only replica of a growing log":       {stall.Reading{Profiles: log, Alone: true}, growing, backlog},
		"in flight at other replicas":         {stall.Reading{Profiles: queue, Delivered: 1}, constant, ""},
		"consumed by other replicas":          {stall.Reading{Profiles: queue, Delivered: 1}, wavering, ""},
		"growing shared queue":                {stall.Reading{Profiles: queue, Delivered: 1}, growing, backlog},
		"standby":                             {stall.Reading{Profiles: queue}, growing, ""},
		"partitions of other replicas":        {stall.Reading{Profiles: log, Delivered: 1}, growing, ""},
		"transport without a backlog":         {stall.Reading{Profiles: queue}, never, ""},
		"broker stops answering":              {stall.Reading{Profiles: queue}, vanishing, "no longer reports"},
		"admin API stops answering":           {stall.Reading{Profiles: queue, Indirect: true}, vanishing, ""},
		"withheld beside retries in flight":   {stall.Reading{Profiles: delays, Busy: true, Withheld: "a limit"}, wavering, "a limit"},
		"unsettled record stops reading":      {stall.Reading{Profiles: log, Uncommitted: 4096}, constant, "reading has stopped"},
		"unsettled record with nothing after": {stall.Reading{Profiles: log, Uncommitted: 9000}, constant, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var in stall.Intake
			var got string
			var history stall.History
			for i := range uint64(3 * stall.Samples) {
				c.Backlog = c.backlog(i)
				var waits []stall.Wait
				if w, ok := in.Sample(c.Reading); ok {
					waits = append(waits, w)
				}
				history = history.With(sample(int(i), waits))
				for _, s := range history.Stalls() {
					got = s.Text()
				}
			}
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got the stall %q, want %q", got, c.want)
			}
		})
	}
}

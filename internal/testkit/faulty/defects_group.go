// SPDX-License-Identifier: Apache-2.0

package faulty

import pb "github.com/longshore-go/longshore/internal/wire/transportpb"

func inGroup(change func(c *Behavior)) func(c *Behavior) {
	return func(c *Behavior) {
		c.InGroup = true
		change(c)
	}
}

func groupDefects() []Defect {
	noVoid := func(*pb.Void) *pb.Void { return nil }
	return []Defect{
		{Name: "commits-past-gaps", Description: "commits each acked offset directly", Case: "settle/cumulative",
			apply: inGroup(func(c *Behavior) { c.CommitsPastGaps = true })},
		{Name: "commits-past-released", Description: "commits past a released delivery", Case: "settle/cumulative",
			apply: inGroup(func(c *Behavior) { c.CommitsPastReleased = true })},
		{Name: "silent-rebalance", Description: "sends no Void at a rebalance", Case: "unsettled/living",
			apply: inGroup(func(c *Behavior) { c.Void = noVoid })},
		{Name: "silent-rejoin", Description: "redelivers after a disconnect without a Void", Case: "unsettled/disconnect", NeedsDisconnect: true,
			apply: inGroup(func(c *Behavior) {
				c.VoidsOnDisconnect, c.Void = true, noVoid
				c.Deliver = func(d *pb.Delivery) { d.Identity = nil } // without this, the suite's identity check would catch the defect first
			})},
		{Name: "stops-committing", Description: "commits no acks after a disconnect", Case: "unsettled/disconnect", NeedsDisconnect: true,
			apply: inGroup(func(c *Behavior) { c.StopsCommitting = true })},
		{Name: "fails-permanently", Description: "answers an ack during a disconnect with a permanent fault", Case: "unsettled/disconnect", NeedsDisconnect: true,
			apply: inGroup(func(c *Behavior) { c.FailsPermanently = true })},
	}
}

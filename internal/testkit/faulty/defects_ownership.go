// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

func handingOver(change func(c *Behavior)) func(c *Behavior) {
	return inGroup(func(c *Behavior) {
		c.HandsOver = true
		change(c)
	})
}

func confirmed() *pb.Ownership { return &pb.Ownership{ValidFor: int64(time.Minute)} }

func answers(list ...*pb.Ownership) func() []*pb.Ownership {
	return func() []*pb.Ownership { return list }
}

func ownershipDefects() []Defect {
	refused := &pb.Ownership{Fault: &pb.Fault{Message: "not a member", Transient: true}}
	return []Defect{
		{Name: "delivers-during-handover", Description: "delivers from a scope that it is handing over", Case: "unsettled/handover",
			apply: handingOver(func(c *Behavior) { c.DeliversDuringHandover = true })},
		{Name: "voids-during-handover", Description: "announces a handover, but does not wait for it", Case: "unsettled/handover",
			apply: handingOver(func(c *Behavior) { c.VoidsDuringHandover = true })},
		{Name: "shares-during-handover", Description: "lets the next consumer read during a handover", Case: "unsettled/handover",
			apply: handingOver(func(c *Behavior) { c.SharesDuringHandover = true })},
		{Name: "forgets-handover-acks", Description: "does not commit the acks of a handover", Case: "unsettled/handover",
			apply: handingOver(func(c *Behavior) { c.ForgetsHandoverAcks = true })},
		{Name: "loses-at-handover", Description: "loses the messages that were released during a handover", Case: "unsettled/handover",
			apply: handingOver(func(c *Behavior) { c.LosesVoid = true })},
		{Name: "confirms-twice", Description: "sends an Ownership that was not asked for", Case: "unsettled/ownership",
			apply: func(c *Behavior) { c.Confirm = answers(confirmed(), confirmed()) }},
		{Name: "confirms-no-time", Description: "confirms ownership without a duration", Case: "unsettled/ownership",
			apply: func(c *Behavior) { c.Confirm = answers(&pb.Ownership{}) }},
		{Name: "never-confirms", Description: "answers every ConfirmOwnership with a fault", Case: "unsettled/ownership",
			apply: func(c *Behavior) { c.Confirm = answers(refused) }},
		{Name: "ignores-confirm", Description: "does not answer ConfirmOwnership", Case: "unsettled/ownership",
			apply: func(c *Behavior) { c.Confirm = answers() }},
	}
}

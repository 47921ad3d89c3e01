// SPDX-License-Identifier: Apache-2.0

package faulty

func rewindDefects() []Defect {
	defects := []Defect{
		{Name: "rewinds-nothing", Description: "declares that a requeue rewinds, but does not rewind",
			apply: func(c *Behavior) { c.NoRewind = true }},
		{Name: "rewinds-too-far", Description: "voids deliveries older than the requeued one",
			apply: func(c *Behavior) { c.RewindsAll = true }},
		{Name: "rewinds-acked", Description: "loses the messages that a requeue voids",
			apply: func(c *Behavior) { c.LosesVoid = true }},
		{Name: "rewinds-disordered", Description: "redelivers out of order after a requeue",
			apply: func(c *Behavior) { c.Reorders = true }},
	}
	for i := range defects {
		defects[i].NeedsRewind, defects[i].Case = true, "settle/rewind"
	}
	return defects
}

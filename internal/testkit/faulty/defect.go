// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"slices"
	"time"
)

// Defect is one way to violate the protocol.
type Defect struct {
	Name            string
	Description     string        // what the plugin does wrong
	Case            string        // id of the conformance case that must fail
	NeedsDisconnect bool          // the defect shows only after a disconnect; see the setting "disconnect_file"
	Hold            time.Duration // lease duration, for the plugin's setting "hold"; 0 means no lease
	// NeedsRewind means that the defect shows only with the setting "requeue: rewinds".
	NeedsRewind bool
	apply       func(c *Behavior)
}

// Defects returns all defects.
func Defects() []Defect {
	return slices.Concat(processDefects(), callDefects(), publishDefects(), deliveryDefects(), settleDefects(), voidDefects(), leaseDefects(), rewindDefects(), capabilityDefects(), groupDefects(), ownershipDefects())
}

// correctVariants returns behaviors that follow the protocol but declare different
// capabilities from the default plugin.
func correctVariants() []Defect {
	return []Defect{
		{Name: "group", apply: inGroup(func(*Behavior) {})},
		{Name: "group-voids", apply: inGroup(func(c *Behavior) { c.VoidsOnDisconnect = true })},
		{Name: "group-handover", apply: handingOver(func(c *Behavior) { c.Confirm = answers(confirmed()) })},
		{Name: "header-map", apply: func(c *Behavior) { c.Deliver, c.Inspect = sortHeaders, hideHeaderOrder }},
		{Name: "delivery-limit", apply: limitDeliveries(3, 3)},
		{Name: "late-verdict", apply: delayRemovals(1)},
		{Name: "late-verdicts", apply: delayRemovals(4)},
	}
}

// Find returns the behavior of the named defect, and whether that defect exists. The
// empty name and the names in correctVariants select correct behavior.
func Find(name string) (c *Behavior, ok bool) {
	c = &Behavior{}
	if name == "" {
		return c, true
	}
	for _, d := range slices.Concat(Defects(), correctVariants()) {
		if d.Name == name {
			d.apply(c)
			return c, true
		}
	}
	return nil, false
}

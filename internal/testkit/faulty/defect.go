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
	NeedsDisconnect bool          // the defect shows only after a disconnect; see the setting "cut"
	Hold            time.Duration // value of the setting "hold"; 0 means no lease
	// NeedsRewind means that the defect shows only with the setting "requeue: rewinds".
	NeedsRewind bool
	apply       func(c *Behavior)
}

// Defects returns all defects.
func Defects() []Defect {
	return slices.Concat(processDefects(), callDefects(), publishDefects(), deliveryDefects(), settleDefects(), voidDefects(), leaseDefects(), rewindDefects(), capabilityDefects())
}

// Find returns the behavior of the named defect, and whether that defect exists. The
// empty name selects correct behavior.
func Find(name string) (c *Behavior, ok bool) {
	c = &Behavior{}
	if name == "" {
		return c, true
	}
	for _, d := range Defects() {
		if d.Name == name {
			d.apply(c)
			return c, true
		}
	}
	return nil, false
}

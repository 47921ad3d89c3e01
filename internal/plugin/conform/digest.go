// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// Digest returns "sha256:" and a hex digest of the capabilities of one subscription and
// one destination. A host can use it to check that a report matches the capabilities
// that Inspect returns.
//
// The hashed text has the form below. Each line ends with a newline, enum values are
// spelled as in core, and durations are in nanoseconds:
//
//	longshore capabilities 1
//	profile ack=single requeue=none max_delay=0 max_hold=0 extend=false reject=drops counts=none address=true unsettled=lost durable=false order=total
//	publishing confirms=stored retains=transport max_delay=0 dedups=false headers=native-bytes repeats=true max_bytes=0 max_headers=0
//
// Some fields are appended only if they are not zero: recounts, rewinds, overcounts,
// max_deliveries, fans_out, exclusive and continues_count on a profile line, and
// header_order, drops, compresses, forwards_carry and chains on the publishing line.
//
// Profile lines are sorted and deduplicated, because their order has no meaning. Only
// the presence of an address counts, because its value differs for each subscription.
// If publishing is nil, the last line is "publishing none".
func Digest(profiles []core.Capabilities, publishing *core.Publishing) string {
	lines := make([]string, len(profiles))
	for i, c := range profiles {
		lines[i] = fmt.Sprintf("profile ack=%v requeue=%v max_delay=%d max_hold=%d extend=%t reject=%v counts=%v address=%t unsettled=%v durable=%t order=%v",
			c.Ack, c.Requeue, c.MaxDelay.Nanoseconds(), c.MaxHold.Nanoseconds(), c.Extend, c.Reject, c.Counts, c.Address != "", c.Unsettled, c.Durable, c.Order)
		if c.Recounts {
			lines[i] += " recounts=true"
		}
		if c.Rewinds {
			lines[i] += " rewinds=true"
		}
		if c.Overcounts {
			lines[i] += " overcounts=true"
		}
		if c.MaxDeliveries > 0 {
			lines[i] += fmt.Sprintf(" max_deliveries=%d", c.MaxDeliveries)
		}
		if c.FansOut {
			lines[i] += " fans_out=true"
		}
		if c.Exclusive {
			lines[i] += " exclusive=true"
		}
		if c.ContinuesCount {
			lines[i] += " continues_count=true"
		}
		if c.OrdersKeys {
			lines[i] += " orders_keys=true"
		}
		if c.Refunds {
			lines[i] += " refunds=true"
		}
	}
	slices.Sort(lines)
	lines = append([]string{"longshore capabilities 1"}, slices.Compact(lines)...)
	if p := publishing; p == nil {
		lines = append(lines, "publishing none")
	} else {
		lines = append(lines, fmt.Sprintf("publishing confirms=%v retains=%v max_delay=%d dedups=%t headers=%v repeats=%t max_bytes=%d max_headers=%d",
			p.Confirms, p.Retains, p.MaxDelay.Nanoseconds(), p.Dedups, p.Headers, p.Repeats, p.MaxBytes, p.MaxHeaders))
		if p.HeaderOrder {
			lines[len(lines)-1] += " header_order=true"
		}
		if p.Drops {
			lines[len(lines)-1] += " drops=true"
		}
		if p.Compresses {
			lines[len(lines)-1] += " compresses=true"
		}
		if p.ForwardsCarry {
			lines[len(lines)-1] += " forwards_carry=true"
		}
		if p.Chains {
			lines[len(lines)-1] += " chains=true"
		}
	}
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n") + "\n"))
	return "sha256:" + hex.EncodeToString(sum[:])
}

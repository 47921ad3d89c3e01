// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"sync/atomic"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// leaseDefects returns the defects of leases. The declared and actual durations are far
// apart, so that a slow machine cannot hide the difference.
func leaseDefects() []Defect {
	return []Defect{
		{Name: "extend-ignored", Description: "answers DONE to EXTEND but does not extend the lease", Case: "settle/extend", Hold: 30 * time.Second,
			apply: func(c *Behavior) { c.IgnoresExtend, c.ActualHold = true, time.Second }},
		{Name: "counts-refunds", Description: "declares refunds but counts a refunded delivery", Case: "settle/requeue", Hold: time.Minute,
			apply: editCapabilities(func(p *pb.Capabilities) { p.Refunds = true })},
		{Name: "any-hold", Description: "accepts a hold beyond max_hold", Case: "honesty/max-hold", Hold: time.Minute,
			apply: func(c *Behavior) { c.AcceptsAnyHold = true }},
		{Name: "short-hold", Description: "ends a lease long before max_hold", Case: "unsettled/after-timeout", Hold: time.Minute,
			apply: func(c *Behavior) { c.ActualHold = 700 * time.Millisecond }},
		{Name: "endless-hold", Description: "never ends a lease", Case: "unsettled/after-timeout", Hold: time.Second,
			apply: func(c *Behavior) { c.ActualHold = -1 }},
		{Name: "silent-timeout", Description: "sends no Void when a lease expires", Case: "unsettled/after-timeout", Hold: time.Second,
			apply: func(c *Behavior) { c.Void = func(*pb.Void) *pb.Void { return nil } }},
		{Name: "lazy-requeue", Description: "delays a requeue by a full lease", Case: "settle/requeue", Hold: 4 * time.Second,
			apply: func(c *Behavior) { c.LazyRequeue = true }},
	}
}

// delayRemovals makes the first n ACKs or REJECTs each take a second to reach the broker. A lease
// of a second or less has expired by then, so the message is redelivered.
func delayRemovals(n int64) func(*Behavior) {
	return func(c *Behavior) {
		var removals atomic.Int64
		c.Effect = func(kind pb.VerdictKind) pb.VerdictKind {
			removes := kind == pb.VerdictKind_VERDICT_KIND_ACK || kind == pb.VerdictKind_VERDICT_KIND_REJECT
			if !removes || removals.Add(1) > n {
				return kind
			}
			time.Sleep(time.Second)
			return pb.VerdictKind_VERDICT_KIND_REQUEUE
		}
	}
}

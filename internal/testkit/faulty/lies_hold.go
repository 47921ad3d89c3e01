// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// holdLies declare leases that keep a slow machine from hiding the fault. A lease
// that ends early is declared long, and one that ends late is declared short.
func holdLies() []Lie {
	return []Lie{
		{Name: "extend-ignored", Wrong: "answers DONE to EXTEND, and the hold ends all the same", Case: "settle/extend", Hold: 30 * time.Second,
			tell: func(c *Conduct) { c.IgnoresExtend, c.Holds = true, time.Second }},
		{Name: "any-hold", Wrong: "takes a hold beyond max_hold", Case: "honesty/max-hold", Hold: time.Minute,
			tell: func(c *Conduct) { c.AnyHold = true }},
		{Name: "short-hold", Wrong: "ends a hold long before max_hold", Case: "unsettled/after-timeout", Hold: time.Minute,
			tell: func(c *Conduct) { c.Holds = 700 * time.Millisecond }},
		{Name: "endless-hold", Wrong: "ends no hold", Case: "unsettled/after-timeout", Hold: time.Second,
			tell: func(c *Conduct) { c.Holds = -1 }},
		{Name: "silent-timeout", Wrong: "does not say that a delivery is void whose hold has ended", Case: "unsettled/after-timeout", Hold: time.Second,
			tell: func(c *Conduct) { c.Void = func(*pb.Void) *pb.Void { return nil } }},
		{Name: "lazy-requeue", Wrong: "leaves what is handed back to the end of its hold", Case: "settle/requeue", Hold: 4 * time.Second,
			tell: func(c *Conduct) { c.LazyRequeue = true }},
	}
}

// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"slices"
	"strings"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// editCapabilities returns a behavior change that edits the declared capabilities, in
// both Inspect and Started.
func editCapabilities(change func(p *pb.Capabilities)) func(c *Behavior) {
	return func(c *Behavior) {
		c.Inspect = func(r *pb.InspectResponse) {
			for _, g := range r.GetRegistrations() {
				for _, p := range g.GetProfiles() {
					change(p)
				}
			}
		}
		c.Started = func(s *pb.Started) {
			for _, p := range s.GetProfiles() {
				change(p)
			}
		}
	}
}

// limitDeliveries returns a behavior change that declares one delivery limit and
// enforces another.
func limitDeliveries(declared, actual uint32) func(c *Behavior) {
	return func(c *Behavior) {
		editCapabilities(func(p *pb.Capabilities) { p.MaxDeliveries = declared })(c)
		c.DiscardsAfter = actual
	}
}

func hideHeaderOrder(r *pb.InspectResponse) {
	for _, d := range r.GetDestinations() {
		d.GetPublishing().HeaderOrder = false
	}
}

// sortHeaders imitates a client that keeps headers in a map. The order of names changes
// with each attempt, and the values of one name keep their order.
func sortHeaders(d *pb.Delivery) {
	d.Headers = slices.SortedStableFunc(slices.Values(d.GetHeaders()), func(a, b *pb.Header) int {
		if d.GetAttempt()%2 == 1 {
			a, b = b, a
		}
		return strings.Compare(a.GetName(), b.GetName())
	})
}

// capabilityDefects returns the defects that make the declared capabilities invalid or untrue.
func capabilityDefects() []Defect {
	return []Defect{
		{Name: "hides-ack", Description: "acks without declaring acks", Case: "honesty/ack",
			apply: editCapabilities(func(p *pb.Capabilities) {
				address, order := p.GetAddress(), p.GetOrder()
				p.Reset()
				p.Address, p.Order = address, order
			})},
		{Name: "hides-requeue", Description: "requeues without declaring requeues", Case: "honesty/requeue",
			apply: editCapabilities(func(p *pb.Capabilities) { p.Requeue, p.MaxDelay = pb.RequeueMode_REQUEUE_MODE_UNSPECIFIED, 0 })},
		{Name: "hides-delay", Description: "delays requeues but declares only immediate ones", Case: "honesty/delay",
			apply: editCapabilities(func(p *pb.Capabilities) { p.Requeue, p.MaxDelay = pb.RequeueMode_REQUEUE_MODE_NOW, 0 })},
		{Name: "hides-limit", Description: "accepts delays beyond its declared limit", Case: "honesty/max-delay",
			apply: editCapabilities(func(p *pb.Capabilities) { p.MaxDelay /= 2 })},
		{Name: "hides-reject", Description: "rejects without declaring rejects", Case: "honesty/reject",
			apply: editCapabilities(func(p *pb.Capabilities) { p.Reject = pb.RejectMode_REJECT_MODE_UNSPECIFIED })},
		{Name: "hides-deliver-after", Description: "delays publishes without declaring delays", Case: "honesty/deliver-after",
			apply: func(c *Behavior) {
				c.Inspect = func(r *pb.InspectResponse) {
					for _, d := range r.GetDestinations() {
						d.GetPublishing().MaxDelay = 0
					}
				}
			}},
		{Name: "says-lost", Description: "declares that unsettled messages are lost, but redelivers them", Case: "unsettled/after-close",
			apply: editCapabilities(func(p *pb.Capabilities) { p.Unsettled = pb.Unsettled_UNSETTLED_UNSPECIFIED })},
		{Name: "hides-overcounts", Description: "counts prefetched deliveries without declaring it", Case: "unsettled/count-after-restart",
			apply: editCapabilities(func(p *pb.Capabilities) { p.Overcounts = false })},
		{Name: "hides-delivery-limit", Description: "discards a message after 21 deliveries without declaring it", Case: "settle/delivery-limit",
			apply: limitDeliveries(0, 21)},
		{Name: "discards-early", Description: "discards a message one delivery before its declared limit", Case: "settle/delivery-limit",
			apply: limitDeliveries(30, 29)},
		{Name: "claims-header-order", Description: "declares header order but keeps headers in a map", Case: "settle/requeue",
			apply: func(c *Behavior) { c.Deliver = sortHeaders }},
		{Name: "reverses-repeats", Description: "declares repeats but reverses the values of one name", Case: "publish/headers-repeats",
			apply: func(c *Behavior) {
				c.Inspect = hideHeaderOrder
				editStored(func(o *pb.Outgoing) { slices.Reverse(o.GetHeaders()) })(c)
			}},
		{Name: "order-beyond-ceiling", Description: "declares header order in Inspect but not in Describe", Case: "inspect/ceilings",
			apply: func(c *Behavior) {
				c.Describe = func(r *pb.DescribeResponse, _ int) { r.GetPublishing().HeaderOrder = false }
			}},
		{Name: "steals", Description: "delivers the unsettled messages of another running process", Case: "unsettled/living",
			apply: func(c *Behavior) { c.NoLock = true }},
		{Name: "beyond-ceilings", Description: "promises more in Inspect than in Describe", Case: "inspect/ceilings",
			apply: editCapabilities(func(p *pb.Capabilities) { p.MaxDelay = int64(1000 * time.Hour) })},
		{Name: "contradicts-itself", Description: "declares a ceiling with delivery counts but no acks", Case: "describe/valid",
			apply: func(c *Behavior) {
				c.Describe = func(r *pb.DescribeResponse, _ int) {
					r.Ceilings = append(r.Ceilings, &pb.Capabilities{Counts: pb.CountMode_COUNT_MODE_NATIVE})
				}
			}},
		{Name: "misnames-fields", Description: "reports invalid settings under wrong paths", Case: "settings/missing",
			apply: func(c *Behavior) {
				c.Diagnostics = func(ds []*pb.Diagnostic) []*pb.Diagnostic {
					for _, d := range ds {
						d.Path = "settings." + d.GetPath()
					}
					return ds
				}
			}},
		{Name: "takes-options", Description: "accepts unknown options", Case: "settings/options",
			apply: func(c *Behavior) {
				c.Inspect = func(r *pb.InspectResponse) {
					for _, g := range r.GetRegistrations() {
						g.Findings = nil
					}
					for _, d := range r.GetDestinations() {
						d.Findings = nil
					}
				}
			}},
	}
}

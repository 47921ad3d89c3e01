// SPDX-License-Identifier: Apache-2.0

package lockfile

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Capabilities returns the sorted names of a plugin's capabilities. The list includes
// every weaker mode that a capability implies, so an upgraded plugin does not appear to
// lose one. The names are part of the file format. Do not add one: an earlier release would
// take it for a capability that the plugin has lost, and refuse to start.
func Capabilities(d *transportpb.DescribeResponse) []string {
	names := []string{}
	add := func(name string, has bool) {
		if has {
			names = append(names, name)
		}
	}
	add("restart", d.GetRestart() != transportpb.RestartMode_RESTART_MODE_NEVER)
	add("request", d.GetRequests())
	add("seek", d.GetSeeks())
	add("connection-state", d.GetLinkStates())
	for _, c := range convert.ToProfiles(d.GetCeilings()) {
		add("subscribe", true)
		add("ack", c.Ack != core.AckNone)
		add("ack-individual", c.Ack == core.AckSingle)
		add("extend-deadline", c.Extend)
		add("requeue", c.Requeue >= core.RequeueNow)
		add("requeue-delayed", c.Requeue >= core.RequeueDelayed)
		add("reject", c.Reject != core.RejectNone)
		add("reject-dead-letters", c.Reject == core.RejectDeadLetters)
		add("delivery-count", c.Counts != core.CountNone)
		add("own-address", c.Address != "")
		add("redelivery", c.Unsettled != core.UnsettledLost)
		add("durable", c.Durable)
		add("order", c.Order >= core.OrderPerScope)
		add("order-keys", c.OrdersKeys)
		add("order-total", c.Order >= core.OrderTotal)
	}
	p := convert.ToPublishing(d.GetPublishing())
	add("publish-handed-over", p.Confirms >= core.ConfirmHandedOver)
	add("publish-stored", p.Confirms >= core.ConfirmStored)
	add("publish-retained", p.Retains == core.RetainTransport)
	add("publish-delayed", p.MaxDelay > 0)
	add("publish-deduplicated", p.Dedups)
	add("headers", p.Headers != core.HeadersNone)
	slices.Sort(names)
	return slices.Compact(names)
}

// Lost returns the locked capabilities that are not in current.
func (p Plugin) Lost(current []string) []string {
	return slices.DeleteFunc(slices.Clone(p.Capabilities), func(name string) bool { return slices.Contains(current, name) })
}

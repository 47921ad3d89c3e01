// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// PluginInfo holds the capabilities that the plugin declared before the first case.
// They decide which cases run.
type PluginInfo struct {
	Subject           Subject
	Describe          *transportpb.DescribeResponse
	Profiles          []core.Capabilities // the subscription's profiles; empty if the plugin cannot subscribe
	Publishing        *core.Publishing    // nil if the plugin cannot publish
	ConfirmsOwnership bool                // the "started" message declared that the plugin confirms ownership
	FindsSources      bool                // the Connect response declared that the plugin can look for sources
	OrdersKeys        bool                // every profile of a subscription with KeepOrder has OrdersKeys
	Loopback          bool                // the subscription receives messages published to the destination
	SharedNames       bool                // all cases use the same subscription and destination
	NoSubscribeReason string              // why the plugin cannot subscribe
	NoPublishReason   string              // why the plugin cannot publish
}

// Any reports whether some profile satisfies f.
func (info *PluginInfo) Any(f func(c core.Capabilities) bool) bool {
	return slices.ContainsFunc(info.Profiles, f)
}

// All reports whether the plugin has profiles and all of them satisfy f.
func (info *PluginInfo) All(f func(c core.Capabilities) bool) bool {
	return len(info.Profiles) > 0 && !slices.ContainsFunc(info.Profiles, func(c core.Capabilities) bool { return !f(c) })
}

// whyCannotSubscribe returns a skip reason, or "" if the plugin can subscribe.
func (info *PluginInfo) whyCannotSubscribe() string {
	if len(info.Profiles) == 0 {
		return "cannot subscribe: " + info.NoSubscribeReason
	}
	return ""
}

// whyCannotPublish returns a skip reason, or "" if the plugin can publish.
func (info *PluginInfo) whyCannotPublish() string {
	if info.Publishing == nil {
		return "cannot publish: " + info.NoPublishReason
	}
	return ""
}

// whyCannotFeed names the missing setup, or returns "" if the suite can send messages
// to the subscription.
func (info *PluginInfo) whyCannotFeed() string {
	if info.Subject.Inject == nil && !info.Loopback {
		return "an injector (--inject), because the plugin does not receive its own publishes"
	}
	return ""
}

// whyCannotCollect names the missing setup, or returns "" if the suite can read
// published messages.
func (info *PluginInfo) whyCannotCollect() string {
	if info.Subject.Collect == nil && !info.Loopback {
		return "a collector (--collect), because the plugin does not receive its own publishes"
	}
	return ""
}

// messagesOutliveProcess reports whether a published message can still be read after the
// plugin process exits.
func (info *PluginInfo) messagesOutliveProcess() bool {
	return info.Publishing != nil && (info.Publishing.Retains == core.RetainTransport || info.Subject.Collect != nil)
}

// The functions below build Case.Applies and Case.Needs. A condition returns "" if it
// holds, or else a skip reason.

// allConditions combines conditions for Case.Applies. The result returns the skip
// reason of the first condition that fails.
func allConditions(conditions ...func(info *PluginInfo) string) func(info *PluginInfo) string {
	return func(info *PluginInfo) string {
		for _, c := range conditions {
			if why := c(info); why != "" {
				return why
			}
		}
		return ""
	}
}

func ifSubscribes(info *PluginInfo) string { return info.whyCannotSubscribe() }
func ifPublishes(info *PluginInfo) string  { return info.whyCannotPublish() }
func needFeed(info *PluginInfo) string     { return info.whyCannotFeed() }
func needCollect(info *PluginInfo) string  { return info.whyCannotCollect() }

// ifAnyProfile limits a case to plugins with a profile that satisfies f. The skip
// reason uses capabilityName to describe f.
func ifAnyProfile(capabilityName string, f func(c core.Capabilities) bool) func(info *PluginInfo) string {
	return func(info *PluginInfo) string {
		if !info.Any(f) {
			return "no profile has " + capabilityName
		}
		return ""
	}
}

// ifAnyProfileLacks limits a case to plugins with a profile that does not satisfy f.
func ifAnyProfileLacks(capabilityName string, f func(c core.Capabilities) bool) func(info *PluginInfo) string {
	return func(info *PluginInfo) string {
		if info.All(f) || len(info.Profiles) == 0 {
			return "every profile has " + capabilityName
		}
		return ""
	}
}

// Predicates on a profile.
func canAck(c core.Capabilities) bool            { return c.Ack != core.AckNone }
func acksSingle(c core.Capabilities) bool        { return c.Ack == core.AckSingle }
func acksCumulative(c core.Capabilities) bool    { return c.Ack == core.AckCumulative }
func canRequeue(c core.Capabilities) bool        { return c.Requeue != core.RequeueNone }
func canDelay(c core.Capabilities) bool          { return c.Requeue == core.RequeueDelayed }
func rewinds(c core.Capabilities) bool           { return c.Rewinds }
func canReject(c core.Capabilities) bool         { return c.Reject != core.RejectNone }
func canExtend(c core.Capabilities) bool         { return c.Extend }
func countsDeliveries(c core.Capabilities) bool  { return c.Counts == core.CountNative }
func hasAddress(c core.Capabilities) bool        { return c.Address != "" }
func redelivers(c core.Capabilities) bool        { return c.Unsettled != core.UnsettledLost }
func survivesReconnect(c core.Capabilities) bool { return c.Unsettled == core.UnsettledOnRebalance }
func isOrdered(c core.Capabilities) bool         { return c.Order != core.OrderNone }
func ordersKeys(c core.Capabilities) bool        { return c.OrdersKeys }
func hasLease(c core.Capabilities) bool          { return c.MaxHold > 0 }

// allNeeds is like allConditions, but combines conditions for Case.Needs.
func allNeeds(conditions ...func(info *PluginInfo) string) func(info *PluginInfo) string {
	return allConditions(conditions...)
}

// redeliversSoon reports whether every profile redelivers unsettled messages without a
// long wait. Cases use it to decide whether to run an optional redelivery check.
func redeliversSoon(info *PluginInfo) bool {
	const waitDivisor, maxLease = 4, 5 * time.Second // a lease is short if it is at most Subject.Wait/4 and at most 5 s
	return info.All(func(c core.Capabilities) bool {
		return redelivers(c) && (c.Unsettled != core.UnsettledOnTimeout || c.MaxHold <= min(info.Subject.Wait/waitDivisor, maxLease))
	})
}

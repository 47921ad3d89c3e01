// SPDX-License-Identifier: Apache-2.0

package core

import "fmt"

// A CapabilityError reports an inconsistent capability set.
type CapabilityError struct {
	Field  string // name of the field in Capabilities
	Reason string // why it is invalid
	Fix    string // what to do
}

// Error names the field, the contradiction and the fix.
func (e *CapabilityError) Error() string {
	return fmt.Sprintf("check capabilities: %s: %s; %s", e.Field, e.Reason, e.Fix)
}

// Valid returns a [*CapabilityError] for the first inconsistency in c, or nil. An
// unknown mode, which a newer plugin may send, is also an error.
func (c Capabilities) Valid() error {
	for _, check := range []func() *CapabilityError{c.checkModes, c.checkLimits, c.checkAcks, c.checkCumulative} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (c Capabilities) checkModes() *CapabilityError {
	for _, m := range []struct {
		field string
		value fmt.Stringer
		ok    bool
	}{
		{"Ack", c.Ack, c.Ack <= AckCumulative},
		{"Requeue", c.Requeue, c.Requeue <= RequeueDelayed},
		{"Reject", c.Reject, c.Reject <= RejectDeadLetters},
		{"Counts", c.Counts, c.Counts <= CountNative},
		{"Unsettled", c.Unsettled, c.Unsettled <= UnsettledOnRebalance},
		{"Order", c.Order, c.Order <= OrderTotal},
	} {
		if !m.ok {
			return &CapabilityError{m.field, fmt.Sprintf("unknown mode %s", m.value), "use a supported mode, or upgrade the host"}
		}
	}
	return nil
}

// checkLimits checks the durations, and the fields that depend on other fields.
func (c Capabilities) checkLimits() *CapabilityError {
	switch {
	case c.MaxDelay < 0:
		return &CapabilityError{"MaxDelay", "it is negative", "use 0 for no limit"}
	case c.MaxHold < 0:
		return &CapabilityError{"MaxHold", "it is negative", "use 0 for no limit"}
	case c.Recounts && c.Counts == CountNone:
		return &CapabilityError{"Recounts", "Counts is none", "set it only if the source counts deliveries"}
	case c.Overcounts && c.Counts == CountNone:
		return &CapabilityError{"Overcounts", "Counts is none", "set it only if the source counts deliveries"}
	case c.MaxDeliveries > 0 && c.Counts == CountNone:
		return &CapabilityError{"MaxDeliveries", "Counts is none", "set it only if the source counts deliveries"}
	case c.ContinuesCount && c.Counts == CountNone:
		return &CapabilityError{"ContinuesCount", "Counts is none", "set it only if the source counts deliveries"}
	case c.OrdersKeys && c.Unsettled == UnsettledLost:
		return &CapabilityError{"OrdersKeys", "Unsettled is lost", "set it only if the source redelivers unacked messages"}
	case c.Refunds && (c.Requeue == RequeueNone || c.Counts == CountNone || !c.Extend):
		return &CapabilityError{"Refunds", "Requeue, Counts or Extend is missing", "set it only if the source has all three"}
	case c.FansOut && c.Address != "":
		return &CapabilityError{"Address", "FansOut is set, so copies would reach other groups", "leave it empty"}
	case c.Rewinds && c.Requeue == RequeueNone:
		return &CapabilityError{"Rewinds", "Requeue is none", "set it only if the source can requeue messages"}
	case c.Rewinds && c.Order == OrderNone:
		return &CapabilityError{"Rewinds", "Order is none", "set it only if the source delivers in order"}
	case c.MaxDelay > 0 && c.Requeue != RequeueDelayed:
		return &CapabilityError{"MaxDelay", "Requeue is " + c.Requeue.String(), "set it only with Requeue delayed"}
	}
	return nil
}

// checkAcks checks the fields that require acks or an ack timeout.
func (c Capabilities) checkAcks() *CapabilityError {
	if c.Ack == AckNone {
		const why = "the source has no acks"
		switch {
		case c.Requeue != RequeueNone:
			return &CapabilityError{"Requeue", why, "set it to none"}
		case c.Reject != RejectNone:
			return &CapabilityError{"Reject", why, "set it to none"}
		case c.Counts != CountNone:
			return &CapabilityError{"Counts", why + ", so it cannot redeliver", "set it to none"}
		case c.Extend:
			return &CapabilityError{"Extend", why + ", so it has no ack timeout", "leave it off"}
		case c.MaxHold != 0:
			return &CapabilityError{"MaxHold", why + ", so it has no ack timeout", "leave it 0"}
		case c.Unsettled != UnsettledLost:
			return &CapabilityError{"Unsettled", why + ", so it cannot redeliver", "set it to lost"}
		}
	}
	switch {
	case c.Unsettled == UnsettledOnTimeout && c.MaxHold == 0:
		return &CapabilityError{"MaxHold", "Unsettled is on-timeout", "set it to that timeout"}
	case c.Extend && c.MaxHold == 0:
		return &CapabilityError{"Extend", "there is no MaxHold to extend", "set MaxHold, or leave it off"}
	}
	return nil
}

// checkCumulative checks that a source with cumulative acks declares no requeue or
// reject.
func (c Capabilities) checkCumulative() *CapabilityError {
	if c.Ack != AckCumulative {
		return nil
	}
	const why = "acks are cumulative, so a single message cannot be requeued or rejected"
	switch {
	case c.Requeue != RequeueNone:
		return &CapabilityError{"Requeue", why, "set it to none"}
	case c.Reject != RejectNone:
		return &CapabilityError{"Reject", why, "set it to none"}
	}
	return nil
}

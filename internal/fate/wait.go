// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

const (
	// destinationPatience is how long a destination may fail before its publishes are stored in the
	// journal. It is longer than a failover, because a stored message loses its place in the order.
	destinationPatience = time.Minute
	// OverflowPatience limits how long an outage or a slow link may block a source with DropsOverflow.
	OverflowPatience = time.Second
	// spareDeliveries is the safety margin below a source's delivery limit, at which a message is
	// republished. A prefetched message can lose one more delivery to an ack timeout.
	spareDeliveries = 2
)

// UsableAckTimeout returns the part of a fixed ack timeout that the host may use. The rest leaves
// time for the verdict to reach the broker.
func UsableAckTimeout(timeout time.Duration) time.Duration { return timeout - timeout/20 }

// ReturnsPromptly reports whether a source takes back the messages that were read ahead. Other sources lose them in
// a crash, or delay them after a shutdown until their leases end.
func ReturnsPromptly(c core.Capabilities) bool {
	loses := c.Ack == core.AckNone || c.Unsettled == core.UnsettledLost
	delays := c.Unsettled == core.UnsettledOnTimeout && !c.Refunds
	return !loses && !delays
}

// wait returns where the message waits without using an attempt, or the zero Fate if it cannot.
func wait(r *Rules, s *Source, c *Failure) Fate {
	switch {
	case c.Blame == BlameMessage, c.Blame == BlamePermanent:
		return Fate{}
	case c.Leaving && s.Redelivers && needsRescue(r, s, c):
		return Fate{Action: WaitInJournal}
	case c.Leaving && s.Redelivers: // the message goes back to the source at once, so the snooze limits do not apply
		return Fate{Action: WaitAtSource}
	case c.Blame == BlameNobody:
		return snooze(r, s, c, max(c.Delay, 0))
	}
	return waitOutOutage(r, s, c)
}

func snooze(r *Rules, s *Source, c *Failure, delay time.Duration) Fate {
	withinLimits := c.Snoozes < r.MaxSnoozes && delay <= r.MaxSnoozeTime-c.SnoozeTime
	beforeAckTimeout := s.AckTimeout == 0 || delay <= UsableAckTimeout(s.AckTimeout)-c.Age
	if !withinLimits || !beforeAckTimeout {
		return Fate{}
	}
	return Fate{Action: Snooze, Delay: delay}
}

// waitOutOutage keeps a message unacked during an outage. Once that is no longer safe, the message waits in
// the journal or its queue instead.
func waitOutOutage(r *Rules, s *Source, c *Failure) Fate {
	waited := c.Outage
	if !c.Handled { // the message has been waiting since the outage began or since it arrived, whichever is earlier
		waited = max(waited, c.Age)
	}
	f := Fate{Action: WaitUnacked, Delay: outageDelay(waited), Refuge: refuge(r, s, c)}
	switch {
	case c.Leaving:
		return Fate{Action: f.Refuge, Delay: f.Delay}
	case f.Refuge == None && s.DropsOverflow && !r.Journal && c.Handled: // a waiting publish would make the source drop new messages
		return Fate{}
	case f.Refuge == None:
		return f
	case s.Origin == FromJournal: // return it to the journal at once: a claimed entry blocks others and cannot be cancelled
	case c.OverQuota: // take the f.Refuge action at once, because the next message may have another destination
	case c.OneType && f.Refuge == WaitInJournal: // unacked messages would fill the window that the other types need
	case !c.Handled && (s.DropsOverflow || !s.Redelivers): // take the f.Refuge action at once, because there is no publish in flight to wait for
	case s.DropsOverflow:
		f.Urgent, f.Patience = true, min(r.PublishTimeout, OverflowPatience)
	case s.AckTimeout > 0: // leave most of the ack timeout for the prefetched messages, which are aging too
		f.Urgent, f.Patience = true, min(r.PublishTimeout, s.AckTimeout/4)
	case c.Blame == BlameDestination: // unacked messages would block messages for other destinations
		f.Patience, waited = destinationPatience, c.Refused
	default:
		f.Refuge = None
		return f
	}
	if waited >= f.Patience {
		f.Action = f.Refuge
	}
	return f
}

// refuge returns where a message can wait if it must not stay unacked, or None.
func refuge(r *Rules, s *Source, c *Failure) Action {
	switch {
	case s.Origin == FromReplay, s.Origin == FromJournal && c.Blame == BlameDependency:
		return None
	case r.Journal:
		return WaitInJournal
	case nearDeliveryLimit(s, c) && !c.Renewing:
		return WaitInQueue
	}
	return None
}

// needsRescue reports whether a few more restarts would make the source discard the message, and the
// journal can store it instead. The journal cannot if dead-lettering is left to the source.
func needsRescue(r *Rules, s *Source, c *Failure) bool {
	return s.CountsReturn && hasFewDeliveries(s, c) && r.Journal && (r.LocalRetries || r.DeadLetter)
}

// nearDeliveryLimit reports whether a few more ack timeouts would make the source discard the
// message, and republishing it to its subscription can prevent that.
func nearDeliveryLimit(s *Source, c *Failure) bool {
	return s.OwnAddress && s.AckTimeout > 0 && hasFewDeliveries(s, c)
}

func hasFewDeliveries(s *Source, c *Failure) bool {
	return s.MaxDeliveries > 0 && uint64(c.Deliveries)+spareDeliveries >= uint64(s.MaxDeliveries)
}

// outageDelay returns the delay before the next try, which grows with the wait so far.
func outageDelay(waited time.Duration) time.Duration {
	const least, most, share = time.Second, 15 * time.Second, 10
	return min(max(waited/share, least), most)
}

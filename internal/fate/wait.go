// SPDX-License-Identifier: Apache-2.0

package fate

import "time"

const (
	// destinationPatience is how long a destination may fail before its publishes move to the
	// journal. A failover is over sooner, and a message that moves loses its place in the order.
	destinationPatience = time.Minute
	// OverflowPatience is how long an outage or a slow link may delay a source that drops its overflow.
	OverflowPatience = time.Second
	// spareDeliveries is how many deliveries before a source's limit a message goes back to its
	// queue. A timeout can cost it one more while it is in the prefetch.
	spareDeliveries = 2
)

// UsableAckTimeout returns how much of an ack timeout that cannot be extended may be spent. The
// rest is for the verdict to arrive.
func UsableAckTimeout(timeout time.Duration) time.Duration { return timeout - timeout/20 }

// wait returns where the message waits without using an attempt, or the zero Fate if it cannot.
func wait(r *Rules, s *Source, c *Case) Fate {
	switch {
	case c.Blame == BlameMessage, c.Blame == BlamePermanent:
		return Fate{}
	case c.Leaving && s.Redelivers && needsRescue(r, s, c):
		return Fate{Action: WaitInJournal}
	case c.Leaving && s.Redelivers: // this ends the wait at once, so no limit applies
		return Fate{Action: WaitAtSource}
	case c.Blame == BlameNobody:
		return snooze(r, s, c, max(c.Delay, 0))
	}
	return waitOutOutage(r, s, c)
}

func snooze(r *Rules, s *Source, c *Case, delay time.Duration) Fate {
	withinLimits := c.Snoozes < r.MaxSnoozes && delay <= r.MaxSnoozeTime-c.SnoozeTime
	beforeAckTimeout := s.AckTimeout == 0 || delay <= UsableAckTimeout(s.AckTimeout)-c.Age
	if !withinLimits || !beforeAckTimeout {
		return Fate{}
	}
	return Fate{Action: Snooze, Delay: delay}
}

// waitOutOutage keeps a message unacked for as long as that does no harm, and then moves it.
func waitOutOutage(r *Rules, s *Source, c *Case) Fate {
	waited := c.Outage
	if !c.Handled { // the delivery has been snoozed since the outage began, or since it arrived
		waited = max(waited, c.Age)
	}
	f := Fate{Action: WaitUnacked, Delay: outageDelay(waited), Refuge: refuge(r, s, c)}
	switch {
	case c.Leaving:
		return Fate{Action: f.Refuge, Delay: f.Delay}
	case f.Refuge == None && s.DropsOverflow && !r.Journal: // an endless wait would drop new messages
		if c.Handled {
			return Fate{}
		}
		return snooze(r, s, c, f.Delay)
	case f.Refuge == None:
		return f
	case s.Origin == FromJournal: // at once, because a claimed entry keeps others out and cannot be cancelled
	case !c.Handled && (s.DropsOverflow || !s.Redelivers): // at once, because no publish is in flight
	case s.DropsOverflow:
		f.Urgent, f.Patience = true, min(r.PublishTimeout, OverflowPatience)
	case s.AckTimeout > 0: // the messages in the plugin's prefetch age too, so most of it is left to them
		f.Urgent, f.Patience = true, min(r.PublishTimeout, s.AckTimeout/4)
	case c.Blame == BlameDestination: // unacked messages would stop those that do not need it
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
func refuge(r *Rules, s *Source, c *Case) Action {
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
// journal can take it. It cannot if only the source has a place for the dead letter.
func needsRescue(r *Rules, s *Source, c *Case) bool {
	return s.CountsReturn && hasFewDeliveries(s, c) && r.Journal && (r.LocalRetries || r.DeadLetter)
}

// nearDeliveryLimit reports whether a few more ack timeouts would make the source discard the
// message, which a new copy at its own address would prevent.
func nearDeliveryLimit(s *Source, c *Case) bool {
	return s.OwnAddress && s.AckTimeout > 0 && hasFewDeliveries(s, c)
}

func hasFewDeliveries(s *Source, c *Case) bool {
	return s.MaxDeliveries > 0 && uint64(c.Deliveries)+spareDeliveries >= uint64(s.MaxDeliveries)
}

// outageDelay returns the delay before the next try, which grows with the wait so far.
func outageDelay(waited time.Duration) time.Duration {
	const least, most, share = time.Second, 15 * time.Second, 10
	return min(max(waited/share, least), most)
}

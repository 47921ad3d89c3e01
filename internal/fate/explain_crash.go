// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

// Done is an executed step and its result.
type Done struct {
	Step   Step
	Result Result
}

// EndingOf returns what can happen to a message if a process crashes partway through path.
// The path must come from the plan for c. The argument dies is the process that
// crashes, and the argument done is the number of steps completed by then. A crash
// during a step has the same effect as a crash just before or just after it.
//
// A verdict takes effect when the plugin accepts it. Whether a published message
// survives depends on its destination's [core.Confirm] level. Before the first step the
// handler may still be running, so the result depends on the source's [core.Unsettled] mode.
func EndingOf(path []Done, done int, dies core.Party, c *Case) core.Ending {
	state := stateAfter(path, done, c)
	crashed := crashSetOf(dies, state.destination)
	return state.ending(crashed)
}

// crashSet lists the processes that go down when one party crashes.
type crashSet struct {
	host, sourcePlugin, sourceBroker, targetPlugin, targetBroker bool
}

func crashSetOf(p core.Party, to *Route) crashSet {
	own := to != nil && to.Own
	return crashSet{
		host:         p == core.PartyHost,
		sourcePlugin: p == core.PartyHost || p == core.PartySourcePlugin || own && p == core.PartyTargetPlugin,
		sourceBroker: p == core.PartySourceBroker || own && p == core.PartyTargetBroker,
		targetPlugin: p == core.PartyHost || p == core.PartyTargetPlugin || own && p == core.PartySourcePlugin,
		targetBroker: p == core.PartyTargetBroker || own && p == core.PartySourceBroker,
	}
}

// location is a set of places where the original or the copy may be after a crash.
type location uint8

const (
	absent     location = 1 << iota // the original or copy no longer exists
	present                         // at the source or destination
	pending                         // waiting in the journal or the host's memory
	duplicated                      // at the destination, and will be published again
)

// locateOriginal returns where the original message may be after the crash. If it may
// still be at the source, the source may redeliver it.
func (m *messageState) locateOriginal(crashed crashSet) location {
	s := &m.c.Source
	ifUnsettled := present
	if s.Unsettled == core.UnsettledLost {
		ifUnsettled = absent
	}
	if crashed.sourceBroker && !s.Durable {
		ifUnsettled = absent
	}
	switch m.verdict {
	case verdictPending:
		if crashed.sourcePlugin || crashed.sourceBroker {
			return ifUnsettled
		}
		return pending
	case verdictReleased:
		return ifUnsettled
	case verdictRequeued:
		switch {
		case crashed.sourceBroker && !s.Durable:
			return absent
		case m.delayed && crashed.sourcePlugin && s.Unsettled == core.UnsettledLost:
			// Either location is possible, because the crashed plugin may have been
			// timing the delay itself.
			return present | absent
		default:
			return present
		}
	case verdictVoidReturns:
		if crashed.sourceBroker && !s.Durable {
			return absent
		}
		return present
	default: // verdictSettled or verdictVoidGone
		if m.retriesInMemory && !crashed.host {
			return pending
		}
		return absent
	}
}

func (m *messageState) locateCopy(crashed crashSet) location {
	if m.destination == nil {
		return absent
	}
	hasRow := m.stored || m.parked
	ifResent := duplicated
	if m.destination.Caps.Dedups {
		ifResent = present
	}
	if !m.sent {
		p := m.locateUnsentCopy(crashed, hasRow)
		if m.maybeSent && locatePublishedCopy(m.destination, crashed)&present != 0 {
			// The copy may have arrived. If it is still pending, it will also be sent
			// again.
			if p&pending != 0 {
				p |= ifResent
			} else {
				p |= present
			}
		}
		return p
	}
	p := locatePublishedCopy(m.destination, crashed)
	if m.maybeSent {
		p |= absent
	}
	if m.resent && p&present != 0 {
		p |= ifResent
	}
	if !hasRow || !crashed.host && !m.destination.keepsJournalRow() {
		// The copy is not published again. Either it has no journal row, or the host has
		// survived and will delete the row in its next step.
		return p
	}
	possible := p & duplicated
	if p&absent != 0 {
		possible |= pending
	}
	switch {
	case p&present == 0:
	case crashed.host:
		possible |= ifResent
	default:
		possible |= present
	}
	return possible
}

func (m *messageState) locateUnsentCopy(crashed crashSet, hasRow bool) location {
	switch {
	case hasRow && m.destination.Store:
		return present
	case hasRow:
		return pending
	case crashed.host, m.lost, m.finished, m.publishFailed && !m.c.Journal:
		return absent
	case m.verdict != verdictSettled && m.verdict != verdictReleased && m.verdict != verdictVoidGone:
		return absent // the host makes no copy until the original is settled or released
	case crashed.targetPlugin && !m.destination.Restarts && !m.c.Journal:
		return absent
	default:
		return pending // the copy waits in the host's memory
	}
}

func locatePublishedCopy(to *Route, crashed crashSet) location {
	switch {
	case to.Caps.Retains == core.RetainProcess && crashed.targetPlugin:
		return absent
	case crashed.targetPlugin && to.Caps.Confirms < core.ConfirmHandedOver,
		crashed.targetBroker && to.Caps.Confirms < core.ConfirmStored && to.Caps.Retains != core.RetainProcess:
		return present | absent
	default:
		return present
	}
}

// ending returns the endings for all possible locations of the original and the copy.
func (m *messageState) ending(crashed crashSet) core.Ending {
	originals, copies := m.locateOriginal(crashed), m.locateCopy(crashed)
	var e core.Ending
	for _, originalAt := range [...]location{absent, present, pending} {
		for _, copyAt := range [...]location{absent, present, pending, duplicated} {
			switch {
			case originals&originalAt == 0 || copies&copyAt == 0:
			case originalAt == pending:
				e |= m.endingIfPlanContinues(copyAt, crashed)
			default:
				e |= m.endingFor(originalAt == present, copyAt)
			}
		}
	}
	return e
}

// endingFor returns the ending for one location of the copy, given whether the original
// is redelivered.
func (m *messageState) endingFor(redelivered bool, copyAt location) core.Ending {
	switch {
	case !m.needsAnotherDelivery && redelivered:
		return core.EndingDoubled
	case !m.needsAnotherDelivery:
		return core.EndingDone
	case redelivered && copyAt != absent, copyAt == duplicated:
		return core.EndingDoubled
	case redelivered && m.verdict == verdictRequeued && !m.publishFailed:
		return core.EndingDone
	case redelivered, copyAt == pending:
		return core.EndingKept
	case copyAt == present:
		return core.EndingDone
	default:
		return core.EndingLost
	}
}

// endingIfPlanContinues returns the ending for a message whose original is still in the
// host's memory. The host and source have survived, so the rest of the plan runs.
func (m *messageState) endingIfPlanContinues(copyAt location, crashed crashSet) core.Ending {
	s := &m.c.Source
	switch {
	case !m.needsAnotherDelivery:
		return core.EndingDone
	case m.sent:
		return m.endingFor(false, copyAt) // assume no redelivery, because the next step settles the original
	case m.destination == nil || copyAt == pending || m.c.Journal:
		return core.EndingKept
	case !m.publishFailed && (!crashed.targetPlugin || m.destination.Restarts):
		return core.EndingKept
	case s.Ack == core.AckNone:
		return core.EndingLost // without acks, the source cannot redeliver the original
	default:
		return core.EndingKept
	}
}

// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"crypto/rand"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// failingBatch is the number of messages in a batch that is published during a failure.
const failingBatch = 10

func publishFailureCases() []Case {
	return []Case{
		{
			ID: "publish/broker-down", Section: sectionPublishing,
			Claim:   "While the broker is down, no message is confirmed or blamed for the outage. Publishing resumes afterwards.",
			Fix:     "Send CONFIRMED only after the broker's answer. If the connection fails, use a transient UNAVAILABLE fault, with UNKNOWN if the message may have been sent.",
			Applies: ifStoresAtBroker, Needs: needBroker, Proxied: true, ReadsBacklog: true, Run: casePublishWhileBrokerDown,
		},
		{
			ID: "publish/partial-batch", Section: sectionPublishing,
			Claim:   "If the broker refuses messages of a batch, only those that it stored are confirmed.",
			Fix:     "Check the broker's result for each message, even if the request as a whole succeeded.",
			Applies: ifStoresAtBroker, Needs: needRefuse, ReadsBacklog: true, Run: casePartlyRefusedBatch,
		},
	}
}

func ifStoresAtBroker(info *PluginInfo) string {
	return allConditions(ifPublishes, ifHasBroker, ifRetained, ifConfirmsStorage)(info)
}

func ifConfirmsStorage(info *PluginInfo) string {
	if info.Publishing.Confirms != core.ConfirmStored {
		return "a receipt does not guarantee that the message is stored"
	}
	return ""
}

func needRefuse(info *PluginInfo) string {
	if info.Subject.Refuse == nil {
		return "a way to make the broker refuse messages (--refuse)"
	}
	return needOwnDestination(info)
}

// casePublishWhileBrokerDown drops one batch in flight, and publishes another during the outage.
// The plugin may fail the messages, or keep them until the broker is back.
func casePublishWhileBrokerDown(t *Trial) {
	c := t.externalCollector()
	p := t.StartConnected()
	pub := p.Publisher()
	before := pub.publishBatch()
	pub.awaitConfirmed(before)

	var during []*SentMessage
	t.loseInFlight(func() { during = pub.publishBatch() }, t.Subject.Late)
	during = append(during, pub.publishBatch()...)
	if keys := keysOfConfirmed(pub.answeredWithin(t.Subject.Late, during)); len(keys) > 0 {
		t.Fatalf("%d of %d messages were confirmed although they could not reach the broker: %s", len(keys), len(during), abbreviate(keys))
	}
	t.proxy.Restore()
	pub.Await(during)
	t.checkHostWouldWait(during, "while the broker was down")

	after := t.Messages(t.Destination(), 1, 0)
	pub.publishUntilConfirmed(after, "the broker came back")
	p.Close()
	keys := keysOfConfirmed(slices.Concat(before, during))
	t.expectArrival(c, append(keys, Keys(after)...), "was published around an outage")
}

// casePartlyRefusedBatch alternates small and large messages, so that a limit on either the size
// or the number of messages splits the batch.
func casePartlyRefusedBatch(t *Trial) {
	const largeSize = 8 << 10
	ctx, cancel := t.stepContext()
	defer cancel()
	if err := t.callHook(ctx, func() error { return t.Subject.Refuse(ctx, t.place(nil, t.Destination())) }); err != nil {
		t.abortf(fixTestSetup, "could not make the broker refuse messages: %v", err)
	}
	ms := t.Messages(t.Destination(), failingBatch, 0)
	for i := 1; i < len(ms); i += 2 {
		t.padRandomly(&ms[i], t.clampSize(largeSize))
	}
	c := t.externalCollector()
	p := t.StartConnected()
	sent := p.Publisher().PublishAndWait(Outgoing(ms...)...)
	p.Close()
	keys := keysOfConfirmed(sent)
	t.Notef("%d of %d messages were confirmed", len(keys), len(ms))
	if len(keys) > 0 { // a destination that refuses everything may not be readable either
		t.expectArrival(c, keys, "was confirmed")
	}
	if len(keys) == len(ms) {
		t.Skipf("the broker stored every message; make --refuse limit the destination to 2 KiB")
	}
}

// padRandomly extends m's payload to size with letters that compress poorly.
func (t *Trial) padRandomly(m *core.Message, size int) {
	for len(m.Payload) < size {
		m.Payload = append(m.Payload, " "+rand.Text()...)
	}
	m.Payload = m.Payload[:size]
	t.recordPayload(keyOf(m.Payload), m.Payload)
}

// publishBatch publishes new messages to the case's destination, without waiting for receipts.
func (pub *Publisher) publishBatch() []*SentMessage {
	return pub.Publish(Outgoing(pub.t.Messages(pub.t.Destination(), failingBatch, 0)...)...)
}

// keysOfConfirmed returns the keys of the messages whose receipt is CONFIRMED.
func keysOfConfirmed(answered []*SentMessage) (keys []string) {
	for _, s := range answered {
		if s.Receipt.Status == frame.ReceiptConfirmed {
			keys = append(keys, keyOf(s.Message.Payload))
		}
	}
	return keys
}

// checkHostWouldWait ends the case if a receipt would make the host dead-letter a message during an outage.
func (t *Trial) checkHostWouldWait(answered []*SentMessage, when string) {
	for _, s := range answered {
		if r := s.Receipt; r.Status != frame.ReceiptConfirmed && !isOutage(r.Fault) {
			t.Fatalf("%s, a valid message got a %s receipt that makes the host dead-letter it instead of waiting%s", when, receiptName(r.Status), faultSuffix(r.Fault))
		}
	}
}

// isOutage reports whether this fault means a broker outage, which the host waits out instead of dead-lettering.
func isOutage(f *core.Fault) bool {
	if f == nil {
		return false
	}
	switch f.Code {
	case core.FaultTooLarge, core.FaultInvalid, core.FaultUnsupported:
		return false
	case core.FaultNotFound, core.FaultDenied, core.FaultExhausted, core.FaultConflict, core.FaultUnavailable, core.FaultTimeout:
		return true
	}
	return f.Transient
}

// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func publishCases() []Case {
	needReadBack := func(info *PluginInfo) string {
		if why := info.whyCannotFeed(); why != "" && info.Subject.Collect == nil {
			return why
		}
		return info.whyCannotCollect()
	}
	all := append(headerCases(), payloadCases()...)
	return append(all,
		Case{
			ID: "publish/receipts", Section: sectionPublishing,
			Claim:   "Each message gets exactly one receipt, however messages are split into frames.",
			Fix:     "Publish every message of each frame once, and send one receipt for each.",
			Applies: ifPublishes, Needs: needReadBack, Run: caseOneReceiptPerMessage,
		},
		Case{
			ID: "publish/order", Section: sectionPublishing,
			Claim:   "On an ordered source, messages arrive in publish order.",
			Fix:     "Publish the messages for one destination in id order, or declare a weaker order.",
			Applies: allConditions(ifPublishes, ifAnyProfile("ordered delivery", isOrdered)), Needs: needReadBack, Run: casePublishOrder,
		},
		Case{
			ID: "publish/mixed-batch", Section: sectionPublishing,
			Claim:   "In a batch for several destinations, each message reaches its own.",
			Fix:     "Take the destination from each message, not from the first one of its batch.",
			Applies: allConditions(ifPublishes, ifLoopback), Needs: needSecondName, Names: secondNames, Run: caseMixedBatch,
		},
		Case{
			ID: "publish/unread", Section: sectionPublishing,
			Claim:   "Publishes to a subscription's own address are confirmed even while it has no credit.",
			Fix:     "Send receipts without waiting for the subscription to read the messages.",
			Applies: allConditions(ifPublishes, ifAnyProfile("its own address", hasAddress), ifLoopback), Run: casePublishWithoutCredit,
		},
		Case{
			ID: "publish/stalled", Section: sectionPublishing,
			Claim:   "A stalled destination does not block others.",
			Fix:     "Give each destination its own queue, and keep reading the Publish stream while one is blocked.",
			Applies: ifPublishes,
			Needs: func(info *PluginInfo) string {
				if info.Subject.Stalled == "" {
					return "a stalled destination (--stalled)"
				}
				return ""
			},
			Names: func(t *Trial) []string { return []string{t.expand(t.Subject.Stalled)} },
			Run:   caseStalledDestination,
		},
		Case{
			ID: "publish/invalid-name", Section: sectionPublishing,
			Claim:   "A message with an invalid name that Inspect never saw gets a receipt, and affects neither the connection nor other messages.",
			Fix:     "Check the name of every published message, and refuse only that message if the broker would not accept it.",
			Applies: ifPublishes, Run: caseInvalidDestinationName,
		},
		Case{
			ID: "publish/confirms", Section: sectionCapabilities,
			Claim: "A message confirmed as handed over or stored arrives even if the plugin is killed immediately.",
			Fix:   "Send CONFIRMED only after the transport has the message, or declare confirms as QUEUED.",
			Applies: allConditions(ifPublishes, func(info *PluginInfo) string {
				if info.Publishing.Confirms < core.ConfirmHandedOver {
					return "a receipt does not guarantee that the message has left the plugin"
				}
				return ""
			}, ifRetained),
			Needs: needReadBack, ReadsBacklog: true, Run: caseConfirmedMessagesSurviveKill,
		},
		Case{
			ID: "publish/flush", Section: sectionCalls,
			Claim:   "Close flushes accepted publishes: each message arrives or its receipt reports otherwise.",
			Fix:     "Flush accepted messages before Close returns, and do not confirm those that could not be sent.",
			Applies: allConditions(ifPublishes, ifRetained), Needs: needReadBack, ReadsBacklog: true, Run: caseCloseFlushesPublishes,
		},
		Case{
			ID: "publish/leash-flush", Section: sectionParentExit,
			Claim:   "Confirmed messages arrive even if the host exits.",
			Fix:     "When stdin reaches EOF, flush accepted messages for up to one second before exiting.",
			Applies: allConditions(ifPublishes, ifRetained), Needs: needReadBack, ReadsBacklog: true, Run: caseFlushOnStdinEOF,
		},
		Case{
			ID: "publish/half-close", Section: sectionPublishing,
			Claim:   "After the host's half-close the stream ends with OK once the last receipt is sent.",
			Fix:     fixHalfClose,
			Applies: ifPublishes, Run: casePublishHalfClose,
		},
		Case{
			ID: "publish/deliver-after", Section: sectionPublishing,
			Claim: "A message with deliver_after arrives on time and does not block later messages. If the transport retains messages, it survives a restart.",
			Fix:   "Pass deliver_after to the broker without holding up other messages, or declare a max_delay of 0.",
			Applies: allConditions(ifPublishes, func(info *PluginInfo) string {
				if info.Publishing.MaxDelay == 0 {
					return "the destination does not support delays"
				}
				return ""
			}),
			Needs: needReadBack, Run: caseDelayedPublish,
		},
		Case{
			ID: "publish/dedup", Section: sectionPublishing,
			Claim: "Messages with the same dedup_id arrive once.",
			Fix:   "Pass dedup_id to the broker's deduplication, or do not declare dedups.",
			Applies: allConditions(ifPublishes, func(info *PluginInfo) string {
				if !info.Publishing.Dedups {
					return "the destination does not deduplicate"
				}
				return ""
			}),
			Needs: needReadBack, Run: caseDeduplication,
		},
		Case{
			ID: "publish/chains", Section: sectionPublishing,
			Claim:   "A chain of publishes is confirmed up to its first missing message, and refused from there.",
			Fix:     "Refuse a message whose chain_index does not follow the previous one, or do not declare chains.",
			Applies: allConditions(ifPublishes, ifChains), Needs: needReadBack, Run: caseChains,
		},
	)
}

func ifRetained(info *PluginInfo) string {
	if !info.messagesOutliveProcess() {
		return "the destination does not retain messages for another process"
	}
	return ""
}

// caseOneReceiptPerMessage publishes single messages, full frames and messages larger
// than a frame. Publisher detects duplicate receipts.
func caseOneReceiptPerMessage(t *Trial) {
	const singles, burst, large = 5, 1000, 3
	p := t.StartConnected()
	c := t.Collect(p)
	pub := p.Publisher()
	name := t.Destination()
	var keys []string
	for _, m := range t.Messages(name, singles, 0) {
		pub.MustPublish(Outgoing(m)...)
		keys = append(keys, keyOf(m.Payload))
	}
	ms := t.Messages(name, burst, 0)
	if t.fitsDestination(200 << 10) {
		ms = append(ms, t.Messages(name, large, 200<<10)...)
	}
	pub.MustPublish(Outgoing(ms...)...)
	keys = append(keys, Keys(ms)...)
	if _, duplicates := c.Await(keys); duplicates > 0 {
		t.reportDuplicate("%d of %d messages arrived more than once, although each was published once", duplicates, len(keys))
	}
	c.Stop()
	p.Close()
}

func (t *Trial) fitsDestination(bytes int64) bool {
	if t.Info.Publishing == nil {
		return true
	}
	limit := t.Info.Publishing.MaxBytes
	return limit == 0 || bytes <= limit
}

// clampSize limits a payload size to the destination's max_bytes.
func (t *Trial) clampSize(bytes int) int {
	if t.fitsDestination(int64(bytes)) {
		return bytes
	}
	return int(t.Info.Publishing.MaxBytes)
}

func casePublishOrder(t *Trial) {
	const n = 300
	p := t.StartConnected()
	c := t.Collect(p)
	ms := t.Messages(t.Destination(), n, 0)
	p.Publisher().MustPublish(Outgoing(ms...)...)
	keys := Keys(ms)
	c.Await(keys)
	at := 0
	for _, a := range c.Arrivals(n) {
		if at < len(keys) && a.Key == keys[at] {
			at++
		}
	}
	if at < n && t.Info.All(func(c core.Capabilities) bool { return c.Order == core.OrderTotal }) {
		t.Errorf("message %d of %d (%s) arrived out of order, although the profile declares total order", at+1, n, keys[at])
	}
	c.Stop()
	p.Close()
}

// ifLoopback limits a case to setups in which the subscription receives its test
// messages from the plugin's own publishes, not from an injector.
func ifLoopback(info *PluginInfo) string {
	if !info.Loopback || info.Subject.Inject != nil {
		return "the subscription is not fed by the plugin's own publishes"
	}
	return ""
}

func caseMixedBatch(t *Trial) {
	p, second := t.StartConfigured(), t.newSecondSubscription()
	second.inspect(p)
	p.Connect()
	s, other := p.Subscribe(), p.Open(second.registration())
	other.Credit(defaultWindowMessages, defaultWindowBytes)
	ours, theirs := t.Messages(t.Destination(), 2, 0), t.Messages(second.destination, 2, 0)
	t.FeedMessages(p, []core.Message{ours[0], theirs[0], ours[1], theirs[1]})
	s.Finish(s.awaitKeys(Keys(ours))...)
	other.Finish(other.awaitKeys(Keys(theirs))...)
	other.End()
	s.shutDown()
}

func casePublishWithoutCredit(t *Trial) {
	const n = 2000
	p := t.StartConnected()
	s := p.Open(t.registration()) // grant no credit
	ms := t.Messages(s.Profiles()[0].Address, n, t.clampSize(512))
	t.FeedMessages(p, ms)
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	seen := 0
	for seen < n {
		ds := s.Take(1)
		s.Finish(ds...)
		seen++
	}
	s.End()
	p.Close()
}

func caseStalledDestination(t *Trial) {
	const n = 50
	p := t.StartConnected()
	c := t.Collect(p)
	pub := p.Publisher()
	stalled := t.expand(t.Subject.Stalled)
	waiting := pub.Publish(Outgoing(t.Messages(stalled, n, 0)...)...)
	ms := t.Messages(t.Destination(), n, 0)
	pub.MustPublish(Outgoing(ms...)...)
	c.Await(Keys(ms))
	pub.Publish(Outgoing(t.Messages(stalled, 1, 0)...)...)
	pub.mu.Lock()
	answered := 0
	for _, s := range waiting {
		if s.HasReceipt && s.Receipt.Status == frame.ReceiptConfirmed {
			answered++
		}
	}
	pub.mu.Unlock()
	if answered == n {
		t.Notef("the destination %s confirmed all messages: it does not stall", stalled)
	}
	c.Stop()
	p.closeWithin(scaleByLoad(t.Subject.Quiet)) // Close times out on the stalled messages, which get UNKNOWN receipts
}

// caseInvalidDestinationName publishes to names that most brokers reject. Valid
// messages in the same batch and unsettled deliveries must not be affected. A transport
// may also accept such names.
func caseInvalidDestinationName(t *Trial) {
	suffixes := []string{
		strings.Repeat("n", 300),    // too long for an 8-bit length
		strings.Repeat("n", 70<<10), // too long for a 16-bit length
		" *>#+:?",                   // wildcards and separators
		"\x00\r\n",
	}
	p := t.StartConnected()
	tr := t.startTraffic(p)
	var held []*Delivery
	keys := tr.send(2)
	if tr.sub != nil {
		held = tr.sub.awaitKeys(keys)
	}
	drops := p.connectionDrops()
	ms := t.Messages(t.Destination(), 2*len(suffixes)+1, 0)
	for i, suffix := range suffixes {
		ms[2*i+1].Name += suffix
	}
	var valid []string
	for _, s := range p.Publisher().PublishAndWait(Outgoing(ms...)...) {
		if s.Message.Name != t.Destination() {
			continue
		}
		valid = append(valid, keyOf(s.Message.Payload))
		if r := s.Receipt; r.Status != frame.ReceiptConfirmed {
			t.Fatalf("a valid message next to one with an invalid name got the receipt %s, want CONFIRMED%s", receiptName(r.Status), faultSuffix(r.Fault))
		}
	}
	if t.Info.Loopback {
		tr.receive(valid)
	}
	tr.roundTrip(2)
	for _, d := range held {
		if tr.sub.isVoid(d) && !d.mayHaveExpired() {
			t.Fatalf("delivery %d was voided after a publish to an invalid name", d.ID)
		}
		tr.sub.expectSettles(d)
	}
	if p.Ping() && p.connectionDrops() > drops {
		t.Errorf("the plugin reported a lost connection after a publish to an invalid name")
	}
	tr.stop()
	p.Close()
}

// caseConfirmedMessagesSurviveKill kills the plugin right after the last receipt, and
// only then checks that every message reached the destination.
func caseConfirmedMessagesSurviveKill(t *Trial) {
	const n = 40
	var keys []string
	c := t.externalCollector()
	p := t.StartConnected()
	ms := t.Messages(t.Destination(), n, 0)
	p.Publisher().MustPublish(Outgoing(ms...)...)
	p.Kill()
	keys = Keys(ms)
	t.expectArrival(c, keys, "was confirmed before the process was killed")
}

// externalCollector starts the collector given in Subject.Collect, or returns nil if
// there is none. Call it before publishing.
func (t *Trial) externalCollector() *Collector {
	if t.Subject.Collect == nil {
		return nil
	}
	return t.Collect(nil)
}

// expectArrival checks that every key reaches the destination. If c is nil, it reads
// through a new plugin process.
func (t *Trial) expectArrival(c *Collector, keys []string, what string) {
	var p *Process
	if c == nil {
		p = t.StartConnected()
		c = t.Collect(p)
	}
	if _, duplicates := c.Await(keys); duplicates > 0 {
		t.Notef("%d of %d messages arrived more than once; each %s", duplicates, len(keys), what)
	}
	c.Stop()
	if p != nil {
		p.Close()
	}
}

// caseCloseFlushesPublishes shuts down while receipts are pending, and checks that
// every confirmed message arrives.
func caseCloseFlushesPublishes(t *Trial) {
	const n = 600
	c := t.externalCollector()
	p := t.StartConnected()
	pub := p.Publisher()
	all := pub.Publish(Outgoing(t.Messages(t.Destination(), n, t.clampSize(512))...)...)
	pub.HalfClose()
	p.Close()
	t.expectArrival(c, t.confirmedKeys(all, false), "was confirmed before Close returned")
}

// confirmedKeys returns the keys of the confirmed messages. A refusal fails the case
// unless pluginExiting is set, because an exiting plugin may refuse new messages.
func (t *Trial) confirmedKeys(sent []*SentMessage, pluginExiting bool) (keys []string) {
	var unknown, refused int
	for _, s := range sent {
		switch {
		case !s.HasReceipt || s.Receipt.Status == frame.ReceiptUnknown:
			unknown++
		case s.Receipt.Status == frame.ReceiptConfirmed:
			keys = append(keys, keyOf(s.Message.Payload))
		case pluginExiting:
			refused++
		default:
			t.Errorf("message %d was REFUSED, want CONFIRMED: %v", s.ID, s.Receipt.Fault)
		}
	}
	if unknown+refused > 0 {
		t.Notef("of %d messages, %d had an unknown outcome when the plugin exited, and %d were refused", len(sent), unknown, refused)
	}
	return keys
}

// caseFlushOnStdinEOF closes stdin while receipts are pending, and checks that every
// confirmed message arrives.
func caseFlushOnStdinEOF(t *Trial) {
	const n = 600
	c := t.externalCollector()
	p := t.StartConnected()
	pub := p.Publisher()
	all := pub.Publish(Outgoing(t.Messages(t.Destination(), n, t.clampSize(512))...)...)
	if !pub.waitFor(func() bool { return pub.pending < n || pub.streamDone }) {
		t.Fatalf("no receipt arrived within %v", t.Subject.Wait)
	}
	p.CloseStdin()
	t.expectArrival(c, t.confirmedKeys(all, true), "was confirmed before the host exited")
}

func casePublishHalfClose(t *Trial) {
	const n = 20
	p := t.StartConnected()
	if t.Info.NoSubscribeReason == "" && t.Info.Loopback {
		p.Subscribe() // some destinations need a subscriber
	}
	pub := p.Publisher()
	pub.Publish(Outgoing(t.Messages(t.Destination(), n, 0)...)...)
	pub.HalfClose()
	p.Close()
}

func caseDelayedPublish(t *Trial) {
	const delay = 700 * time.Millisecond
	if limit := t.Info.Publishing.MaxDelay; delay >= limit {
		t.Skipf("max_delay is %v, but the case needs a delay of %v", limit, delay)
	}
	p := t.StartConnected()
	c := t.Collect(p)
	// Retry with a longer delay, in case the broker was just slow. A plugin that blocks fails both attempts.
	longer := min(t.Subject.Late, t.Subject.Wait/2, t.Info.Publishing.MaxDelay/2)
	if !p.delayedMessageIsOvertaken(c, delay) && !p.delayedMessageIsOvertaken(c, max(longer, delay)) {
		t.Errorf("a message without deliver_after was held up by an earlier delayed message; it must arrive first")
	}
	c.Stop()
	p.Close()
	if t.Info.feedsDelayed() {
		t.checkDelayedSurvivesRestart()
	}
}

// delayedMessageIsOvertaken publishes a delayed message and then a normal one. It checks that the delayed
// message arrives on time, and reports whether the normal one arrived first.
func (p *Process) delayedMessageIsOvertaken(c *Collector, delay time.Duration) bool {
	t, pub := p.t, p.Publisher()
	ms := t.Messages(t.Destination(), 2, 0)
	out := Outgoing(ms...)
	out[0].DeliverAfter = delay
	sent := time.Now()
	pub.MustPublish(out...)
	keys := Keys(ms)
	first, duplicates := c.Await(keys)
	if duplicates > 0 {
		t.reportDuplicate("a delayed message arrived more than once")
	}
	late := first[keys[0]].At.Sub(sent)
	if late < delay {
		t.Errorf("a message with deliver_after %v arrived too early, after %v", delay, late)
	}
	if late > delay+t.Subject.Late {
		t.Errorf("a message with deliver_after %v arrived after %v, more than %v late", delay, late, t.Subject.Late)
	}
	t.Notef("deliver_after %v was %v late", delay, (late - delay).Round(time.Millisecond))
	return first[keys[1]].At.Before(first[keys[0]].At)
}

func caseDeduplication(t *Trial) {
	p := t.StartConnected()
	c := t.Collect(p)
	pub := p.Publisher()
	ms := t.Messages(t.Destination(), 3, 0)
	first, other := Outgoing(ms[0])[0], Outgoing(ms[1])[0]
	first.DedupID, other.DedupID = t.ID+"-1", t.ID+"-2"
	pub.MustPublish(first)
	pub.MustPublish(first, other, first)
	pub.MustPublish(Outgoing(ms[2])...)
	_, duplicates := c.Await(Keys(ms))
	if duplicates > 0 {
		t.Errorf("a message that was sent three times under one dedup_id arrived %d times, want once", duplicates+1)
	}
	c.Stop()
	p.Close()
}

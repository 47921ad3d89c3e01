// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"crypto/rand"
	"strings"
	"time"
	"unicode"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// optionalCases test the features that a plugin declares only once it is connected.
func optionalCases() []Case {
	return []Case{
		{
			ID: "publish/abort", Section: sectionAborting,
			Claim:   "After AbortPublishes, no earlier publish reaches the broker. Each gets its receipt, and publishing resumes.",
			Fix:     "Close the sockets with SO_LINGER 0, and make the client library fail its pending messages instead of resending them.",
			Applies: ifStoresAtBroker, Needs: needBroker,
			Proxied: true, ReadsBacklog: true, Run: caseAbortPublishes,
		},
		{
			ID: "setup/find-source", Section: sectionCalls,
			Claim:   "FindDestination agrees with Subscribe on whether a source exists, and consumes nothing.",
			Fix:     "Ask the broker without receiving. Return NOT_FOUND unless the source exists or would be created on first use.",
			Applies: allConditions(ifSubscribes, ifHasBroker), Needs: needFeed, SkipsCreate: true, Run: caseFindSource,
		},
		{
			ID: "setup/addresses", Section: sectionCalls,
			Claim: "The addresses that Connect returns are printable, and have their actual ports.",
			Fix:   "Return the address of the listening socket, not the one in the settings.",
			Run:   caseAddresses,
		},
		{
			ID: "setup/prune", Section: sectionCalls,
			Claim:   "With prunes_subscriptions, a recorded subscription ends at the broker once the host no longer has it. Current ones go on.",
			Fix:     "When the broker has confirmed the current subscriptions, unsubscribe the other recorded ones.",
			Applies: allConditions(ifSubscribes, ifPrunes), Needs: needFeed, Run: casePrune,
		},
		{
			ID: "schema/find", Section: sectionSchemas,
			Claim:   "FindSchema answers NOT_FOUND for a forged reference, and the same schema in every process for a delivered one.",
			Fix:     "Put all that identifies the schema into the reference, and answer NOT_FOUND if that is malformed.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseFindSchema,
		},
		{
			ID: "stats/backlog", Section: sectionSupervision,
			Claim:   "A count with counted_at includes unread, unacked and delayed messages, a dead consumer's messages and waiting retries.",
			Fix:     "Count every message that the group has not finished, or leave counted_at at 0. If the broker's counts lag, date counted_at back.",
			Applies: allConditions(ifSubscribes, ifAllRedeliver), Needs: needFeed, Run: caseBacklogIsComplete,
		},
	}
}

// caseAbortPublishes aborts a batch during a network partition, and then lets the partition heal.
func caseAbortPublishes(t *Trial) {
	const cannot = "the plugin cannot abort publishes"
	c := t.externalCollector()
	p := t.StartConnected()
	if !p.connection.GetAbortsPublishes() {
		t.Skipf(cannot)
	}
	pub := p.Publisher()
	pub.awaitConfirmed(pub.publishBatch())

	heal := t.proxy.Hold()
	aborted := pub.publishBatch()
	if len(keysOfConfirmed(pub.answeredWithin(t.Subject.Quiet, aborted))) > 0 {
		t.Skipf("messages were confirmed without passing the suite's proxy")
	}
	ctx, cancel := context.WithTimeout(t.Ctx, time.Second+scaleByLoad(t.Subject.Late))
	defer cancel()
	switch _, err := p.link.AbortPublishes(ctx, &transportpb.AbortPublishesRequest{LastId: aborted[len(aborted)-1].ID}); {
	case err == nil:
	case link.AsFault(err).Code == core.FaultUnsupported:
		t.Skipf(cannot)
	default:
		t.Fatalf("AbortPublishes failed while the network was down: %v", err)
	}
	heal()

	pub.Await(aborted)
	t.checkHostWouldWait(aborted, "after AbortPublishes")
	after := t.Messages(t.Destination(), 1, 0)
	pub.publishUntilConfirmed(after, "AbortPublishes")
	if c == nil {
		c = t.Collect(p)
	}
	c.Await(Keys(after))
	backoff.Sleep(t.Ctx, t.Subject.Quiet)
	arrived, _ := c.Await(nil)
	for _, s := range aborted {
		key := keyOf(s.Message.Payload)
		if _, late := arrived[key]; late || s.Receipt.Status == frame.ReceiptConfirmed {
			t.Fatalf("message %s was sent or confirmed after AbortPublishes had returned", key)
		}
	}
	c.Stop()
	p.Close()
}

func caseFindSource(t *Trial) {
	const cannot = "the plugin cannot tell whether a source exists"
	if !t.Info.FindsSources {
		t.Skipf(cannot)
	}
	p := t.StartConnected()
	ask := func() *core.Fault { return p.find(&transportpb.FindDestinationRequest{Source: t.registration()}) }
	switch answer := ask(); {
	case isNotFound(answer):
		t.mustCreate(nil)
	case answer != nil:
		t.Skipf("%s%s", cannot, faultSuffix(answer))
	case t.Info.Loopback: // some brokers create a topic only on the first publish
		pub := p.Publisher()
		pub.answeredWithin(t.Subject.Late, pub.Publish(Outgoing(t.Messages(t.Destination(), 1, 0)...)...))
	}
	s := p.Open(t.registration())
	t.mustCreate(nil)                   // the destination may have another name
	keys := t.feedAfterDisconnect(p, 3) // retries publishing until the broker accepts the new destination
	if answer := ask(); isNotFound(answer) {
		t.Fatalf("FindDestination answered NOT_FOUND for the source of an open subscription%s", faultSuffix(answer))
	}
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	s.awaitKeys(keys)
	s.shutDown()
}

func caseAddresses(t *Trial) {
	p := t.StartConnected()
	p.Close()
	if len(p.connection.GetAddresses()) == 0 {
		t.NotApplicablef("the plugin does not listen")
	}
	for _, address := range p.connection.GetAddresses() {
		if address == "" || strings.ContainsFunc(address, unicode.IsControl) || strings.HasSuffix(address, ":0") || strings.HasSuffix(address, ":*") {
			t.Errorf("a peer cannot dial the address %q", address)
		}
	}
}

func ifPrunes(info *PluginInfo) string {
	if !info.Describe.GetPrunesSubscriptions() {
		return "the plugin does not declare prunes_subscriptions"
	}
	return ""
}

// casePrune replaces a subscription with another, and then restores it. The broker must not have kept messages
// for it in between.
func casePrune(t *Trial) {
	second := t.newSecondSubscription()
	replacement := newRegistration(0, second.name, t.Options)
	start := func(r *transportpb.Registration) *Sub {
		p := t.StartConfigured()
		req := t.InspectRequest()
		req.Registrations = []*transportpb.Registration{r}
		group := p.Inspect(req).GetRegistrations()[0].GetGroup()
		p.recorded = []*transportpb.Queue{{Name: t.Subscription(), Group: group}, {Name: second.name, Group: group}}
		p.Connect()
		s := p.Open(r)
		s.Credit(defaultWindowMessages, defaultWindowBytes)
		return s
	}

	s := start(t.registration())
	s.Finish(s.feedAndTake(1)...)
	s.shutDown()

	s = start(replacement)
	s.Finish(s.awaitKeys(second.feed(s.p, 1))...)
	s.shutDown()

	// A process that subscribes might discard these messages itself.
	sender := t.StartConfigured()
	sender.Inspect(&transportpb.InspectRequest{Destinations: t.InspectRequest().GetDestinations()})
	sender.Connect()
	unwanted := t.Feed(sender, 3)
	sender.Close()

	s = start(t.registration())
	s.expectAbsent(unwanted, "they were sent after the subscription had been replaced")
	s.shutDown()
}

func caseFindSchema(t *Trial) {
	p := t.StartConnected()
	if !p.connection.GetFindsSchemas() {
		t.NotApplicablef("the plugin does not declare finds_schemas")
	}
	switch fault := convert.ToFault(p.findSchema("../forged " + rand.Text()).GetFault()); {
	case isNotFound(fault):
	case fault == nil || fault.Code == core.FaultInvalid:
		t.Fatalf("FindSchema did not answer NOT_FOUND for a forged reference%s", faultSuffix(fault))
	default:
		t.Skipf("the plugin cannot look up schemas%s", faultSuffix(fault))
	}
	s := p.Subscribe()
	reference := s.feedAndTake(1)[0].Message.Headers.Value(core.SchemaHeader)
	if reference == "" {
		t.Skipf("the delivery has no schema; use an injector that publishes with one")
	}
	first := p.findSchema(reference)
	switch fault := convert.ToFault(first.GetFault()); {
	case isNotFound(fault):
		t.Fatalf("FindSchema answered NOT_FOUND for the reference %q of a new message%s", reference, faultSuffix(fault))
	case fault != nil:
		t.Skipf("the plugin cannot look up schemas%s", faultSuffix(fault))
	}
	s.shutDown()
	p = t.StartConnected()
	if again := p.findSchema(reference); again.GetFormat() != first.GetFormat() || again.GetDefinition() != first.GetDefinition() {
		t.Errorf("a new process gave another answer for the reference %q%s", reference, faultSuffix(convert.ToFault(again.GetFault())))
	}
	p.Close()
}

func (p *Process) findSchema(reference string) *transportpb.FindSchemaResponse {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	r, err := p.link.FindSchema(ctx, &transportpb.FindSchemaRequest{Reference: reference})
	if err != nil {
		p.t.Fatalf("FindSchema failed, want a schema or a fault in its response: %v", err)
	}
	return r
}

// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const neverMissing = "the destination was created on first use; turn that off if you can, and use --create"

func missingDestinationCases() []Case {
	return []Case{
		{
			ID: "publish/missing", Section: sectionPublishing,
			Claim:   "Messages for a missing destination are neither lost silently nor blamed. Publishing resumes once it exists.",
			Fix:     "Refuse each message for a missing destination with NOT_FOUND, and ask the broker again at the next publish.",
			Applies: ifStoresAtBroker, Needs: needOwnDestination, SkipsCreate: true, ReadsBacklog: true, Run: casePublishToMissing,
		},
		{
			ID: "publish/find-destination", Section: sectionCalls,
			Claim:   "FindDestination answers NOT_FOUND for a missing destination, and succeeds once it exists.",
			Fix:     "Ask the broker each time. Return NOT_FOUND unless the destination exists or a publish would create it.",
			Applies: ifStoresAtBroker, Needs: needOwnDestination, SkipsCreate: true, Run: caseFindDestination,
		},
	}
}

func needOwnDestination(info *PluginInfo) string {
	if !strings.Contains(info.Subject.Destination, CasePlaceholder) {
		return "a destination with " + CasePlaceholder + " in its name"
	}
	return ""
}

func casePublishToMissing(t *Trial) {
	p := t.StartConnected()
	pub := p.Publisher()
	sent := pub.publishBatch()
	answered := pub.answeredWithin(scaleByLoad(t.Subject.Late), sent)
	accepted := len(keysOfStored(answered)) == len(sent)
	if accepted && isNotFound(p.findDestination()) {
		t.Fatalf("%d messages were confirmed, but FindDestination reports that their destination does not exist", len(sent))
	}
	if !accepted { // a broker that accepted the messages must have created the destination itself
		t.mustCreate(nil)
	}
	c := t.Collect(p)
	pub.Await(sent)
	t.checkHostWouldWait(sent, "while its destination was missing")
	after := t.Messages(t.Destination(), 1, 0)
	pub.publishUntilConfirmed(after, "the destination was created")
	keys := Keys(after)
	if t.Subject.Collect == nil { // an external collector may miss messages from before it started
		keys = append(keys, keysOfStored(sent)...)
	}
	c.Await(keys)
	c.Stop()
	p.Close()
	if accepted {
		t.Skipf(neverMissing)
	}
}

// keysOfStored is like keysOfConfirmed, but omits messages that were reported to have no subscriber.
func keysOfStored(answered []*SentMessage) []string {
	return keysOfConfirmed(slices.DeleteFunc(slices.Clone(answered), func(s *SentMessage) bool { return s.Receipt.Unrouted }))
}

// caseFindDestination compares FindDestination's answers with the results of publishing.
func caseFindDestination(t *Trial) {
	p := t.StartConnected()
	pub := p.Publisher()
	answer := p.findDestination()
	ms := t.Messages(t.Destination(), 1, 0)
	var receipt frame.Receipt // stays empty if the plugin waits for the destination to be created
	if answered := pub.answeredWithin(scaleByLoad(t.Subject.Late), pub.Publish(Outgoing(ms...)...)); len(answered) > 0 {
		receipt = answered[0].Receipt
	}
	confirmed := receipt.Status == frame.ReceiptConfirmed
	switch {
	case isNotFound(answer) && confirmed && !receipt.Unrouted:
		t.Fatalf("FindDestination answered NOT_FOUND, but a publish to that destination was confirmed")
	case isNotFound(answer):
	case receipt.Unrouted:
		t.NotApplicablef("the broker accepts messages for any name")
	case answer != nil:
		t.Skipf("the plugin cannot tell whether a destination exists%s", faultSuffix(answer))
	case isNotFound(receipt.Fault):
		t.Fatalf("FindDestination succeeded for a missing destination, want NOT_FOUND; a publish to it failed%s", faultSuffix(receipt.Fault))
	default:
		pub.publishUntilConfirmed(ms, "FindDestination succeeded")
		t.Skipf(neverMissing)
	}
	t.mustCreate(nil)
	c := t.Collect(p) // without Subject.Create, subscribing creates the destination
	pub.publishUntilConfirmed(ms, "the destination was created")
	if fault := p.findDestination(); fault != nil {
		t.Errorf("FindDestination failed for a destination that accepts messages%s", faultSuffix(fault))
	}
	c.Stop()
	p.Close()
}

// findDestination returns the plugin's answer about the case's destination.
func (p *Process) findDestination() *core.Fault {
	if !p.connection.GetFindsDestinations() {
		return &core.Fault{Code: core.FaultUnsupported, Message: "it does not declare finds_destinations"}
	}
	return p.find(&transportpb.FindDestinationRequest{Destination: p.t.target()})
}

func (p *Process) find(request *transportpb.FindDestinationRequest) *core.Fault {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	r, err := p.link.FindDestination(ctx, request)
	if err != nil { // like the host, ignore the code of an RPC error
		return &core.Fault{Code: core.FaultInternal, Message: link.AsFault(err).Message}
	}
	return convert.ToFault(r.GetFault())
}

func isNotFound(f *core.Fault) bool { return f != nil && f.Code == core.FaultNotFound }

// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func unsupportedCallCases() []Case {
	return []Case{
		{
			ID: "honesty/seek", Section: sectionSeek,
			Claim: "Without seek support, a seek returns a fault and leaves the position unchanged.",
			Fix:   "Answer a seek with a sought message that has an UNSUPPORTED fault, or declare seeks in Describe.",
			Applies: allConditions(ifSubscribes, func(info *PluginInfo) string {
				if info.Describe.GetSeeks() {
					return "seeking is supported"
				}
				return ""
			}),
			Needs: needFeed, Run: caseUnsupportedSeek,
		},
		{
			ID: "honesty/request", Section: sectionCalls,
			Claim: "Without request support, Request returns UNSUPPORTED.",
			Fix:   "Fail Request with an UNSUPPORTED fault, or declare requests in Describe.",
			Applies: func(info *PluginInfo) string {
				if info.Describe.GetRequests() {
					return "requests are supported"
				}
				return ""
			},
			Run: caseUnsupportedRequest,
		},
		{
			ID: "honesty/deliver-after", Section: sectionPublishing,
			Claim:   "A message with an unsupported deliver_after is REFUSED and not sent.",
			Fix:     "Check deliver_after before sending. If it is set and not below max_delay, refuse that message with UNSUPPORTED.",
			Applies: ifPublishes, Needs: needCollect, Run: caseUnsupportedDeliverAfter,
		},
	}
}

// caseUnsupportedSeek checks that every kind of seek is refused, and that an unsettled
// delivery stays valid.
func caseUnsupportedSeek(t *Trial) {
	_, s := t.startSubscribed()
	d := s.feedAndTake(1)[0]
	for i, seek := range []*transportpb.Seek{
		{Kind: transportpb.PositionKind_POSITION_KIND_BEGINNING},
		{Kind: transportpb.PositionKind_POSITION_KIND_END},
		{Kind: transportpb.PositionKind_POSITION_KIND_TIME, Time: time.Now().UnixNano()},
		{Kind: transportpb.PositionKind_POSITION_KIND_EXACT, Value: []byte("somewhere")},
	} {
		s.sendRequest(&frame.SubscribeRequest{Seek: seek})
		if !s.waitFor(func() bool { return len(s.seekReplies) > i || s.streamDone }) {
			t.Fatalf("an unsupported seek got no response within %v", t.Subject.Wait)
		}
		s.mu.Lock()
		streamEnded, err := s.streamDone && len(s.seekReplies) <= i, s.err
		var code core.FaultCode
		if !streamEnded {
			code = core.FaultCode(s.seekReplies[i].GetFault().GetCode())
		}
		s.mu.Unlock()
		switch {
		case streamEnded:
			t.Fatalf("an unsupported seek ended the stream instead of returning a fault: %v", err)
		case code == core.FaultUnspecified:
			t.Errorf("a seek to %v succeeded although Describe does not declare seeks", seek.GetKind())
		case code != core.FaultUnsupported:
			t.Notef("an unsupported seek returned %v instead of UNSUPPORTED", code)
		}
	}
	if s.isVoid(d) && !hasLease(d.Caps) {
		t.Errorf("a refused seek voided delivery %d; it must change nothing", d.ID)
	}
	s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	s.expectNextDelivery("a seek was refused")
	s.shutDown()
}

func caseUnsupportedRequest(t *Trial) {
	p := t.StartConnected()
	name := t.Destination()
	ctx, cancel := t.stepContext()
	defer cancel()
	_, err := p.Link().Request(ctx, &transportpb.RequestRequest{
		Outgoing: &transportpb.Outgoing{
			Id: 1, Name: name, Purpose: transportpb.Purpose_PURPOSE_APPLICATION,
			Payload: t.Messages(name, 1, 0)[0].Payload, Options: t.SendOptions,
		},
		Timeout: int64(t.Subject.Wait / 2),
	})
	switch f := link.AsFault(err); {
	case err == nil:
		t.Errorf("Request returned a reply although Describe does not declare requests")
	case isTimeout(ctx.Err()):
		t.Errorf("an unsupported Request got no response within %v", t.Subject.Wait)
	case f.Code != core.FaultUnsupported:
		t.Errorf("an unsupported Request returned %v instead of UNSUPPORTED: %v", f.Code, f)
	}
	p.Close()
}

// caseUnsupportedDeliverAfter publishes messages with unsupported delays, and then one
// without a delay. Only the last may arrive.
func caseUnsupportedDeliverAfter(t *Trial) {
	p := t.StartConnected()
	c := t.Collect(p)
	delays := []time.Duration{time.Millisecond, time.Second, math.MaxInt64}
	if limit := t.Info.Publishing.MaxDelay; limit > 0 {
		delays = []time.Duration{limit, min(limit, math.MaxInt64-1) + 1, math.MaxInt64}
	}
	out := Outgoing(t.Messages(t.Destination(), len(delays)+1, 0)...)
	var keys []string
	for i, d := range delays {
		out[i].DeliverAfter = d
		keys = append(keys, keyOf(out[i].Message.Payload))
	}
	last := keyOf(out[len(delays)].Message.Payload)
	all := p.Publisher().PublishAndWait(out...)
	for i, d := range delays {
		switch r := all[i].Receipt; {
		case r.Status != frame.ReceiptRefused:
			t.Errorf("a message with a deliver_after of %v got the receipt %s, want REFUSED because the destination's max_delay is %v (0 means no delays)", d, receiptName(r.Status), t.Info.Publishing.MaxDelay)
		case r.Fault == nil:
			t.Errorf("a message with a deliver_after of %v was REFUSED without a fault that says why", d)
		case r.Fault.Code != core.FaultUnsupported:
			t.Notef("an unsupported deliver_after was refused with the code %v instead of UNSUPPORTED", r.Fault.Code)
		}
	}
	if r := all[len(delays)].Receipt; r.Status != frame.ReceiptConfirmed {
		t.Fatalf("an undelayed message that followed the refused ones got the receipt %s, want CONFIRMED: %v", receiptName(r.Status), r.Fault)
	}
	c.Await([]string{last})
	for _, a := range c.Arrivals(0) {
		for i, k := range keys {
			if a.Key == k && all[i].Receipt.Status == frame.ReceiptRefused {
				t.Errorf("a message with a deliver_after of %v was REFUSED but still arrived", delays[i])
			}
		}
	}
	c.Stop()
	p.Close()
}

// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"strconv"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func roundTripCases() []Case {
	requests := func(info *PluginInfo) string {
		if !info.Describe.GetRequests() {
			return "Describe does not declare requests"
		}
		return info.whyCannotPublish()
	}
	seeks := func(info *PluginInfo) string {
		if !info.Describe.GetSeeks() {
			return "Describe does not declare seeks"
		}
		return info.whyCannotSubscribe()
	}
	return []Case{
		{
			ID: "copy/address", Section: sectionCapabilities,
			Claim:   "A copy published to the subscription's address arrives once with its retry count intact, as does a copy of that copy.",
			Fix:     "Declare an address that routes to this subscription exactly once, and keep each copy's payload and headers unchanged.",
			Applies: allConditions(ifSubscribes, ifPublishes, ifAnyProfile("its own address", hasAddress)), Needs: needFeed, Run: caseCopyToOwnAddress,
		},
		{
			ID: "copy/carry", Section: sectionPublishing,
			Claim:   "A delivery's carry is accepted on its copies and dead letters.",
			Fix:     "Accept a delivery's carry on any published message, whatever its purpose.",
			Applies: allConditions(ifSubscribes, ifPublishes, ifAnyProfile("its own address", hasAddress)), Needs: needFeed, Run: caseCarryAccepted,
		},
		{
			ID: "request/reply", Section: sectionCalls,
			Claim:   "Each request returns its own reply, including concurrent requests.",
			Fix:     "Give each request its own correlation id, and match replies by it.",
			Applies: requests, Needs: needEcho, Run: caseConcurrentRequests,
			Names: func(t *Trial) []string { return []string{t.expand(t.Subject.Echo)} },
		},
		{
			ID: "request/timeout", Section: sectionCalls,
			Claim:   "An unanswered request fails at its timeout with TIMEOUT or UNAVAILABLE.",
			Fix:     "Stop waiting for a reply after the request's timeout, and return a TIMEOUT fault.",
			Applies: requests, Run: caseRequestTimeout,
		},
		{
			ID: "seek/positions", Section: sectionSeek,
			Claim:   "Seeking to the beginning or to a delivery's position resumes there and voids earlier deliveries.",
			Fix:     "Set position on every delivery. On a seek, discard buffered messages and set sought.next to the next delivery id.",
			Applies: seeks, Needs: needFeed, Run: caseSeekToPosition,
		},
		{
			ID: "seek/refused", Section: sectionSeek,
			Claim:   "A seek to an invalid position is refused and leaves the position unchanged.",
			Fix:     "Validate the position before moving. If it is invalid, put a fault in the sought message and keep delivering.",
			Applies: seeks, Needs: needFeed, Run: caseInvalidSeekRefused,
		},
	}
}

// retryCountHeader carries the attempt count of a copy.
const retryCountHeader = "x-ruststream-retry-count"

// caseCopyToOwnAddress retries a message twice by publishing copies, as the host does.
func caseCopyToOwnAddress(t *Trial) {
	if t.Info.Publishing.Headers == core.HeadersNone {
		t.Skipf("the destination has no headers, so copies cannot carry a retry count")
	}
	p := t.StartConnected()
	s := p.Subscribe()
	key := t.Feed(p, 1)[0]
	d := s.Next()
	custom := core.Header{Name: "x-own", Value: []byte("kept")}
	fitsTwoHeaders := t.Info.Publishing.MaxHeaders != 1
	for round := 1; round <= 2; round++ {
		if d.Key != key {
			t.Fatalf("delivery %d is not the message that was sent or copied", d.ID)
		}
		m := core.Message{Name: d.Caps.Address, Payload: d.Message.Payload}
		m.Headers = core.Headers{{Name: retryCountHeader, Value: []byte(strconv.Itoa(round))}}
		if fitsTwoHeaders {
			m.Headers = append(core.Headers{custom}, m.Headers...)
		}
		p.Publisher().MustPublish(frame.Outgoing{
			Message: m, Purpose: uint8(transportpb.Purpose_PURPOSE_RETRY), Carry: d.Carry,
		})
		s.Finish(d)
		next := s.Next()
		if count, bad := next.Message.Headers.Count(); bad || count != uint64(round) {
			t.Errorf("copy %d arrived with the retry count %d, want %d; its headers are %q", round, count, round, next.Message.Headers)
		}
		if v, ok := next.Message.Headers.Get(custom.Name); fitsTwoHeaders && !ok || ok && !bytes.Equal(v, custom.Value) {
			t.Errorf("copy %d arrived without the header %s=%s that it was published with", round, custom.Name, custom.Value)
		}
		if !bytes.Equal(next.Message.Payload, d.Message.Payload) {
			t.Errorf("copy %d arrived with a different payload than it was published with", round)
		}
		d = next
	}
	s.Finish(d)
	for _, more := range s.TakeAfter(t.Subject.Quiet) {
		t.reportDuplicate("got an extra delivery %d after every copy had arrived: %s", more.ID, more.Key)
	}
	s.Barrier()
	s.End()
	p.Close()
}

// caseCarryAccepted publishes messages that include a delivery's carry, one for each
// purpose that a host uses, such as retry or dead letter.
func caseCarryAccepted(t *Trial) {
	p := t.StartConnected()
	s := p.Subscribe()
	t.Feed(p, 1)
	d := s.Next()
	s.Finish(d)
	var keys []string
	for _, purpose := range []transportpb.Purpose{
		transportpb.Purpose_PURPOSE_RETRY, transportpb.Purpose_PURPOSE_DEAD_LETTER, transportpb.Purpose_PURPOSE_REPLY, transportpb.Purpose_PURPOSE_UNSPECIFIED,
	} {
		m := t.Messages(d.Caps.Address, 1, 0)[0]
		p.Publisher().MustPublish(frame.Outgoing{Message: m, Purpose: uint8(purpose), Carry: d.Carry})
		keys = append(keys, keyOf(m.Payload))
	}
	first, more := s.TakeKeys(keys)
	for _, d := range first {
		s.Finish(d)
	}
	for _, d := range more {
		t.reportDuplicate("unexpected delivery %d among the copies: %s", d.ID, d.Key)
	}
	s.Barrier()
	s.End()
	p.Close()
}

func needEcho(info *PluginInfo) string {
	if info.Subject.Echo == "" {
		return "a destination that echoes requests (--echo)"
	}
	return ""
}

func (p *Process) request(m core.Message, timeout time.Duration) (*transportpb.RequestResponse, error) {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	hs := make([]*transportpb.Header, len(m.Headers))
	for i, h := range m.Headers {
		hs[i] = &transportpb.Header{Name: h.Name, Value: h.Value}
	}
	return p.link.Request(ctx, &transportpb.RequestRequest{Timeout: int64(timeout), Outgoing: &transportpb.Outgoing{
		Name: m.Name, Payload: m.Payload, Headers: hs, Purpose: transportpb.Purpose_PURPOSE_APPLICATION, Options: p.t.SendOptions,
	}})
}

// caseConcurrentRequests makes concurrent requests. Each reply must echo its own payload.
func caseConcurrentRequests(t *Trial) {
	const n = 8
	p := t.StartConnected()
	var wait sync.WaitGroup
	for _, m := range t.Messages(t.expand(t.Subject.Echo), n, 0) {
		wait.Go(func() {
			r, err := p.request(m, t.Subject.Wait/2)
			if err != nil {
				t.Errorf("the request %s failed, want a reply: %v", keyOf(m.Payload), err)
			} else if got := r.GetReply().GetPayload(); !bytes.Equal(got, m.Payload) {
				t.Errorf("the request %s got the reply %.80q, want its own payload", keyOf(m.Payload), got)
			}
		})
	}
	wait.Wait()
	p.Close()
}

func caseRequestTimeout(t *Trial) {
	const timeout = 300 * time.Millisecond
	p := t.StartConnected()
	start := time.Now()
	m := t.Messages(t.Destination()+"-nobody", 1, 0)[0]
	_, err := p.request(m, timeout)
	took := time.Since(start)
	switch fault := link.AsFault(err); {
	case err == nil:
		t.Errorf("a request that nobody answers returned a reply, want TIMEOUT")
	case fault.Code == core.FaultUnsupported: // Describe may declare requests although these settings disable them
		t.Skipf("requests are not supported with these settings")
	case fault.Code != core.FaultTimeout && fault.Code != core.FaultUnavailable && fault.Code != core.FaultNotFound:
		t.Errorf("a request that nobody answers failed with %v, want TIMEOUT or UNAVAILABLE", fault)
	case took > timeout+t.Subject.Late:
		t.Errorf("a request with a timeout of %v failed too late, after %v", timeout, took)
	}
	p.Close()
}

func (s *Sub) seek(to *transportpb.Seek) *transportpb.Sought {
	s.mu.Lock()
	before := len(s.seekReplies)
	s.mu.Unlock()
	s.sendRequest(&frame.SubscribeRequest{Seek: to})
	if !s.waitFor(func() bool { return len(s.seekReplies) > before || s.streamDone }) {
		s.t.Fatalf("the plugin did not answer a seek with a sought message within %v", s.t.Subject.Wait)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.seekReplies) == before {
		s.t.Fatalf("the plugin answered a seek by closing the stream, want a sought message: %v", s.err)
	}
	return s.seekReplies[before]
}

func caseSeekToPosition(t *Trial) {
	const n = 10
	p := t.StartConnected()
	s := p.Subscribe()
	keys := t.Feed(p, n)
	ds := s.Take(n)
	s.Barrier()
	for _, to := range []struct {
		seek *transportpb.Seek
		from int
	}{
		{&transportpb.Seek{Kind: transportpb.PositionKind_POSITION_KIND_BEGINNING}, 0},
		{&transportpb.Seek{Kind: transportpb.PositionKind_POSITION_KIND_EXACT, Value: ds[n/2].Position}, n / 2},
	} {
		if to.seek.Kind == transportpb.PositionKind_POSITION_KIND_EXACT && len(to.seek.Value) == 0 {
			t.Errorf("Describe declares seeks, but deliveries have no position")
			break
		}
		sought := s.seek(to.seek)
		if f := sought.GetFault(); f != nil {
			t.Errorf("seek to %v was refused, although Describe declares seeks: %s", to.seek.Kind, f.GetMessage())
			continue
		}
		redeliveries := s.Take(n - to.from)
		for i, d := range redeliveries {
			if d.ID < sought.GetNext() {
				t.Errorf("delivery %d arrived after the sought message, but sought.next says that new deliveries start at %d", d.ID, sought.GetNext())
			}
			if d.Key != keys[to.from+i] {
				t.Errorf("after a seek to %v, got %s instead of %s", to.seek.Kind, d.Key, keys[to.from+i])
			}
		}
		if r := s.SettleStatus(ds[0], core.VerdictRelease); r != frame.SettleStale {
			t.Errorf("a verdict for a delivery from before the seek returned %s, not STALE", statusName(r))
		}
		ds = append([]*Delivery(nil), redeliveries...)
		for len(ds) < n { // pad ds so that its indexes match keys
			ds = append([]*Delivery{nil}, ds...)
		}
		if to.from > 0 {
			ds[0] = redeliveries[0]
		}
	}
	s.End()
	p.Close()
}

func caseInvalidSeekRefused(t *Trial) {
	const n = 4
	p := t.StartConnected()
	s := p.Subscribe()
	keys := t.Feed(p, n)
	first := s.Take(1)
	for _, to := range []*transportpb.Seek{
		{Kind: transportpb.PositionKind_POSITION_KIND_EXACT, Value: []byte("no position of this transport")},
		{},
	} {
		if s.seek(to).GetFault() == nil {
			t.Errorf("a seek to the invalid position %v %q succeeded, want a fault", to.Kind, to.Value)
		}
	}
	rest := s.Take(n - 1)
	for i, d := range rest {
		if d.Key != keys[i+1] {
			t.Errorf("after a refused seek, got %s instead of %s", d.Key, keys[i+1])
		}
	}
	s.Finish(first...)
	s.Finish(rest...)
	s.Barrier()
	s.End()
	p.Close()
}

// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// ask builds a request for the queue "ask". The variadic arguments are alternating header names and values.
func ask(payload string, headers ...string) core.Message {
	m := core.Message{Name: "ask", Payload: []byte(payload)}
	for i := 0; i < len(headers); i += 2 {
		m.Headers = append(m.Headers, core.Header{Name: headers[i], Value: []byte(headers[i+1])})
	}
	return m
}

func TestReplies(t *testing.T) {
	in, out := rig.NewQueues(), rig.NewQueues()
	s := rig.NewService(t)
	asked := rig.Attach(s.Host, "in", in).Subscription("ask")
	other := rig.Attach(s.Host, "out", out)
	host.HandleReply(asked, rig.Twice, host.ReplyTo(other.To("answers")))
	s.Serve(t)
	in.Take(ask(`{"n":1}`, "Reply-To", "mine", "Correlation-ID", "c-1", "x-tenant", "t"), []byte("carry"))
	in.Take(ask(`{"n":2}`), []byte("carry"))
	in.Take(ask(`{"n":-1}`, "reply-to", "mine"), nil)
	waittest.Until(t, "all are settled", func() bool { return len(in.Verdicts("ask")) == 3 })
	if diff := cmp.Diff([]string{"ack " + `{"n":1}`, "ack " + `{"n":2}`, "reject " + `{"n":-1}`}, in.Verdicts("ask")); diff != "" {
		t.Errorf("verdicts (-want +got):\n%s", diff)
	}
	want := []core.Message{{
		Name: "mine", Payload: []byte(`{"twice":2}`),
		Headers: core.Headers{{Name: "correlation-id", Value: []byte("c-1")}},
	}}
	if diff := cmp.Diff(want, in.Took("mine")); diff != "" {
		t.Errorf("replies sent to the reply-to header's address (-want +got):\n%s", diff)
	}
	want = []core.Message{{Name: "answers", Payload: []byte(`{"twice":4}`)}}
	if diff := cmp.Diff(want, out.Took("answers")); diff != "" {
		t.Errorf("replies sent to the ReplyTo destination (-want +got):\n%s", diff)
	}
}

// A reply includes the request's carry (its transport data) only if both use the same endpoint.
func TestRepliesCarry(t *testing.T) {
	in, out := rig.NewQueues(), rig.NewQueues()
	var sent, strayed pluginapi.Outgoing
	in.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt { sent = m; return nil }
	out.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt { strayed = m; return nil }
	s := rig.NewService(t)
	asked := rig.Attach(s.Host, "in", in).Subscription("ask")
	host.HandleReply(asked, rig.Twice, host.ReplyTo(rig.Attach(s.Host, "out", out).To("answers")))
	s.Serve(t)
	in.Take(ask(`{"n":1}`, "reply-to", "mine"), []byte("carry"))
	in.Take(ask(`{"n":2}`), []byte("carry"))
	waittest.Until(t, "both are settled", func() bool { return len(in.Verdicts("ask")) == 2 })
	if string(sent.Carry) != "carry" || sent.Purpose != pluginapi.PurposeReply {
		t.Errorf("got carry %q and purpose %v, want the delivery's own and a reply", sent.Carry, sent.Purpose)
	}
	if strayed.Carry != nil || strayed.Purpose != pluginapi.PurposeReply {
		t.Errorf("got carry %q and purpose %v on another endpoint, want none and a reply", strayed.Carry, strayed.Purpose)
	}
}

func TestRequestsWithoutAReplyAddressAreAckedWithOneWarning(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), rig.Twice)
	s.Serve(t)
	for range 3 {
		in.Take(ask(`{"n":1}`), nil)
	}
	waittest.Until(t, "all are acked", func() bool { return len(in.Verdicts("ask")) == 3 })
	if got := s.Log.Lines("level=WARN", "code=L-REPLY", "only a request with a reply-to header is answered"); len(got) != 1 {
		t.Errorf("got %d log lines, want one: %v", len(got), got)
	}
}

// refuseReplies returns a Published hook that refuses the replies to "mine".
func refuseReplies(code core.FaultCode) func(pluginapi.Outgoing) *pluginapi.Receipt {
	return func(m pluginapi.Outgoing) *pluginapi.Receipt {
		if m.Message.Name != "mine" {
			return nil
		}
		return new(pluginapi.Refused(&core.Fault{Code: code, Message: "refused", Transient: code == core.FaultDenied}))
	}
}

func TestARefusedReplyIsRetriedOnlyIfTheServiceChoseItsAddress(t *testing.T) {
	const requests = 12
	breaker := host.CircuitBreaker(host.Circuit{Share: 0.5, Of: 4, Pause: time.Minute})
	invalidName := func(to pluginapi.Target) *pluginapi.TargetReport {
		if to.Name != "mine" {
			return nil
		}
		return &pluginapi.TargetReport{Findings: []pluginapi.Finding{{Message: "bad name", Fix: "change it"}}}
	}
	for name, c := range map[string]struct {
		code       core.FaultCode
		targets    func(pluginapi.Target) *pluginapi.TargetReport
		rule       host.Rule
		runs, dead int // for each request
	}{
		"missing":           {code: core.FaultNotFound, rule: breaker, runs: 1},
		"forbidden":         {code: core.FaultDenied, rule: breaker, runs: 1, dead: 1},
		"invalid":           {code: core.FaultInvalid, rule: breaker, runs: 1, dead: 1},
		"invalid name":      {targets: invalidName, rule: breaker, runs: 1, dead: 1},
		"missing ReplyTo":   {code: core.FaultNotFound, rule: host.ReplyTo(rig.Dest("in", "mine")), runs: 2, dead: 1},
		"forbidden ReplyTo": {code: core.FaultDenied, rule: host.ReplyTo(rig.Dest("in", "mine")), runs: 2, dead: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in, s := rig.NewQueues(), rig.NewService(t)
				in.Published, in.Targets = refuseReplies(c.code), c.targets
				var runs atomic.Int64
				host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), func(context.Context, *rig.RawMessage) ([]byte, error) {
					runs.Add(1)
					return nil, nil
				}, c.rule, host.MaxAttempts(2), host.DeadLetterTo(rig.Dest("in", "dead")))
				s.Serve(t)
				for i := range requests {
					if c.runs == 1 {
						in.Take(ask(strconv.Itoa(i), "reply-to", "mine"), nil)
					} else {
						in.Take(ask(strconv.Itoa(i)), nil)
					}
				}
				time.Sleep(2 * time.Second)
				synctest.Wait()
				got := []int{int(runs.Load()), len(in.Took("dead")), len(in.Verdicts("ask")), len(s.Log.Lines("L-REPLY", "reply=mine"))}
				want := []int{c.runs * requests, c.dead * requests, requests, c.runs * requests}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("runs, dead letters, verdicts and log lines (-want +got):\n%s", diff)
				}
				if lines := s.Log.Lines("circuit breaker has opened"); len(lines) > 0 {
					t.Errorf("got %q, want a closed breaker", lines)
				}
			})
		})
	}
}

func TestTheOutboxDropsAMissingReplyAndParksAForbiddenOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, db := rig.NewQueues(), memjournal.New()
		var code atomic.Uint32
		in.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt { return refuseReplies(core.FaultCode(code.Load()))(m) }
		s := rig.NewService(t, host.WithJournal(db.Open("a", nil)))
		host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), rig.Twice,
			host.Inbox(), host.MaxAttempts(2), host.DeadLetterTo(rig.Dest("in", "dead")), host.ReplyTo(rig.Dest("in", "answers")))
		s.Serve(t)
		expect := func(when string, wantParked, wantDropped int) {
			t.Helper()
			time.Sleep(2 * time.Minute) // a parked message is tried every few seconds
			synctest.Wait()
			waiting, parked := rig.Outbox{T: t, DB: db}.State()
			dropped := s.Log.Lines("L-REPLY", "reply dropped")
			if waiting != 0 || len(parked) != wantParked || len(dropped) != wantDropped {
				t.Fatalf("%s: got %d waiting, %d parked and %d dropped, want 0, %d and %d", when, waiting, len(parked), len(dropped), wantParked, wantDropped)
			}
		}
		code.Store(uint32(core.FaultNotFound))
		in.Take(ask(`{"n":1}`, "reply-to", "mine", core.IDHeader, "1"), nil)
		expect("missing", 0, 1)
		code.Store(uint32(core.FaultDenied))
		in.Take(ask(`{"n":2}`, "reply-to", "mine", core.IDHeader, "2"), nil)
		expect("forbidden", 1, 1)
		code.Store(uint32(core.FaultNotFound))
		expect("parked, then missing", 0, 2)
	})
}

// If a reply cannot be encoded or published, the request is retried.
func TestRepliesThatFail(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(q *rig.Queues)
		handle  func(context.Context, *host.Message[rig.Question]) (any, error)
		wantLog string
	}{
		"publish fails": {
			prepare: func(q *rig.Queues) { q.Published = rig.RefuseFor("mine") },
			handle:  func(context.Context, *host.Message[rig.Question]) (any, error) { return 1, nil },
			wantLog: "no peer",
		},
		"encoding fails": {
			handle:  func(context.Context, *host.Message[rig.Question]) (any, error) { return func() {}, nil },
			wantLog: "encode",
		},
		"encoding panics": {
			handle:  func(context.Context, *host.Message[rig.Question]) (any, error) { return explosive{}, nil },
			wantLog: "boom",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := rig.NewQueues()
				if c.prepare != nil {
					c.prepare(in)
				}
				s := rig.NewService(t)
				host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), c.handle,
					host.MaxAttempts(2), host.DeadLetterTo(rig.Dest("in", "dead")))
				s.Serve(t)
				in.Take(ask(`{"n":1}`, "reply-to", "mine"), nil)
				waittest.Until(t, "it is a dead letter", func() bool { return len(in.Took("dead")) == 1 })
				lines := s.Log.Lines("level=WARN", "code=L-REPLY", c.wantLog, "subscription=ask", "reply=mine")
				if len(lines) != 2 {
					t.Errorf("got %d lines L-REPLY with %q, want 2", len(lines), c.wantLog)
				}
				if got := len(in.Took("ask")); got != 1 {
					t.Errorf("the request's queue got %d messages, want no copy: the retry is local", got)
				}
			})
		})
	}
}

// explosive panics when it is encoded.
type explosive struct{}

func (explosive) MarshalJSON() ([]byte, error) { panic("boom") }

func TestReplyAndForwardAreBothPublished(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), rig.Twice, host.Forward(rig.Dest("", "archive")))
	s.Serve(t)
	in.Take(ask(`{"n":1}`, "reply-to", "mine"), nil)
	waittest.Until(t, "it is acked", func() bool { return len(in.Verdicts("ask")) == 1 })
	if len(in.Took("archive")) != 1 || len(in.Took("mine")) != 1 {
		t.Errorf("got %v and %v, want one of each", in.Took("archive"), in.Took("mine"))
	}
}

func TestReplyOnSendsRepliesOverAnotherEndpoint(t *testing.T) {
	rpc, again := rig.NewQueues(), rig.NewQueues()
	s := rig.NewService(t)
	host.HandleReply(rig.Attach(s.Host, "again", again).Subscription("ask"), rig.Twice, host.ReplyOn(rig.Attach(s.Host, "rpc", rpc)))
	s.Serve(t)
	again.Take(ask(`{"n":1}`, "reply-to", "mine", "correlation-id", "c-1"), nil)
	waittest.Until(t, "it is acked", func() bool { return len(again.Verdicts("ask")) == 1 })
	if len(rpc.Took("mine")) != 1 || len(again.Took("mine")) != 0 {
		t.Errorf("got %v on the ReplyOn endpoint and %v on the subscription's, want one and none", rpc.Took("mine"), again.Took("mine"))
	}
}

func TestInvalidReplyOnFailsStartup(t *testing.T) {
	s := rig.NewService(t)
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.HandleReply(in.Subscription("nil"), rig.Twice, host.ReplyOn(nil))
	host.HandleReply(in.Subscription("strange"), rig.Twice, host.ReplyOn(rig.Attach(rig.NewService(t).Host, "far", rig.NewQueues())))
	host.Handle(in.Subscription("ask"), rig.Acks, host.ReplyOn(in))
	e := rig.StartError(t, s)
	if len(e.Findings) != 3 {
		t.Errorf("got %v, want three findings", e)
	}
	for _, f := range e.Findings {
		if f.Option != "ReplyOn" || f.Fix == "" {
			t.Errorf("finding %+v", f)
		}
	}
}

func TestReplyToOnAHandlerWithoutRepliesFailsStartup(t *testing.T) {
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("ask"), rig.Acks, host.ReplyTo(rig.Dest("", "answers")))
	e := rig.StartError(t, s)
	if len(e.Findings) != 1 || !strings.Contains(e.Findings[0].Message, "does not reply") || len(e.Findings[0].Places) != 2 {
		t.Errorf("got %v, want one finding with both places", e)
	}
}

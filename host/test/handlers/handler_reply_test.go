// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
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
	s := rig.NewService()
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
	s := rig.NewService()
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

func TestRepliesWithoutDestination(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService()
	host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), rig.Twice)
	s.Serve(t)
	in.Take(ask(`{"n":1}`), nil)
	waittest.Until(t, "it is acked", func() bool { return len(in.Verdicts("ask")) == 1 })
	if got := s.Log.Lines("level=DEBUG", "reply discarded"); len(got) != 1 {
		t.Errorf("got %d log lines, want one: %v", len(got), got)
	}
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
		"invalid destination": {
			prepare: func(q *rig.Queues) {
				q.Targets = func(t pluginapi.Target) *pluginapi.TargetReport {
					if t.Name != "mine" || t.Purpose != pluginapi.PurposeReply {
						return nil
					}
					return &pluginapi.TargetReport{Findings: []pluginapi.Finding{{Message: "no such queue", Fix: "make it"}}}
				}
			},
			handle:  func(context.Context, *host.Message[rig.Question]) (any, error) { return 1, nil },
			wantLog: "no such queue",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := rig.NewQueues()
			if c.prepare != nil {
				c.prepare(in)
			}
			s := rig.NewService()
			host.HandleReply(rig.Attach(s.Host, "in", in).Subscription("ask"), c.handle,
				host.MaxAttempts(2), host.DeadLetterTo(rig.Dest("in", "dead")))
			s.Serve(t)
			in.Take(ask(`{"n":1}`, "reply-to", "mine"), nil)
			waittest.Until(t, "it is a dead letter", func() bool { return len(in.Took("dead")) == 1 })
			lines := s.Log.Lines("level=WARN", "code=L-REPLY", c.wantLog, "subscription=ask", "reply=mine")
			if len(lines) != 2 {
				t.Errorf("got %d lines L-REPLY with %q, want 2", len(lines), c.wantLog)
			}
			if got := len(in.Took("ask")); got != 2 {
				t.Errorf("the request's queue got %d messages, want the request and one copy", got)
			}
		})
	}
}

// explosive panics when it is encoded.
type explosive struct{}

func (explosive) MarshalJSON() ([]byte, error) { panic("boom") }

func TestReplyAndForwardAreBothPublished(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService()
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
	s := rig.NewService()
	host.HandleReply(rig.Attach(s.Host, "again", again).Subscription("ask"), rig.Twice, host.ReplyOn(rig.Attach(s.Host, "rpc", rpc)))
	s.Serve(t)
	again.Take(ask(`{"n":1}`, "reply-to", "mine", "correlation-id", "c-1"), nil)
	waittest.Until(t, "it is acked", func() bool { return len(again.Verdicts("ask")) == 1 })
	if len(rpc.Took("mine")) != 1 || len(again.Took("mine")) != 0 {
		t.Errorf("got %v on the ReplyOn endpoint and %v on the subscription's, want one and none", rpc.Took("mine"), again.Took("mine"))
	}
}

func TestInvalidReplyOnFailsStartup(t *testing.T) {
	s := rig.NewService()
	in := rig.Attach(s.Host, "in", rig.NewQueues())
	host.HandleReply(in.Subscription("nil"), rig.Twice, host.ReplyOn(nil))
	host.HandleReply(in.Subscription("strange"), rig.Twice, host.ReplyOn(rig.Attach(rig.NewService().Host, "far", rig.NewQueues())))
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
	s := rig.NewService()
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("ask"), rig.Acks, host.ReplyTo(rig.Dest("", "answers")))
	e := rig.StartError(t, s)
	if len(e.Findings) != 1 || !strings.Contains(e.Findings[0].Message, "does not reply") || len(e.Findings[0].Places) != 2 {
		t.Errorf("got %v, want one finding with both places", e)
	}
}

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

// ask is a request.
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
		t.Errorf("replies to where the request says (-want +got):\n%s", diff)
	}
	want = []core.Message{{Name: "answers", Payload: []byte(`{"twice":4}`)}}
	if diff := cmp.Diff(want, out.Took("answers")); diff != "" {
		t.Errorf("replies to where the rule says (-want +got):\n%s", diff)
	}
}

// The transport's own carry goes back with a reply, and to no other endpoint.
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
		t.Errorf("%d lines tell of it, want one: %v", len(got), got)
	}
}

// A reply that cannot be written, carried or confirmed is a retry.
func TestRepliesThatFail(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(q *rig.Queues)
		handle  func(context.Context, *host.Message[rig.Question]) (any, error)
		say     string
	}{
		"publish fails": {
			prepare: func(q *rig.Queues) { q.Published = rig.RefuseFor("mine") },
			handle:  func(context.Context, *host.Message[rig.Question]) (any, error) { return 1, nil },
			say:     "no peer",
		},
		"it cannot be written": {
			handle: func(context.Context, *host.Message[rig.Question]) (any, error) { return func() {}, nil },
			say:    "encode",
		},
		"writing it panics": {
			handle: func(context.Context, *host.Message[rig.Question]) (any, error) { return explosive{}, nil },
			say:    "boom",
		},
		"nothing can carry it": {
			prepare: func(q *rig.Queues) {
				q.Targets = func(t pluginapi.Target) *pluginapi.TargetReport {
					if t.Name != "mine" || t.Purpose != pluginapi.PurposeReply {
						return nil
					}
					return &pluginapi.TargetReport{Findings: []pluginapi.Finding{{Message: "no such queue", Fix: "make it"}}}
				}
			},
			handle: func(context.Context, *host.Message[rig.Question]) (any, error) { return 1, nil },
			say:    "no such queue",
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
			lines := s.Log.Lines("level=WARN", "code=L-REPLY", c.say, "subscription=ask", "reply=mine")
			if len(lines) != 2 {
				t.Errorf("got %d lines L-REPLY with %q, want 2", len(lines), c.say)
			}
			if got := len(in.Took("ask")); got != 2 {
				t.Errorf("it was sent to its own queue %d times, want the request and one copy", got)
			}
		})
	}
}

// explosive panics when it is written.
type explosive struct{}

func (explosive) MarshalJSON() ([]byte, error) { panic("boom") }

// A reply and Forward leave together: all or nothing as far as can be told
// before, and the delivery is acked after both.
func TestRepliesBesideForward(t *testing.T) {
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

// Replies to requests that came over another endpoint at first go there.
func TestReplyOn(t *testing.T) {
	rpc, again := rig.NewQueues(), rig.NewQueues()
	s := rig.NewService()
	host.HandleReply(rig.Attach(s.Host, "again", again).Subscription("ask"), rig.Twice, host.ReplyOn(rig.Attach(s.Host, "rpc", rpc)))
	s.Serve(t)
	again.Take(ask(`{"n":1}`, "reply-to", "mine", "correlation-id", "c-1"), nil)
	waittest.Until(t, "it is acked", func() bool { return len(again.Verdicts("ask")) == 1 })
	if len(rpc.Took("mine")) != 1 || len(again.Took("mine")) != 0 {
		t.Errorf("got %v over the requests' endpoint and %v over its own", rpc.Took("mine"), again.Took("mine"))
	}
}

func TestReplyOnNothing(t *testing.T) {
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

func TestReplyToWithoutReplies(t *testing.T) {
	s := rig.NewService()
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("ask"), rig.Acks, host.ReplyTo(rig.Dest("", "answers")))
	e := rig.StartError(t, s)
	if len(e.Findings) != 1 || !strings.Contains(e.Findings[0].Message, "does not reply") || len(e.Findings[0].Places) != 2 {
		t.Errorf("got %v, want one finding with both places", e)
	}
}

// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func ack(context.Context, *host.Message[int]) error { return nil }

// The handler is never called for an undecodable message.
func TestUndecodableMessagesFollowTheirRule(t *testing.T) {
	q := host.DeadLetterTo(rig.Dest("in", "q"))
	for name, r := range map[string]scenario{
		"dropped by default": {row: "S-GEN-48", handle: numbers(ack), rules: []host.Rule{host.MaxAttempts(1), q}, payloads: []string{"1x"}},
		"retried": {
			row: "S-GEN-49", handle: numbers(ack), rules: []host.Rule{host.MaxAttempts(3), q, host.OnUndecodable(host.AsRetry)}, payloads: []string{"1x"},
		},
		"retried after a delay": {
			row: "S-GEN-50", handle: numbers(ack), rules: []host.Rule{host.OnUndecodable(host.AsRetryAfter(40 * time.Second))}, payloads: []string{"1x"},
			delay: 40 * time.Second,
		},
		"fail fast": {row: "S-GEN-51", handle: numbers(ack), rules: []host.Rule{host.OnUndecodable(host.FailFast)}, payloads: []string{"1x"}},
	} {
		t.Run(name, r.run)
	}
}

// If the reply cannot be published, the message is retried and the handler runs again.
func TestFailedReplyIsRetried(t *testing.T) {
	r := scenario{
		row: "S-GEN-52",
		handle: func(s *host.Subscription, ran func(string), rules ...host.Rule) {
			host.HandleReply(s, func(_ context.Context, m *host.Message[int]) (int, error) {
				ran(string(m.Payload()))
				if m.Attempt() > 1 {
					return 0, host.Drop(nil)
				}
				return m.Value, nil
			}, rules...)
		},
		rules: []host.Rule{host.MaxAttempts(2)}, payloads: []string{"1"}, ran: []string{"1", "1"},
		headers: core.Headers{{Name: "reply-to", Value: []byte("nowhere")}}, refuse: "nowhere",
	}
	r.run(t)
}

// Leave sends no verdict under any policy. It frees the message's credit, so a window of one still
// admits the next message.
func TestLeaveSendsNoVerdict(t *testing.T) {
	leave := func(context.Context, *host.Message[int]) error { return host.Leave() }
	for name, rules := range map[string][]host.Rule{
		"nothing declared": nil,
		"a policy":         {host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "q")), host.Backoff(host.Constant(time.Second))},
	} {
		t.Run(name, func(t *testing.T) {
			r := scenario{row: "S-GEN-69", handle: numbers(leave), rules: rules, window: 1, payloads: []string{"1", "2"}, ran: []string{"1", "2"}}
			r.run(t)
		})
	}
}

// A receive error that belongs to no message is logged, and the subscription keeps reading.
func TestReceiveErrorsAreLogged(t *testing.T) {
	q := rig.NewQueues()
	q.Queue("orders").Strange = []pluginapi.Report{{Fault: &core.Fault{Code: core.FaultUnavailable, Message: "hiccup"}, Position: "line 3"}}
	q.Put("orders", "one")
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks)
	s.Serve(t)
	waittest.Until(t, "the next message is acked", func() bool { return len(q.Verdicts("orders")) == 1 })
	if got := s.Log.Lines("level=ERROR", "code=L-STREAM", "hiccup", "line 3", "subscription=orders"); len(got) != 1 {
		t.Errorf("got %d log lines, want one", len(got))
	}
}

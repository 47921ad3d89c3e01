// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// A request that fails twice is retried through the responder's queue, and the requester gets one
// reply. A request that always fails gets no reply, and is dead-lettered with its reply-to and
// correlation-id headers.
func TestRequestsAreRetried(t *testing.T) {
	t.Parallel()
	far := libzmq.Start(t)
	graves := far.Open("PULL", libzmq.Options{Bind: []string{"tcp://127.0.0.1:*"}})
	s := newService(t)
	rpc, again := s.zmq("rpc", bound(settings.PatternRPC, anyPort)), s.zmq("again", bound(settings.PatternQueue, anyPort))
	dead := s.zmq("dead", dialing(settings.PatternQueue, graves.Address()))
	runs := &tally{}
	answer := func(_ context.Context, m *host.Message[[]byte]) ([]byte, error) {
		runs.add(m)
		if string(m.Value) == "bad" || m.Attempt() < 3 {
			return nil, host.Retry(errors.New("not yet"))
		}
		return fmt.Appendf(nil, "%s at %d", m.Value, m.Attempt()), nil
	}
	rules := []host.Rule{host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(dead.To("graves")), host.RetryTo(again.To("again"))}
	host.HandleReply(rpc.Subscription("ask"), answer, rules...)
	host.HandleReply(again.Subscription("again"), answer, append(rules, host.ReplyOn(rpc))...)
	s.serve()
	dealer := far.Open("DEALER", libzmq.Options{Connect: []string{s.listenAddress(rpc)}})
	dealer.Send("ask", "correlation-id: c1\nreply-to: elsewhere", "good")
	dealer.Send("ask", "correlation-id: c2", "bad")
	got := frames(graves.Receive(1))[0]
	if diff := cmp.Diff([][]string{{"reply", "correlation-id: c1", "good at 3"}}, frames(dealer.Receive(1))); diff != "" {
		t.Errorf("reply (-want +got):\n%s", diff)
	}
	if got[0] != "graves" || got[2] != "bad" {
		t.Errorf("dead letter %q", got)
	}
	for _, want := range []string{"correlation-id: c2", "reply-to: zmq-reply:", "x-ruststream-retry-count: 3", "x-longshore-reason: not yet"} {
		if !strings.Contains(got[1], want) {
			t.Errorf("the dead letter lacks %s:\n%s", want, got[1])
		}
	}
	if rest := frames(dealer.Drain()); len(rest) > 0 {
		t.Errorf("further replies: %q", rest)
	}
	for _, m := range []string{"good", "bad"} {
		if diff := cmp.Diff([]uint64{1, 2, 3}, runs.attempts(m)); diff != "" {
			t.Errorf("%s: attempts (-want +got):\n%s", m, diff)
		}
	}
	s.shutdown()
}

// frames converts the frames of libzmq messages to strings.
func frames(messages [][][]byte) [][]string {
	var out [][]string
	for _, m := range messages {
		var one []string
		for _, f := range m {
			one = append(one, string(f))
		}
		out = append(out, one)
	}
	return out
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Without ReplyOn, replies to retried requests would go to the retry queue's endpoint instead of the requester.
func TestRetriedRequestsWithoutReplyOnAreWarnedAbout(t *testing.T) {
	t.Parallel()
	for _, withReplyOn := range []bool{false, true} {
		s := newService(t)
		rpc, again := s.zmq("rpc", bound(settings.PatternRPC, anyPort)), s.zmq("again", bound(settings.PatternQueue, anyPort))
		answer := func(context.Context, *host.Message[[]byte]) ([]byte, error) { return nil, nil }
		host.HandleReply(rpc.Subscription("ask"), answer, host.MaxAttempts(3), host.RetryTo(again.To("again")))
		rules := []host.Rule{host.MaxAttempts(3)}
		if withReplyOn {
			rules = append(rules, host.ReplyOn(rpc))
		}
		host.HandleReply(again.Subscription("again"), answer, rules...)
		s.serve()
		s.shutdown()
		lines := s.log.filter("L-CHECK", func(l line) bool { return l.text("code") == "L-CHECK" && l.text("option") == "ReplyOn" })
		if withReplyOn == (len(lines) > 0) || !withReplyOn && !strings.Contains(fmt.Sprint(lines), "ask of endpoint rpc") {
			t.Errorf("with ReplyOn=%v: got the warnings %v", withReplyOn, lines)
		}
	}
}

// Concurrent requests go to two responders, one of whose plugins is killed and restarts. Each request
// gets the right reply, or an error that reports whether it may have been sent.
func TestRequestsWhileAResponderIsKilled(t *testing.T) {
	t.Parallel()
	responder := func() (*service, *host.Endpoint) {
		s := newService(t)
		rpc := s.zmq("rpc", bound(settings.PatternRPC, anyPort))
		host.HandleReply(rpc.Subscription("ask"), func(_ context.Context, m *host.Message[[]byte]) ([]byte, error) {
			return append([]byte("re "), m.Value...), nil
		})
		s.serve()
		return s, rpc
	}
	one, first := responder()
	two, second := responder()
	s := newService(t)
	set := dialing(settings.PatternRPC, one.listenAddress(first), two.listenAddress(second))
	set.PeerWait = core.Duration(5 * time.Second)
	out := s.zmq("out", set)
	s.serve()
	const workers, each = 8, 200
	var all sync.WaitGroup
	var mu sync.Mutex
	failed := map[string]int{}
	returned := make(chan struct{}, workers*each)
	for w := range workers {
		all.Go(func() {
			for i := range each {
				text := fmt.Sprintf("%d-%d", w, i)
				got, err := host.Request[[]byte, []byte](t.Context(), s.Host, out.To("ask"), []byte(text), host.WithTimeout(waittest.Timeout))
				returned <- struct{}{}
				switch e := new(host.RequestError); {
				case err == nil && string(got) != "re "+text:
					t.Errorf("request %s got the wrong reply %q", text, got)
				case err != nil && !errors.As(err, &e):
					t.Errorf("%s: %v", text, err)
				case err != nil:
					mu.Lock()
					failed[fmt.Sprintf("%v, maybe sent %v", errors.Is(err, context.DeadlineExceeded), e.MaybeSent)]++
					mu.Unlock()
				}
			}
		})
	}
	waittest.Until(t, "a quarter of the requests have returned", func() bool { return len(returned) > workers*each/4 })
	one.killPlugin("rpc")
	all.Wait()
	t.Logf("failed requests, by whether they timed out: %v", failed)
	if n := failed["true, maybe sent true"] + failed["true, maybe sent false"]; n > 0 {
		t.Errorf("%d requests timed out waiting for the killed responder: %v", n, failed)
	}
	if n := failed["false, maybe sent true"]; n > workers {
		t.Errorf("%d requests failed at the kill, want at most the %d in flight", n, workers)
	}
	s.shutdown()
	one.shutdown()
	two.shutdown()
}

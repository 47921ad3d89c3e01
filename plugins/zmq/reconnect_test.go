// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// restartPeer closes a peer, waits for the service to notice, and opens a new peer at the same address.
// It returns when the service has reconnected.
func (s *service) restartPeer(e testPeer, kind, prefix string) testPeer {
	s.t.Helper()
	lost, back := len(s.Log.Lines("no connection")), len(s.Log.Lines("connection is up"))
	at := e.address()
	e.close()
	s.Eventually("the disconnect is logged", func() bool { return len(s.Log.Lines("no connection")) > lost })
	// A child process that another test is starting holds a copy of the closed listener until it calls exec.
	s.Eventually("the port is free", func() bool {
		conn, err := net.Dial("tcp", strings.TrimPrefix(at, "tcp://"))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	e = s.p.open(s.t, kind, peerOptions{bind: at, prefix: prefix})
	s.Eventually("the service reconnects", func() bool { return len(s.Log.Lines("connection is up")) > back })
	return e
}

// expectTwoReconnects checks that the log has exactly two disconnects and two reconnects.
func (s *service) expectTwoReconnects() {
	s.t.Helper()
	if lost, back := len(s.Log.Lines("level=WARN", "no connection")), len(s.Log.Lines("level=INFO", "connection is up")); lost != 2 || back != 2 {
		s.t.Errorf("logged %d disconnects and %d reconnects, want 2 of each\n%s", lost, back, s.Log)
	}
}

func testSubscriptionReconnects(t *testing.T, p peerFactory) {
	each(t, []source{queueDialing, fanOutDialing, rpcDialing}, func(t *testing.T, from source) {
		s := newService(t, p, from)
		s.handleWith(nil)
		s.begin()
		for i := range 3 {
			if i > 0 {
				s.sender = s.restartPeer(s.sender, from.peerKind, "")
			}
			s.put(fmt.Sprint(i))
			servicetest.Expect(t, "runs", s.AwaitRuns(1), s.run(1, fmt.Sprint(i)))
		}
		s.Stop()
		s.expectTwoReconnects()
	})
}

func testPublisherReconnects(t *testing.T, p peerFactory) {
	for _, tt := range []struct{ pattern, far string }{{settings.PatternQueue, "PULL"}, {settings.PatternFanOut, "SUB"}} {
		t.Run(tt.pattern, func(t *testing.T) {
			t.Parallel()
			s := &service{Service: servicetest.New(t, host.StayUp()), t: t, p: p}
			s.receiver = p.open(t, tt.far, peerOptions{bind: heldPort(t), prefix: "news"})
			news := host.To[[]byte](s.Host, s.attach("out", dials(tt.pattern, s.receiver.address())).To("news"))
			s.Start()
			for i := range 3 {
				if i > 0 {
					s.receiver = s.restartPeer(s.receiver, tt.far, "news")
				}
				payload := fmt.Sprint(i)
				s.Eventually("the message is routed", func() bool {
					r, err := news.Publish(t.Context(), []byte(payload))
					if err != nil {
						t.Fatal(err)
					}
					return !r.Unrouted
				})
				servicetest.Expect(t, "sent", s.receiver.got(1), "news "+payload)
			}
			s.Stop()
			s.expectTwoReconnects()
		})
	}
}

func testRequesterReconnects(t *testing.T, p peerFactory) {
	s := &service{Service: servicetest.New(t, host.StayUp()), t: t, p: p}
	s.receiver = p.open(t, "ROUTER", peerOptions{bind: heldPort(t)})
	ask := s.attach("out", dials(settings.PatternRPC, s.receiver.address())).To("ask")
	s.Start()
	for i := range 3 {
		if i > 0 {
			s.receiver = s.restartPeer(s.receiver, "ROUTER", "")
		}
		answers := make(chan string, 1)
		go func() {
			reply, err := host.Request[[]byte, []byte](context.Background(), s.Host, ask, fmt.Append(nil, i), host.WithTimeout(servicetest.Timeout/3))
			if err != nil {
				reply = []byte(err.Error())
			}
			answers <- string(reply)
		}()
		got := s.receiver.got(1)[0]
		_, id, _ := strings.Cut(got, "correlation-id=")
		id, _, _ = strings.Cut(id, " ")
		if !strings.HasPrefix(got, fmt.Sprintf("ask %d ", i)) || id == "" {
			t.Errorf("the request is %q", got)
		}
		s.receiver.put("reply", fmt.Sprint("to ", i), "correlation-id", id)
		servicetest.Expect(t, "the reply", []string{<-answers}, fmt.Sprint("to ", i))
	}
	s.Stop()
	s.expectTwoReconnects()
}

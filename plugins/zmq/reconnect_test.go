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

// again closes a far end and opens another one at its address, once the service
// has seen that; it returns when the service is connected to that.
func (s *service) again(e testPeer, kind, prefix string) testPeer {
	s.t.Helper()
	lost, back := len(s.Log.Lines("no connection")), len(s.Log.Lines("connection is up"))
	at := e.address()
	e.close()
	s.Eventually("the loss is seen", func() bool { return len(s.Log.Lines("no connection")) > lost })
	// A process that another test is starting shares the closed listener until its exec.
	s.Eventually("the port is free", func() bool {
		conn, err := net.Dial("tcp", strings.TrimPrefix(at, "tcp://"))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	e = s.p.open(s.t, kind, peerOptions{bind: at, prefix: prefix})
	s.Eventually("it is connected again", func() bool { return len(s.Log.Lines("connection is up")) > back })
	return e
}

// lostTwice checks that each of two losses is told once.
func (s *service) lostTwice() {
	s.t.Helper()
	if lost, back := len(s.Log.Lines("level=WARN", "no connection")), len(s.Log.Lines("level=INFO", "connection is up")); lost != 2 || back != 2 {
		s.t.Errorf("%d losses and %d returns are told, want 2\n%s", lost, back, s.Log)
	}
}

func testSubscriptionReconnects(t *testing.T, p peerFactory) {
	each(t, []source{queueDialing, fanOutDialing, rpcDialing}, func(t *testing.T, from source) {
		s := newService(t, p, from)
		other := s.attach("other", binds(settings.PatternQueue, anyPort)) // nobody reads it
		s.says(host.Leave(), host.RetryTo(other.To("t")))
		s.begin()
		for i := range 3 {
			if i > 0 {
				s.far = s.again(s.far, from.far, "")
			}
			s.put(fmt.Sprint(i))
			servicetest.Expect(t, "runs", s.AwaitRuns(1), s.run(1, fmt.Sprint(i)))
		}
		s.Stop()
		s.lostTwice()
	})
}

func testPublisherReconnects(t *testing.T, p peerFactory) {
	for _, tt := range []struct{ pattern, far string }{{settings.PatternQueue, "PULL"}, {settings.PatternFanOut, "SUB"}} {
		t.Run(tt.pattern, func(t *testing.T) {
			t.Parallel()
			s := &service{Service: servicetest.New(t, host.StayUp()), t: t, p: p}
			s.q = p.open(t, tt.far, peerOptions{bind: heldPort(t), prefix: "news"})
			news := host.To[[]byte](s.Host, s.attach("out", dials(tt.pattern, s.q.address())).To("news"))
			s.Start()
			for i := range 3 {
				if i > 0 {
					s.q = s.again(s.q, tt.far, "news")
				}
				payload := fmt.Sprint(i)
				s.Eventually("somebody wants it", func() bool {
					r, err := news.Publish(t.Context(), []byte(payload))
					if err != nil {
						t.Fatal(err)
					}
					return !r.Unrouted
				})
				servicetest.Expect(t, "sent", s.q.got(1), "news "+payload)
			}
			s.Stop()
			s.lostTwice()
		})
	}
}

func testRequesterReconnects(t *testing.T, p peerFactory) {
	s := &service{Service: servicetest.New(t, host.StayUp()), t: t, p: p}
	s.q = p.open(t, "ROUTER", peerOptions{bind: heldPort(t)})
	ask := s.attach("out", dials(settings.PatternRPC, s.q.address())).To("ask")
	s.Start()
	for i := range 3 {
		if i > 0 {
			s.q = s.again(s.q, "ROUTER", "")
		}
		answers := make(chan string, 1)
		go func() {
			reply, err := host.Request[[]byte, []byte](context.Background(), s.Host, ask, fmt.Append(nil, i), host.WithTimeout(servicetest.Timeout/3))
			if err != nil {
				reply = []byte(err.Error())
			}
			answers <- string(reply)
		}()
		got := s.q.got(1)[0]
		_, id, _ := strings.Cut(got, "correlation-id=")
		id, _, _ = strings.Cut(id, " ")
		if !strings.HasPrefix(got, fmt.Sprintf("ask %d ", i)) || id == "" {
			t.Errorf("the request is %q", got)
		}
		s.q.put("reply", fmt.Sprint("to ", i), "correlation-id", id)
		servicetest.Expect(t, "the reply", []string{<-answers}, fmt.Sprint("to ", i))
	}
	s.Stop()
	s.lostTwice()
}

// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// unconnected returns a service without peers, for tests in which the startup check fails.
func unconnected(t *testing.T, h *servicetest.Service, from source, peer string) *service {
	t.Helper()
	s := &service{Service: h, t: t, from: from}
	set := binds(from.pattern, anyPort)
	if !from.binds {
		set = dials(from.pattern, peer)
	}
	s.in = s.attach("in", set)
	s.other = s.attach("other", dials(settings.PatternQueue, peer))
	s.sub = s.in.Subscription(from.reads)
	return s
}

func TestDeadLetterThatWouldComeBackIsRefused(t *testing.T) {
	for name, from := range map[string]source{"jobs": queueBound, "events.dead": fanOutBound} {
		s := unconnected(t, servicetest.New(t), from, heldPort(t))
		s.handleWith(nil, host.MaxAttempts(3), host.DeadLetterTo(s.in.To(name)))
		s.ExpectRefused(from.reads, "DeadLetterTo", name)
	}
}

// Without a journal, a lossy subscription that dials must name a destination for its copies.
func TestStartupReportsAllFindingsBeforeDialing(t *testing.T) {
	peer := heldPort(t)
	s := unconnected(t, servicetest.NewLossy(t), queueDialing, peer)
	s.handleWith(nil)
	bound := s.attach("bound", binds(settings.PatternQueue, anyPort))
	s.Handle(bound.Subscription("more"), servicetest.Always(nil), host.DeadLetterTo(bound.To("q")))
	s.Launch()
	e, ok := errors.AsType[*host.StartError](s.Wait())
	if !ok || len(e.Findings) != 2 {
		t.Fatalf("ended with %v", e)
	}
	if n := len(s.Log.Lines(strings.TrimPrefix(peer, "tcp://"))); n != 0 {
		t.Errorf("%d log lines mention the peer, want none\n%s", n, s.Log)
	}
}

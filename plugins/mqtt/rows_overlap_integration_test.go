// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// A server that sends one packet for each filter gets an ack for each.
func TestS_MQT_26(t *testing.T) {
	t.Parallel()
	s := newService(t, rowOptions{})
	s.Handle(s.reads("a/b", 1), servicetest.Always(nil))
	s.Handle(s.filters("a/#", ""), servicetest.Always(nil), host.RetryTo(s.in.To("r")))
	s.Start()
	s.put("a/b", "x", 1)
	servicetest.Expect(t, "runs", s.Ran(2), "a/b 1 x", "a/b 1 x")
	s.stop()
	s.inOrder("in PUBLISH a/b q1 #1", "out PUBACK #1")
	s.inOrder("in PUBLISH a/b q1 #2", "out PUBACK #2")
	s.codes(nil)
}

// What a topic's subscription copies to it, the filter reads as well, with the
// same count.
func TestS_MQT_39(t *testing.T) {
	t.Parallel()
	s := newService(t, rowOptions{})
	var filter []string
	s.Handle(s.reads("a/b", 1), untilAttempt(2, host.Retry(nil)), host.MaxAttempts(3))
	s.Handle(s.filters("a/#", ""), func(m *host.Message[[]byte]) error {
		filter = append(filter, servicetest.Text(m.Name(), m.Payload(), m.Headers()))
		return nil
	}, host.RetryTo(s.in.To("r")))
	s.Start()
	s.put("a/b", "x", 1)
	servicetest.Expect(t, "runs", slices.Sorted(slices.Values(s.Ran(4))), "a/b 1 x", "a/b 1 x", "a/b 2 x", "a/b 2 x")
	s.stop()
	servicetest.Expect(t, "what the filter reads", filter, "a/b x", copied("a/b", "x", 1))
	if n := s.passed("out PUBLISH"); n != 1 {
		t.Errorf("%d copies", n)
	}
	if n := s.passed("out PUBACK"); n != 4 {
		t.Errorf("%d acks", n)
	}
	s.codes(nil)
}

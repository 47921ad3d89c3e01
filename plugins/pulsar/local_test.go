// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"errors"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// The broker does not count the deliveries of a failover subscription, so the host must count them.
func TestLocalRetriesLimitAttemptsOnFailover(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	s.Handle(s.subscription("t", settings.SubscribeOptions{Type: settings.TypeFailover}), servicetest.Always(errors.New("no")),
		s.withDeadLetter(host.MaxAttempts(3), servicetest.QuickBackoff())...)
	s.Start()
	s.put("t", texts("x")...)
	s.expectRuns(1, "x", 2, "x", 3, "x")
	s.letters(1)
	s.stop(0)
}

func TestLocalBackoffThatReachesAckTimeoutNeedsJournal(t *testing.T) {
	t.Parallel()
	build := func(h *servicetest.Service) *service {
		s := newService(t, serviceOptions{host: h})
		s.Handle(s.subscription("t", settings.SubscribeOptions{AckTimeout: core.Duration(time.Hour)}), servicetest.Always(errors.New("no")),
			host.LocalRetries(), host.Backoff(host.Constant(time.Hour)))
		return s
	}
	s := build(servicetest.NewLossy(t))
	s.ExpectRefused(s.topic("t"), "Backoff", "ack timeout of 1h", "add a journal")

	s = build(servicetest.New(t))
	s.Start()
	s.put("t", texts("x")...)
	s.expectRuns(1, "x")
	s.stop(0) // the message is acked, and its retry waits in the journal
	servicetest.Expect(t, "warnings about the timeout", s.Log.Lines("level=WARN", "timeout"))
}

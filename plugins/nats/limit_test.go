// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestSubscriptionsFitInTheServersLimitOrAreRefused(t *testing.T) {
	t.Parallel()
	f := fixtureAt(t, daemon.Start(t, natsbroker.Config{Extra: "max_subscriptions: 9"}.Setup).URL)
	f.createStream(jetstream.StreamConfig{})
	openThree := func(conn pluginapi.Conn) (subs []subscription) {
		for _, group := range []string{"a", "b", "c"} {
			sub, err := f.openOn(conn, f.name, options{Group: group})
			check(t, err)
			subs = append(subs, sub)
		}
		return subs
	}
	conn := f.connect()
	subs := openThree(conn)
	check(t, f.publish(conn, servicetest.Message(f.name, "1"))[0])
	for _, sub := range subs {
		sub.expect("1")
	}

	// A refused subscription also causes a reconnect, so transient faults may come before the permanent one.
	var err error
	waittest.Until(t, "a permanent fault", func() bool {
		conn = f.connect()
		openThree(conn)
		_, err = f.openOn(conn, f.name, options{Group: "d"})
		fault, _ := errors.AsType[*core.Fault](err)
		return fault == nil || !fault.Transient
	})
	wantFault(t, err, core.FaultExhausted, "raise max_subscriptions")
}

func TestSubscriptionThatIsRefusedLaterTakesTheLinkDown(t *testing.T) {
	t.Parallel()
	f := fixtureAt(t, daemon.Start(t, natsbroker.Config{Extra: "max_subscriptions: 1"}.Setup).URL)
	conn := f.connect()
	conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { _, _ = fmt.Fprintln(&f.log, s.Reason) })
	// This lookup needs a second NATS subscription, which exceeds the server's limit.
	_ = conn.(pluginapi.DestinationFinder).FindDestination(t.Context(), pluginapi.Target{Name: f.name})
	f.awaitLog("raise max_subscriptions")
}

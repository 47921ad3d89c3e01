// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

const week = 7 * 24 * time.Hour

func TestDelayedMessageStaysScheduledAfterAMove(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.send("orders", "ann scheduled fails", host.WithDelay(week))
	s.send("ordered", "bob scheduled", host.WithDelay(week))
	s.send("local", "cat scheduled", host.WithDelay(week))
	expectScheduled := func(replica *servicetest.Service) {
		t.Helper()
		s.longshore(0, "retries run-now URL --all", "Left out 3 scheduled messages")
		s.longshore(0, "retries cancel URL --all --yes", "Left out 3 scheduled messages")
		if out := s.longshore(0, "retries list URL --subscription orders", "Left out 1 scheduled message"); strings.Contains(out, "Local total") {
			t.Errorf("retries list counts scheduled messages:\n%s", out)
		}
		s.longshore(0, "scheduled list URL", "ann scheduled", "bob scheduled", "cat scheduled", "Total for broker: 3 scheduled")
		s.longshore(0, "find URL --key bob -o json", `"kind": "scheduled"`, "a move has stored it")
		replica.Eventually("health counts no retries", func() bool {
			h := replica.Health()
			hasRetries := slices.ContainsFunc(h.Endpoints[0].Subscriptions, func(sub host.SubscriptionHealth) bool { return sub.LocalRetries > 0 })
			return h.Scheduled == 3 && h.Waiting == 0 && !hasRetries
		})
	}

	s.longshore(0, "move begin URL --endpoint broker")
	s.longshore(0, "move status URL --wait 3m")
	s.longshore(0, "move abort URL")
	expectScheduled(s.Service)

	s.longshore(0, "move begin URL --endpoint broker")
	s.longshore(0, "move status URL --wait 3m")
	b := hosttest.NewBroker()
	next := s.startSuccessor(b)
	s.Stop()
	s.longshore(0, "move finish URL --yes --wait 3m")
	expectScheduled(next)

	s.longshore(0, "scheduled cancel URL --yes "+s.find("URL --key cat").Items[0].ID, "1 scheduled message")
	s.longshore(0, "scheduled send-now URL --all --yes", "2 scheduled messages")
	s.awaitHandled("ann scheduled fails, attempt 1", "bob scheduled, attempt 1")
	s.awaitRetry("ann scheduled fails", journal.StateWaiting)
	next.Stop()
	if published := len(b.Published("orders")) + len(b.Published("ordered")); len(s.handled) != 2 || published > 0 {
		t.Errorf("got the calls %q and %d publishes, want two calls and no publish", s.handled, published)
	}
}

// awaitNext waits until the CLI and the console both find n messages for a person, each with text in its Next field.
func (s *shop) awaitNext(person string, n int, text string) {
	s.Helper()
	for _, target := range []string{"URL", s.link} {
		s.Eventually(person+"'s next step has "+text, func() bool {
			found := s.find(target + " " + person).Items
			return len(found) == n && !slices.ContainsFunc(found, func(m search.Match) bool { return !strings.Contains(m.Next, text) })
		})
	}
}

func TestFindNamesTheMoveOrPauseThatHoldsUpAMessage(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.send("local", "ann waiting")
	s.awaitRetry("ann waiting", journal.StateWaiting)
	s.subscriptions["local"].Pause()
	s.send("local", "ann queued")
	s.send("local", "ann delayed", host.WithDelay(week))
	s.awaitNext("ann", 3, "local@broker is resumed")

	s.longshore(0, "move begin URL --endpoint broker --max-messages 1")
	awaitProblem(s.Service, "move", true)
	s.Eventually("the replica has halted", func() bool { return !strings.Contains(s.longshore(0, "move status URL"), "finishing") })
	s.send("orders", "bob queued")
	s.send("orders", "bob named", host.WithDelay(time.Millisecond), host.WithScheduleName("timer"))
	s.commit("broker", "invoices", "bob outbox")
	s.send("invoices", "eve for another service")
	s.awaitNext("ann", 3, "the move of broker has ended and the paused subscription local@broker is resumed")
	s.awaitNext("bob", 3, "the move of broker has ended")
	s.awaitNext("eve", 1, "has room")
}

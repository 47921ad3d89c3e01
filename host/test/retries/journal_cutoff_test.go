// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// cutOffGroup is a group of replicas that share a subscription and a journal. cut disconnects the first
// replica from the journal.
type cutOffGroup struct {
	*memory.Broker
	first *rig.Service
	cut   rig.Blocker
	away  rig.Blocker // disconnects all replicas from the journal
}

func startCutOffGroup(t *testing.T, replicas int, source core.Capabilities, rules ...host.Rule) *cutOffGroup {
	g, db := &cutOffGroup{Broker: memtest.Broker(t)}, memjournal.New()
	set := settings.Settings{}.WithSource("orders", settings.Source{
		Profiles: []settings.Profile{settings.ProfileOf(source)}, SessionTimeout: core.Duration(45 * time.Second),
	})
	for i := range replicas {
		s := rig.NewService(t, host.WithJournal(db.Open(fmt.Sprint(i), func(_ context.Context, _ memjournal.Call, transact func()) error {
			if i == 0 && g.cut.Load() || g.away.Load() {
				return rig.ErrStuck
			}
			transact()
			return nil
		})))
		in := rig.AttachMemory(s.Host, "in", g.Broker, set)
		host.Handle(in.Subscription("orders"), func(context.Context, *rig.RawMessage) error { return nil }, rules...)
		s.Serve(t)
		if i == 0 {
			g.first = s
		}
	}
	t.Cleanup(g.cut.Heal)
	time.Sleep(2500 * time.Millisecond) // lets the replicas discover each other through the journal
	return g
}

// expectAfter sleeps for d. It then checks the number of consumers, and how often the first replica has left
// the group.
func (g *cutOffGroup) expectAfter(t *testing.T, d time.Duration, consumers, gaveWay int) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	var open int
	g.Wait(t.Context(), "a view", func(v memory.View) bool {
		open = v.Subscriptions("orders")
		return true
	})
	logged := len(g.first.Log.Lines("level=WARN", "code=L-JOURNAL", "gives way"))
	if open != consumers || logged != gaveWay {
		t.Fatalf("got %d consumers and %d warnings, want %d and %d\n%s", open, logged, consumers, gaveWay, g.first.Log.String())
	}
}

func TestReplicaWithoutItsJournalLeavesTheGroupUntilThatIsStable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startCutOffGroup(t, 2, hosttest.Kafka(), host.ByKey(), host.KeepOrder())
		g.cut.Store(true)
		for _, key := range []string{"a", "b", "c", "d"} {
			g.Publish("orders", memory.Message{Headers: core.Headers{{Name: "partition-key", Value: []byte(key)}}})
		}
		g.expectAfter(t, 7*time.Second, 2, 0)
		g.expectAfter(t, time.Second, 1, 1)
		if got := g.Totals("orders").Acked; got != 4 {
			t.Errorf("got %d acks, want 4", got)
		}
		health := g.first.Health().Endpoints[0].Subscriptions[0]
		if health.State != host.SubscriptionDown || !strings.Contains(health.Reason, "cut off from its journal") {
			t.Errorf("got health %+v, want a subscription that is down because of the journal", health)
		}

		for range 5 {
			g.cut.Heal()
			g.expectAfter(t, 5*time.Second, 1, 1)
			g.cut.Store(true)
			g.expectAfter(t, 15*time.Second, 1, 1)
		}
		if got := g.first.StallsAfter(0); !strings.Contains(got, "journal in/orders/") {
			t.Errorf("got stalls %q, want a subscription that waits for the journal", got)
		}

		g.cut.Heal()
		g.expectAfter(t, 10*time.Second, 1, 1)
		g.expectAfter(t, time.Second, 2, 1)
		if health := g.first.Health(); !health.Ready {
			t.Errorf("not ready after rejoining: %s", health.Reason)
		}
	})
}

func TestReplicasRejoinAtOnceIfNoneKeptWorking(t *testing.T) {
	// After a short outage, the second replica to reconnect cannot tell whether the first one kept working.
	for outage, consumers := range map[time.Duration]int{9 * time.Second: 1, 12 * time.Second: 2, time.Minute: 2} {
		synctest.Test(t, func(t *testing.T) {
			g := startCutOffGroup(t, 2, hosttest.Kafka(), host.ByKey(), host.KeepOrder())
			g.away.Store(true)
			g.expectAfter(t, outage, 0, 1)
			g.away.Heal()
			g.expectAfter(t, 2*time.Second, consumers, 1)
		})
	}
}

func TestReplicaWithoutItsJournalGivesWayOnlyIfThatHelpsAndLosesNothing(t *testing.T) {
	ordered := []host.Rule{host.ByKey(), host.KeepOrder()}
	transient, limited := hosttest.Kafka(), hosttest.RabbitMQ()
	transient.Durable = false
	limited.MaxDeliveries = 3
	classic := core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect, Durable: true}
	keyed := hosttest.NATS()
	keyed.OrdersKeys = true
	for name, tt := range map[string]struct {
		source                       core.Capabilities
		rules                        []host.Rule
		replicas, consumers, gaveWay int
	}{
		"inbox":                {hosttest.Kafka(), []host.Rule{host.Inbox()}, 2, 1, 1},
		"shared rate limit":    {hosttest.Kafka(), []host.Rule{host.SharedRateLimit("mail", 10, 1)}, 2, 1, 1},
		"quorum queue":         {hosttest.RabbitMQ(), ordered, 2, 2, 1},
		"locked keys":          {keyed, ordered, 2, 1, 1},
		"needs no journal":     {hosttest.Kafka(), nil, 2, 2, 0},
		"only replica":         {hosttest.Kafka(), ordered, 1, 1, 0},
		"not durable":          {transient, ordered, 2, 2, 0},
		"low delivery limit":   {limited, ordered, 2, 2, 0},
		"possibly auto-delete": {classic, ordered, 2, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startCutOffGroup(t, tt.replicas, tt.source, tt.rules...)
				g.cut.Store(true)
				g.expectAfter(t, 30*time.Second, tt.consumers, tt.gaveWay)
			})
		})
	}
}

// A lone replica still leaves the group eventually, because another may have started while it was cut off.
func TestReplicaThatWasAloneGivesWayLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startCutOffGroup(t, 1, hosttest.Kafka(), host.ByKey(), host.KeepOrder())
		g.cut.Store(true)
		g.expectAfter(t, 35*time.Second, 0, 1)
		g.cut.Heal()
		g.expectAfter(t, 12*time.Second, 1, 1)
	})
}

// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

// twoTopics is a service with a journal. It publishes messages that end in "!" to the topic
// "deleted", which fails, and the others to "healthy".
type twoTopics struct {
	*localRig
	direct bool // the handler calls Publish instead of PublishWith
}

func newTwoTopics(t *testing.T, source core.Capabilities) *twoTopics {
	r := &twoTopics{localRig: newLocalRig(t, source, true)}
	r.broker.FailPublishes("deleted", hosttest.Unavailable, hosttest.Always)
	return r
}

func (r *twoTopics) start(rules ...host.Rule) {
	sub := r.declare()
	healthy, deleted := host.To[[]byte](r.Host, dest("in", "healthy")), host.To[[]byte](r.Host, dest("in", "deleted"))
	host.Handle(sub, func(ctx context.Context, m *rawMessage) error {
		p := healthy
		if strings.HasSuffix(string(m.Value), "!") {
			p = deleted
		}
		if r.direct {
			_, err := p.Publish(ctx, m.Value)
			return err
		}
		return p.PublishWith(m, m.Value)
	}, append(rules, host.MaxAttempts(1), host.StoreDeadLetters(), host.Publishes(healthy, deleted))...)
	r.run(r.t)
	synctest.Wait()
}

func (r *twoTopics) published(topic string) (payloads []string) {
	for _, m := range r.broker.Published(topic) {
		payloads = append(payloads, m.Text())
	}
	return payloads
}

func (r *twoTopics) stored() []journal.Entry {
	entries, err := r.store.List(r.t.Context(), journal.Filter{}, "", 100)
	r.store.check(err)
	return entries
}

// numbered returns n payloads, of which every nth needs the deleted topic.
func numbered(n, nth int) (all, failing []string) {
	for i, text := range numerals(0, n) {
		if i%nth == 0 {
			text += "!"
			failing = append(failing, text)
		}
		all = append(all, text)
	}
	return all, failing
}

func TestOtherMessagesContinueBesideADeletedTopic(t *testing.T) {
	for name, source := range map[string]core.Capabilities{"Kafka": hosttest.Kafka(), "NATS": hosttest.NATS()} {
		for _, direct := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/direct=%v", name, direct), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newTwoTopics(t, source)
					r.direct, r.window = direct, []host.SubscriptionOption{host.Window(8, 1<<20)}
					r.start()
					all, failing := numbered(100, 5)
					r.send(all...)
					r.after(59 * time.Second)
					r.expect("0 true", r.Health().Waiting, len(r.published("healthy")) < 80)
					r.after(time.Minute)
					r.expect("80 20 100", len(r.published("healthy")), r.Health().Waiting, r.acked())

					r.broker.Heal("deleted")
					r.after(35 * time.Second)
					got := r.published("deleted")
					if direct { // snoozed handlers run in any order
						slices.Sort(got)
						slices.Sort(failing)
					}
					r.expect("true 0 [] []", slices.Equal(got, failing), r.Health().Waiting, r.deadLetters(), r.Health().Stalls)
				})
			})
		}
	}
}

func TestPublishesStayUnackedWhileTheirBrokerIsUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := newLocalRig(t, hosttest.Kafka(), true), hosttest.NewBroker()
		sub := r.declare()
		host.Handle(sub, acks, host.Forward(r.Endpoint("out", out.Plugin(), nil).To("next")))
		r.run(t)
		synctest.Wait()
		out.Down()
		r.send("a")
		r.after(10 * time.Minute)
		r.expect("0 0", r.acked(), r.Health().Waiting)
		out.Up()
		r.after(time.Minute)
		r.expect(`1 ["a"]`, r.acked(), out.Published("next"))
	})
}

func TestStoredPublishBlocksItsKeyUntilItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start(host.ByKey(), host.KeepOrder())
		r.send("a1!", "a2", "b1", "a3!")
		r.after(3 * time.Minute)
		r.expect("[b1] 4", r.published("healthy"), r.acked())
		r.broker.Heal("deleted")
		r.after(35 * time.Second)
		r.expect("[b1 a2] [a1! a3!]", r.published("healthy"), r.published("deleted"))
	})
}

func TestOperatorSeesAndCancelsAPublishThatWaitsInTheJournal(t *testing.T) {
	for name, source := range map[string]core.Capabilities{"Kafka": hosttest.Kafka(), "RabbitMQ": hosttest.RabbitMQ()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTwoTopics(t, source)
				r.start(host.ByKey(), host.KeepOrder())
				r.send("a1!", "a2")
				r.after(3 * time.Minute)
				if r.stored()[0].State == journal.StateRunning { // each round tries it for up to a second
					r.after(2 * time.Second)
				}
				first, stalls := r.stored()[0], r.Health().Stalls
				r.expect("a1! 1 waits for deleted@in to accept a publish", string(first.Copy.Message.Payload), len(first.History), first.History[0].Error)
				r.expect("1 deleted true", len(stalls), stalls[0].Destination, strings.HasPrefix(stalls[0].Reason, "2 messages wait in the journal"))

				cancelled, err := r.store.Cancel(t.Context(), journal.Filter{IDs: []string{first.ID}})
				r.expect("1 <nil>", cancelled.Changed, err)
				r.after(time.Minute)
				r.expect("[a2] []", r.published("healthy"), r.Health().Stalls)
			})
		})
	}
}

func TestStoredPublishesUseNoneOfTheRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start(host.RateLimit(1, 1))
		failing, _ := numbered(50, 1)
		r.send(failing...)
		r.after(2 * time.Minute)
		r.send(numerals(0, 60)...)
		r.after(time.Minute)
		r.expect("60", len(r.published("healthy")))
	})
}

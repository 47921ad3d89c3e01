// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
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

// publishEach starts a handler that publishes each word of a message to the deleted topic, with the
// word as its key. It returns once the messages wait in the journal, with their subscription paused.
func (r *twoTopics) publishEach(options map[string]host.SendOption, messages ...string) {
	sub := r.declare()
	p := host.To[[]byte](r.Host, dest("in", "deleted"))
	host.Handle(sub, func(_ context.Context, m *rawMessage) (err error) {
		for word := range strings.FieldsSeq(string(m.Value)) {
			err = errors.Join(err, p.PublishWith(m, []byte(word), host.WithKey(word), options[word]))
		}
		return err
	}, host.Publishes(p))
	r.run(r.t)
	synctest.Wait()
	for _, m := range messages {
		r.after(3 * time.Minute)
		r.send(m)
	}
	for len(r.stored()) < len(messages) {
		r.after(time.Second)
	}
	r.sub.Pause()
	r.after(5 * time.Second)
	r.expect("true 0", len(r.stored()) == len(messages), r.Health().Scheduled)
}

func TestErasedPublishIsNotSentAndTheOthersAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.publishEach(nil, "c16 c17 c18")
		report, err := erase.Run(t.Context(), r.store.Admin, erase.Query{Key: "c17"}, func(erase.Report) error { return nil })
		r.expect("1 <nil>", report.Deleted, err)
		r.broker.Heal("deleted")
		r.sub.Resume()
		r.after(time.Minute)
		r.expect("[c16 c18] 0", r.published("deleted"), r.Health().Waiting)
	})
}

func TestStoredPublishKeepsItsTimeThroughAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := hosttest.Queue()
		source.MaxHold = 2 * time.Minute
		r, at := newTwoTopics(t, source), time.Now().Add(time.Hour)
		// Under an ack timeout, a message that arrives during an outage moves with all its publishes.
		r.publishEach(map[string]host.SendOption{"later": host.WithSendAt(at)}, "first", "later")
		r.after(30 * time.Minute)
		r.broker.Heal("deleted")
		r.sub.Resume()
		r.after(time.Until(at) - time.Second)
		r.expect("[first]", r.published("deleted"))
		r.after(2 * time.Second)
		r.expect("[first later]", r.published("deleted"))
	})
}

func TestParkedPublishLetsTheOthersPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newLetterStore(t, 0), newOutage(t, false)
		o.service = newService(host.WithJournal(store.j))
		o.orders = attach(o.Host, "in", o.in).Subscription("orders")
		o.to = o.Endpoint("out", host.Plugin{InProcess: o.gate}, settings.Settings{Address: "in process"}).To("next")
		o.publishWith()
		o.serve(t)
		makeRoom := o.out.FailPublishes("next", memory.PublishFault{
			Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultExhausted, Transient: true, Message: "stream is full"},
			Only: func(m memory.Message) bool { return string(m.Payload) == "large" },
		})
		o.in.put("orders", "large")
		time.Sleep(time.Second)
		small := o.put(300)
		o.stallsAfter(5 * time.Minute)
		problem := o.Health().Problems[0]
		store.expect("0 retries true", len(o.published()), problem.Messages, strings.Contains(problem.Advice, "longshore retries park"))

		oldest, err := store.List(t.Context(), journal.Filter{}, "", 1)
		store.check(err)
		_, err = operator.Of(store.Admin).Park(t.Context(), oldest[0].ID)
		store.check(err)
		o.stallsAfter(2 * time.Minute)
		store.expect("true 1", slices.Equal(o.published(), small), o.Health().Parked)
		makeRoom()
		o.stallsAfter(10 * time.Minute)
		store.expect("[large] 301 []", o.published()[len(small):], o.runs.Load(), o.Health().Problems)
	})
}

// SPDX-License-Identifier: Apache-2.0

package publishing_test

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
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// twoTopics is a service with a journal. It publishes messages that end in "!" to the topic
// "deleted", which fails, and the others to "healthy".
type twoTopics struct {
	*rig.Local
	direct bool // the handler calls Publish instead of PublishWith
}

func newTwoTopics(t *testing.T, source core.Capabilities) *twoTopics {
	r := &twoTopics{Local: rig.NewLocal(t, source, true)}
	r.Broker.FailPublishes("deleted", hosttest.Unavailable, hosttest.Always)
	return r
}

func (r *twoTopics) start(rules ...host.Rule) {
	sub := r.Declare()
	healthy, deleted := host.To[[]byte](r.Host, rig.Dest("in", "healthy")), host.To[[]byte](r.Host, rig.Dest("in", "deleted"))
	host.Handle(sub, func(ctx context.Context, m *rig.RawMessage) error {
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
	r.Launch(r.T)
	synctest.Wait()
}

func (r *twoTopics) published(topic string) (payloads []string) {
	for _, m := range r.Broker.Published(topic) {
		payloads = append(payloads, m.Text())
	}
	return payloads
}

func (r *twoTopics) stored() []journal.Entry {
	entries, err := r.Store.List(r.T.Context(), journal.Filter{}, "", 100)
	r.Store.Check(err)
	return entries
}

// numbered returns n payloads. Every nth ends in "!", so that it goes to the deleted topic.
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
					r.direct, r.Window = direct, []host.SubscriptionOption{host.Window(8, 1<<20)}
					r.start()
					all, failing := numbered(100, 5)
					r.Send(all...)
					r.After(59 * time.Second)
					r.Expect("0 true", r.Health().Waiting, len(r.published("healthy")) < 80)
					r.After(time.Minute)
					r.Expect("80 20 100", len(r.published("healthy")), r.Health().Waiting, r.Acked())

					r.Broker.Heal("deleted")
					r.After(35 * time.Second)
					got := r.published("deleted")
					if direct { // snoozed handlers run in any order
						slices.Sort(got)
						slices.Sort(failing)
					}
					r.Expect("true 0 [] []", slices.Equal(got, failing), r.Health().Waiting, r.DeadLetters(), r.Health().Stalls)
				})
			})
		}
	}
}

func TestPublishesStayUnackedWhileTheirBrokerIsUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := rig.NewLocal(t, hosttest.Kafka(), true), hosttest.NewBroker()
		sub := r.Declare()
		host.Handle(sub, rig.Acks, host.Forward(r.Endpoint("out", out.Plugin(), nil).To("next")))
		r.Launch(t)
		synctest.Wait()
		out.Down()
		r.Send("a")
		r.After(10 * time.Minute)
		r.Expect("0 0", r.Acked(), r.Health().Waiting)
		out.Up()
		r.After(time.Minute)
		r.Expect(`1 ["a"]`, r.Acked(), out.Published("next"))
	})
}

func TestStoredPublishBlocksItsKeyUntilItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start(host.ByKey(), host.KeepOrder())
		r.Send("a1!", "a2", "b1", "a3!")
		r.After(3 * time.Minute)
		r.Expect("[b1] 4", r.published("healthy"), r.Acked())
		r.Broker.Heal("deleted")
		r.After(35 * time.Second)
		r.Expect("[b1 a2] [a1! a3!]", r.published("healthy"), r.published("deleted"))
	})
}

func TestOperatorSeesAndCancelsAPublishThatWaitsInTheJournal(t *testing.T) {
	for name, source := range map[string]core.Capabilities{"Kafka": hosttest.Kafka(), "RabbitMQ": hosttest.RabbitMQ()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTwoTopics(t, source)
				r.start(host.ByKey(), host.KeepOrder())
				r.Send("a1!", "a2")
				r.After(3 * time.Minute)
				if r.stored()[0].State == journal.StateRunning { // the host claims the entry briefly each time it probes the destination
					r.After(2 * time.Second)
				}
				first, stalls := r.stored()[0], r.Health().Stalls
				r.Expect("a1! 1 waits for deleted@in to accept a publish", string(first.Copy.Message.Payload), len(first.History), first.History[0].Error)
				r.Expect("1 deleted true", len(stalls), stalls[0].Destination, strings.HasPrefix(stalls[0].Reason, "2 messages wait in the journal"))

				cancelled, err := r.Store.Cancel(t.Context(), journal.Filter{IDs: []string{first.ID}})
				r.Expect("1 <nil>", cancelled.Changed, err)
				r.After(time.Minute)
				r.Expect("[a2] []", r.published("healthy"), r.Health().Stalls)
			})
		})
	}
}

func TestProbeOfARefusingDestinationIsClaimedOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start()
		r.Send("a!")
		r.After(2 * time.Minute)
		claimed := 0
		for range 300 {
			r.After(100 * time.Millisecond)
			if r.stored()[0].State == journal.StateRunning {
				claimed++
			}
		}
		r.Broker.Heal("deleted")
		r.After(6 * time.Second)
		r.Expect("true [a!]", claimed <= 6, r.published("deleted"))
	})
}

func TestStoredPublishesUseNoneOfTheRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.start(host.RateLimit(1, 1))
		failing, _ := numbered(50, 1)
		r.Send(failing...)
		r.After(2 * time.Minute)
		r.Send(numerals(0, 60)...)
		r.After(time.Minute)
		r.Expect("60", len(r.published("healthy")))
	})
}

// publishEach starts a handler that publishes each word of a message to the deleted topic, with the
// word as its key. It returns once the messages wait in the journal, with their subscription paused.
func (r *twoTopics) publishEach(options map[string]host.SendOption, messages ...string) {
	sub := r.Declare()
	p := host.To[[]byte](r.Host, rig.Dest("in", "deleted"))
	host.Handle(sub, func(_ context.Context, m *rig.RawMessage) (err error) {
		for word := range strings.FieldsSeq(string(m.Value)) {
			err = errors.Join(err, p.PublishWith(m, []byte(word), host.WithKey(word), options[word]))
		}
		return err
	}, host.Publishes(p))
	r.Launch(r.T)
	synctest.Wait()
	for _, m := range messages {
		r.After(3 * time.Minute)
		r.Send(m)
	}
	for len(r.stored()) < len(messages) {
		r.After(time.Second)
	}
	r.Sub.Pause()
	r.After(5 * time.Second)
	r.Expect("true 0", len(r.stored()) == len(messages), r.Health().Scheduled)
}

func TestErasedPublishIsNotSentAndTheOthersAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.publishEach(nil, "c16 c17 c18")
		report, err := erase.Run(t.Context(), r.Store.Admin, erase.Query{Key: "c17"}, func(erase.Report) error { return nil })
		r.Expect("1 <nil>", report.Deleted, err)
		r.Broker.Heal("deleted")
		r.Sub.Resume()
		r.After(time.Minute)
		r.Expect("[c16 c18] 0", r.published("deleted"), r.Health().Waiting)
	})
}

func TestStoredPublishKeepsItsTimeThroughAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := hosttest.Queue()
		source.MaxHold = 2 * time.Minute
		r, at := newTwoTopics(t, source), time.Now().Add(15*time.Minute)
		// With an ack timeout, a message that arrives during an outage is stored in the journal with all its publishes.
		r.publishEach(map[string]host.SendOption{"later": host.WithSendAt(at)}, "first", "later")
		r.After(3 * time.Minute)
		r.Broker.Heal("deleted")
		r.Sub.Resume()
		r.After(time.Until(at) - time.Second)
		r.Expect("[first]", r.published("deleted"))
		r.After(2 * time.Second)
		r.Expect("[first later]", r.published("deleted"))
	})
}

func TestParkedPublishLetsTheOthersPass(t *testing.T) {
	t.Run("default rules", func(t *testing.T) { parkLargePublish(t) })
	t.Run("KeepOrder", func(t *testing.T) {
		parkLargePublish(t, host.ByKeyFunc(func(core.Message) string { return "k" }), host.KeepOrder())
	})
}

// parkLargePublish parks a refused publish. Without ordering rules, small messages may overtake it earlier.
func parkLargePublish(t *testing.T, order ...host.Rule) {
	synctest.Test(t, func(t *testing.T) {
		store := rig.NewLetterStore(t, 0)
		o := rig.NewOutage(t, false, host.WithJournal(store.J), host.WithDefaults(order...))
		o.PublishWith()
		o.Serve(t)
		makeRoom := o.Out.FailPublishes("next", memory.PublishFault{
			Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultExhausted, Transient: true, Message: "stream is full"},
			Only: func(m memory.Message) bool { return string(m.Payload) == "large" },
		})
		o.In.Put("orders", "large")
		time.Sleep(time.Second)
		small := o.Put(300)
		o.StallsAfter(5 * time.Minute)
		if passed := len(o.Published()); passed == 0 || order != nil {
			problem := o.Health().Problems[0]
			store.Expect("0 retries true", passed, problem.Messages, strings.Contains(problem.Advice, "longshore retries park"))
		}

		oldest, err := store.List(t.Context(), journal.Filter{}, "", 1)
		store.Check(err)
		_, err = operator.Of(store.Admin).Park(t.Context(), oldest[0].ID)
		store.Check(err)
		o.StallsAfter(2 * time.Minute)
		got := o.Published()
		if order == nil {
			slices.Sort(got)
			slices.Sort(small)
		}
		store.Expect("true 1", slices.Equal(got, small), o.Health().Parked)
		makeRoom()
		o.StallsAfter(10 * time.Minute)
		store.Expect("[large] 301 []", o.Published()[len(small):], o.Runs.Load(), o.Health().Problems)
	})
}

func TestJournalThatIgnoresAwaitsRetriesEvery30Seconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTwoTopics(t, hosttest.Kafka())
		r.Wrap = rig.UngroupedJournal{Journal: r.Store.J}
		r.start()
		r.Send("a!", "b!", "c!")
		r.After(5 * time.Minute)
		r.Expect("true", strings.HasPrefix(r.Health().Stalls[0].Reason, "3 messages wait in the journal"))
		r.Broker.Heal("deleted")
		r.After(31 * time.Second)
		r.Expect("3 []", len(r.published("deleted")), r.DeadLetters())
	})
}

// newChosenTopics starts a service that publishes each message to the topic named by its payload.
func newChosenTopics(t *testing.T, rules ...host.Rule) (*rig.Local, *memory.Broker) {
	r, out := rig.NewLocal(t, withAckTimeout(), true), memtest.Broker(t)
	sub := r.Declare()
	p := host.To[[]byte](r.Host, rig.AttachMemory(r.Host, "out", out, settings.Settings{}).To("unused"))
	host.Handle(sub, func(_ context.Context, m *rig.RawMessage) error {
		return p.PublishWith(m, m.Value, host.WithName(string(m.Value)))
	}, append(rules, host.MaxAttempts(1), host.StoreDeadLetters(), host.Publishes(p))...)
	r.Launch(t)
	synctest.Wait()
	return r, out
}

func TestSilentChosenTopicIsSentOnceAndHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := newChosenTopics(t)
		answer := out.HoldReceipts("silent")
		out.Down()
		r.Send("silent", "silent", "silent", "healthy")
		r.After(2 * time.Minute)
		out.Up()
		r.After(time.Minute)
		r.Expect("1 3", len(out.Published("healthy")), r.Health().Waiting)

		r.After(5 * time.Minute)
		cancelled, err := r.Store.Cancel(t.Context(), journal.Filter{IDs: []string{"3"}})
		r.Expect("1 <nil>", cancelled.Changed, err)
		answer()
		r.After(2 * time.Second)
		r.Expect("3 0 []", len(out.Published("silent")), r.Health().Waiting, r.DeadLetters())
	})
}

func TestRefusalThatPrecedesTheReportOfALostLinkCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := newChosenTopics(t)
		out.FailPublishes("a", memory.PublishFault{
			Status: memory.PublishRefused, Times: 1, Fault: &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "no connection"},
		})
		r.Send("a")
		r.After(10 * time.Millisecond)
		out.Down()
		r.After(time.Minute)
		out.Up()
		r.After(time.Minute)
		r.Expect("1 []", len(out.Published("a")), r.DeadLetters())
	})
}

func TestHealthBlamesTheEndpointForStoredPublishesAndTheirKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := newChosenTopics(t, host.ByKey(), host.KeepOrder())
		out.Down()
		r.Send("a", "a", "b")
		r.After(5 * time.Minute)
		h := r.Health()
		if len(h.Problems) != 2 || !h.OverdueSince.IsZero() {
			t.Fatalf("got %+v, overdue since %v; want two problems and nothing overdue", h.Problems, h.OverdueSince)
		}
		r.Expect("broker backlog 3 messages wait safely in the journal.", h.Problems[0].Kind, h.Problems[1].Kind, h.Problems[1].Impact)
	})
}

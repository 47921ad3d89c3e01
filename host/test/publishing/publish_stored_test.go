// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/pluginapi"
)

var errQuota = &core.Fault{Code: core.FaultExhausted, Transient: true, Message: "quota exceeded"}

// partialRefusal is how a broker answers if only some of a destination's queues have stored a message.
var partialRefusal = memory.PublishFault{
	Status: memory.PublishUnknown, Applied: true, Fault: &core.Fault{Code: core.FaultConflict, Transient: true, Message: "one queue is full"},
}

// dropping is a transport whose broker drops messages when its queue is full.
type dropping struct{ pluginapi.Transport }

func (t dropping) Describe() pluginapi.Spec {
	spec := t.Transport.Describe()
	spec.Publishing.Drops = true
	return spec
}

// forwarder reads a source that drops messages, and publishes each one to the topics whose one-letter
// names follow its colon. For example, "7:ab" goes to the topics a and b. The topic x is on a second broker.
type forwarder struct {
	*rig.Local
	out, other *memory.Broker
	chosen     bool // the handler chooses the topics with WithName
	direct     bool // the handler calls Publish instead of PublishWith
	window     []host.SubscriptionOption
	// work, if set, is the first part of the handler.
	work func(m *rig.RawMessage) error
}

func newForwarder(t *testing.T, chosen bool) *forwarder {
	f := &forwarder{Local: rig.NewLocal(t, hosttest.Queue(), true), out: memtest.Broker(t), other: memtest.Broker(t), chosen: chosen}
	f.Wrap = f.Store.J
	return f
}

func (f *forwarder) start(rules ...host.Rule) {
	f.Service = rig.NewService(f.T, append(f.Opts, host.WithJournal(f.Wrap))...)
	source := f.Broker.Plugin(f.Source)
	source.InProcess = dropping{source.InProcess}
	f.Sub = f.Endpoint("in", source, nil).Subscription("orders", f.window...)
	out, other := rig.AttachMemory(f.Host, "out", f.out, settings.Settings{}), rig.AttachMemory(f.Host, "other", f.other, settings.Settings{})
	a, b, x := host.To[[]byte](f.Host, out.To("a")), host.To[[]byte](f.Host, out.To("b")), host.To[[]byte](f.Host, other.To("x"))
	fixed := map[rune]*host.Publisher[[]byte]{'a': a, 'b': b, 'x': x}
	host.Handle(f.Sub, func(ctx context.Context, m *rig.RawMessage) (err error) {
		if f.work != nil {
			if err := f.work(m); err != nil {
				return err
			}
		}
		_, topics, _ := strings.Cut(string(m.Value), ":")
		for _, topic := range topics {
			p, options := fixed[topic], []host.SendOption(nil)
			if f.chosen {
				p, options = a, []host.SendOption{host.WithName(string(topic))}
			}
			if f.direct {
				_, err = p.Publish(ctx, m.Value, options...)
			} else {
				err = p.PublishWith(m, m.Value, options...)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}, append(rules, host.MaxAttempts(2), host.StoreDeadLetters(), host.Publishes(a, b, x))...)
	f.Launch(f.T)
	synctest.Wait()
}

func (f *forwarder) published(topic string) (payloads []string) {
	for _, m := range slices.Concat(f.out.Published(topic), f.other.Published(topic)) {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

// backlog stores messages in the journal during an outage, and then sends others. The outage then ends.
func (f *forwarder) backlog(payloads []string, others ...string) {
	f.out.Down()
	f.After(2 * time.Second)
	f.Send(payloads...)
	f.After(10 * time.Second)
	f.Expect(fmt.Sprint(len(payloads)), f.Health().Waiting)
	f.Send(others...)
	f.out.Up()
}

// addressed returns n numbered payloads that take turns among the given topics.
func addressed(n int, topics ...string) (payloads []string) {
	for i := range n {
		payloads = append(payloads, fmt.Sprint(i, ":", topics[i%len(topics)]))
	}
	return payloads
}

// copying is a journal that passes copies of the new entries on, as one that encrypts them would.
type copying struct {
	*journal.Journal
	declines bool // it does not claim entries as it adds them
}

func (j copying) WriteLocal(ctx context.Context, b localretry.Batch) error {
	b.Add = slices.Clone(b.Add)
	for i := range b.Add {
		if j.declines {
			b.Add[i].ClaimedID = nil
		}
	}
	return j.Journal.WriteLocal(ctx, b)
}

func TestPublishInFlightIsSentOnceWithAWrappedJournal(t *testing.T) {
	for _, declines := range []bool{false, true} {
		t.Run(fmt.Sprint("declines=", declines), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newForwarder(t, false)
				f.Wrap = copying{f.Store.J, declines}
				f.start()
				answer := f.out.HoldReceipts("a")
				f.Send(addressed(3, "a")...)
				f.After(3 * time.Second)
				f.Expect("3", f.Acked())
				answer()
				f.After(2 * time.Second)
				f.Expect("[0:a 1:a 2:a] 0", f.published("a"), f.Health().Waiting)
			})
		})
	}
}

func TestPauseDoesNotKeepAReceiptFromBeingRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.start()
		answer := f.out.HoldReceipts("a")
		f.Send("0:a")
		f.Sub.Pause()
		f.After(3 * time.Second)
		f.Expect("1", f.Health().Waiting)
		answer()
		f.After(time.Second)
		f.Expect("0", f.Health().Waiting)
	})
}

func TestLateReceiptFinishesAnEntryThatWasReleasedOnAStuckLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, settled := newForwarder(t, false), make(chan string, 9)
		f.start(host.AfterSettle(func(_ context.Context, s host.Settled) { settled <- fmt.Sprintf("%s %v", s.Message.Payload, s.Result) }))
		answerA, answerB := f.out.HoldReceipts("a"), f.out.HoldReceipts("b")
		f.Send("0:ab")
		f.After(15 * time.Second)
		f.Sub.Pause() // so that the entry is not claimed again
		answerA()
		f.After(time.Second)
		f.Expect("1 0", f.Health().Waiting, len(settled))
		answerB()
		f.After(time.Second)
		f.Expect("0 1 1", f.Health().Waiting, f.Counts().Counters.Acked, len(settled))
		f.Expect("0:ab acked", <-settled)
	})
}

func TestShutdownWithoutATimeoutEndsOnceTheLinkIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.Opts = []host.Option{host.WithDrainLimit(0)}
		f.start()
		f.out.HoldReceipts("a")
		f.Send("stored:a")
		f.After(2 * time.Second)
		f.out.HoldReceipts("b")
		f.Send("unacked:b")
		began := time.Now()
		f.Stop()
		f.After(time.Minute)
		f.Expect("<nil> true 1", f.Result(t), f.StopTook(began) < 20*time.Second, f.Acked())
	})
}

func TestShutdownRecordsAReceiptThatCameAfterTheLinkWasStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.Opts = []host.Option{host.WithDrainLimit(20 * time.Second)}
		f.start()
		answerA, answerB := f.out.HoldReceipts("a"), f.out.HoldReceipts("b")
		f.Send("0:a", "1:ab")
		f.After(15 * time.Second)
		f.Stop()
		f.After(time.Second)
		answerA()
		answerB()
		f.Expect("<nil>", f.Result(t))

		f.start()
		f.After(time.Minute)
		f.Expect("[0:a 1:ab] [1:ab] 0", f.published("a"), f.published("b"), f.Health().Waiting)
	})
}

// Shutdown waits for the publishes in flight, and repeats those that outlast its timeout.
func TestBacklogStopsAddingPublishesInFlightOnceReceiptsSlowDown(t *testing.T) {
	for name, tt := range map[string]struct {
		first time.Duration
		most  int
	}{
		"receipts slow down":       {100 * time.Millisecond, 64},
		"receipts are always late": {6 * time.Second, 256},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newForwarder(t, false)
				f.start()
				f.backlog(addressed(600, "a"))
				most, answer := 0, f.out.HoldReceipts("a")
				for _, delay := range append([]time.Duration{tt.first, tt.first}, slices.Repeat([]time.Duration{6 * time.Second}, 9)...) {
					before, answerEarlier := len(f.published("a")), answer
					answer = f.out.HoldReceipts("a")
					answerEarlier()
					f.After(delay)
					most = max(most, len(f.published("a"))-before)
				}
				answer()
				f.Expect(fmt.Sprint(tt.most), most)
			})
		})
	}
}

func TestRestartOnASlowLinkRepeatsNoPublishToAnotherEndpoint(t *testing.T) {
	for _, lag := range []time.Duration{100 * time.Millisecond, 3 * time.Second} {
		t.Run(fmt.Sprint("the other endpoint answers after ", lag), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newForwarder(t, false)
				f.start()
				answerA := f.out.HoldReceipts("a")
				f.Send("0:ax")
				f.After(2 * time.Second)
				answerX := f.other.HoldReceipts("x")
				f.Send("1:ax")
				f.Stop()
				f.After(lag)
				answerX()
				f.After(time.Second)
				answerA()
				f.Expect("<nil>", f.Result(t))

				f.start()
				f.After(time.Minute)
				f.Expect("[0:ax 1:ax] [0:ax 1:ax] 0", f.published("a"), f.published("x"), f.Health().Waiting)
			})
		})
	}
}

func TestStallKeepsTheOrderOfEachTopicWhenMessagesHaveSeveral(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.start()
		answerA, answerB := f.out.HoldReceipts("a"), f.out.HoldReceipts("b")
		f.Send("0:a", "1:b", "2:ab")
		f.After(2 * time.Second)
		f.Send("3:a", "4:a", "5:a", "6:a", "7:ab", "8:b")
		f.After(time.Second)
		answerA()
		answerB()
		f.After(5 * time.Second)
		f.Expect("[0:a 2:ab 3:a 4:a 5:a 6:a 7:ab] [1:b 2:ab 7:ab 8:b]", f.published("a"), f.published("b"))
	})
}

func TestSlowTopicStaysInOrderWhenAMessagesOtherPublishIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, all := newForwarder(t, false), addressed(12, "ax")
		f.Opts = []host.Option{host.WithPublishWindow(4, 1<<20)}
		f.start()
		answerA := f.out.HoldReceipts("a")
		f.Send(all[:8]...)
		f.After(990 * time.Millisecond)
		answerX := f.other.HoldReceipts("x")
		f.Send(all[8]) // it is stored with its publish to x in flight
		f.After(20 * time.Millisecond)
		f.Send(all[9])
		f.After(20 * time.Millisecond)
		answerX()
		f.Send(all[10:]...)
		f.After(time.Second)
		answerA()
		f.After(5 * time.Second)
		f.Expect(fmt.Sprint(all, all), f.published("a"), f.published("x"))
	})
}

func TestSlowEndpointHoldsUpNoOtherEvenIfItThenFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.start()
		f.out.HoldReceipts("a")
		f.Send("0:ax")
		f.After(2 * time.Second)
		f.Send("1:ax", "2:x", "3:a", "4:x")
		f.Expect("[0:ax 1:ax 2:x 4:x]", f.published("x"))
		f.After(time.Second)
		f.out.Down()
		f.After(time.Minute)
		f.Expect("5 3", f.Acked(), f.Health().Waiting)
	})
}

func TestTopicThatNeverAnswersStopsHoldingUpTheOthersOfItsEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.start()
		answer := f.out.HoldReceipts("a")
		f.Send("0:ab")
		f.After(2 * time.Second)
		f.Send("1:a", "2:a", "3:a", "4:a", "5:b")
		f.After(15 * time.Second)
		f.Send("6:b")
		f.Expect("[0:ab 5:b 6:b]", f.published("b"))
		answer()
	})
}

func TestForwardingResumesAfterAStallWhileTheJournalIsDown(t *testing.T) {
	for name, err := range map[string]error{"fails": rig.ErrBroken, "hangs": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, down := newForwarder(t, false), new(rig.Blocker)
				f.Wrap = memjournal.New().Open("a", down.Failing(rig.AnyCall, err)).Alone()
				f.start()
				down.Store(true)
				defer down.Heal()
				answer := f.out.HoldReceipts("a")
				f.Send("0:a")
				f.After(2 * time.Second)
				answer()
				f.After(time.Second)
				f.Send("1:a", "2:a")
				f.Expect("[0:a 1:a 2:a]", f.published("a"))

				down.Heal()
				f.After(time.Minute)
				f.Expect("[0:a 1:a 2:a] 3 0", f.published("a"), f.Acked(), f.Health().Waiting)
			})
		})
	}
}

func TestNewMessagesPassABacklogThatTheJournalCannotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, down := newForwarder(t, false), new(rig.Blocker)
		f.Wrap = memjournal.New().Open("a", down.Failing(memjournal.CallClaim, rig.ErrBroken)).Alone()
		f.start()
		down.Store(true)
		answer := f.out.HoldReceipts("a")
		f.Send("0:a")
		f.After(2 * time.Second)
		f.Send("1:a")
		answer()
		f.After(2 * time.Second)
		f.Send("2:a")
		f.Expect("[0:a 2:a]", f.published("a"))

		down.Heal()
		f.After(time.Minute)
		f.Expect("[0:a 2:a 1:a] 0", f.published("a"), f.Health().Waiting)
	})
}

func TestMessageOfADroppingSourceGoesBackToItsQueueDuringAnOutageWithoutAJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.Source = hosttest.Lease()
		f.Source.Counts, f.Source.MaxDeliveries = core.CountNative, 4
		f.Service = rig.NewServiceWithoutJournal(host.WithDefaults(host.Lossy(), host.MaxAttempts(2), publishDeadLetters))
		source := f.Broker.Plugin(f.Source)
		source.InProcess = dropping{source.InProcess}
		out := rig.AttachMemory(f.Host, "out", f.out, settings.Settings{})
		host.Handle(f.Endpoint("in", source, nil).Subscription("orders"), rig.Acks, host.Forward(out.To("a")))
		f.Serve(t)
		f.out.Down()
		f.After(2 * time.Second)
		f.Send("0")
		f.After(45 * time.Second)
		f.out.Up()
		f.After(time.Minute)
		f.Expect("true true", len(f.Broker.Published("orders")) > 0, slices.Contains(f.published("a"), "0"))
	})
}

func TestRefusedStoredPublishWaitsForItsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, true)
		f.start(host.Backoff(host.Constant(10 * time.Minute).Jitter(0)))
		f.out.FailPublishes("a", memory.PublishFault{
			Status: memory.PublishRefused, Times: 1, Fault: &core.Fault{Code: core.FaultDenied, Transient: true, Message: "forbidden"},
		})
		f.backlog([]string{"0:a", "1:b"})
		f.After(9 * time.Minute)
		f.Expect("[] [1:b]", f.published("a"), f.published("b"))
		f.After(2 * time.Minute)
		f.Expect("[0:a]", f.published("a"))
	})
}

// limitRate makes topics refuse all but the given number of publishes in each second. It returns the number of refusals.
func (f *forwarder) limitRate(perSecond int, topics ...string) (refusals *atomic.Int64) {
	refusals = new(atomic.Int64)
	accepted := make(map[int64]int) // the broker's lock guards it
	for _, topic := range topics {
		f.out.FailPublishes(topic, memory.PublishFault{Status: memory.PublishRefused, Fault: errQuota, Only: func(memory.Message) bool {
			second := time.Now().Unix()
			if accepted[second] == perSecond {
				refusals.Add(1)
				return true
			}
			accepted[second]++
			return false
		}})
	}
	return refusals
}

func TestQuotaOnAllChosenTopicsPacesTheBacklogAndCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, topics := newForwarder(t, true), strings.Split("abcdefghijklmnopqrstuvwxyz", "")
		f.start()
		refusals := f.limitRate(10, topics...)
		f.backlog(addressed(200, topics...))
		f.After(30 * time.Second)
		f.Expect("0 [] true", f.Health().Waiting, f.DeadLetters(), refusals.Load() <= 250)
	})
}

func TestChosenTopicWhoseQuotaNeverFreesBlocksNoOtherAndIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, true)
		f.start()
		f.limitRate(0, "a")
		f.backlog(addressed(100, "a", "b"))
		f.After(10 * time.Second)
		f.Expect("50 50", len(f.published("b")), f.Health().Waiting)

		f.Send("100:a", "101:b")
		f.Expect("51", len(f.published("b")))
		f.After(10 * time.Minute)
		f.Expect("51 [] a 1", f.Health().Waiting, f.DeadLetters(), f.Health().Stalls[0].Destination, len(f.Log.Lines("WARN", "L-DESTINATION")))

		f.out.Heal("a")
		f.After(6 * time.Second)
		f.Expect("51 0", len(f.published("a")), f.Health().Waiting)
	})
}

func TestTopicThatIsBrieflyFullDoesNotWaitASecondForEachOtherFullTopic(t *testing.T) {
	for _, each := range []int{1, 5} {
		t.Run(fmt.Sprint(each, " messages a topic"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newForwarder(t, true)
				f.start()
				for _, topic := range strings.Split("abcdefghijklmnopqrstuvwxyz", "") {
					f.limitRate(0, topic)
					f.Send(addressed(each, topic)...)
				}
				f.After(2 * time.Second)
				f.out.Heal("z")
				f.After(7 * time.Second)
				f.Expect(fmt.Sprint(each), len(f.published("z")))
			})
		})
	}
}

func TestHandlerThatPublishesToAFullChosenTopicRunsOnlyUpToItsAttemptLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, true)
		f.direct = true
		f.start()
		f.limitRate(0, "c") // unlike a, it is not declared
		f.Send("0:bc")
		f.After(10 * time.Minute)
		f.Expect("2 0 1", len(f.published("b")), f.Health().Waiting, len(f.DeadLetters()))
	})
}

// The handler's source would drop messages while it waits for the reconnect. Other callers lose nothing by waiting.
func TestOnlyAHandlerThatCannotWaitIsToldAtOnceThatALinkIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := rig.NewLocal(t, hosttest.Stream(), true), memtest.Broker(t)
		r.Service = rig.NewService(t, host.WithJournal(r.Store.J))
		source := r.Broker.Plugin(r.Source)
		source.InProcess = dropping{source.InProcess}
		shipped := host.To[[]byte](r.Host, rig.AttachMemory(r.Host, "out", out, settings.Settings{}).To("shipped"))
		host.Handle(r.Endpoint("in", source, nil).Subscription("orders"), func(ctx context.Context, m *rig.RawMessage) error {
			_, err := shipped.Publish(ctx, m.Value)
			if !errors.Is(err, host.ErrEndpointDown) {
				t.Errorf("the handler got %v, want ErrEndpointDown", err)
			}
			return err
		})
		r.Serve(t)
		out.Down()
		r.After(2 * time.Second)
		r.Send("a", "b")
		r.After(time.Second)
		_, err := shipped.Publish(t.Context(), []byte("c"))
		r.Expect("2 false", r.Health().Waiting, errors.Is(err, host.ErrEndpointDown))
	})
}

// linkConn hands out the function that reports the state of its link.
type linkConn struct {
	pluginapi.Conn
	report chan func(pluginapi.LinkState)
}

func (c linkConn) ReportLink(report func(pluginapi.LinkState)) { c.report <- report }

func TestHandlerThatCannotWaitGivesUpAPublishThatIsInFlightWhenTheLinkIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // let the withheld receipt arrive
		in, out, reporter := rig.NewQueues(), rig.NewQueues(), make(chan func(pluginapi.LinkState), 1)
		in.Source, out.LinkStates = hosttest.Stream(), true
		out.SilentUntil = map[string]time.Time{"shipped": time.Now().Add(time.Minute)}
		out.WrapConn = func(c pluginapi.Conn) pluginapi.Conn { return linkConn{c, reporter} }
		s := rig.NewService(t)
		shipped := host.To[[]byte](s.Host, rig.Attach(s.Host, "out", out).To("shipped"))
		results := make(chan error, 10)
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(ctx context.Context, m *rig.RawMessage) error {
			_, err := shipped.Publish(ctx, m.Value)
			results <- err
			return err
		}, host.MaxAttempts(1))
		s.Serve(t)
		in.Put("orders", "a", "b")
		synctest.Wait()
		(<-reporter)(pluginapi.LinkState{Reason: "connection lost"})
		time.Sleep(2 * time.Second)
		if got := s.Health().Waiting; got != 2 {
			t.Fatalf("%d messages wait in the journal, want 2", got)
		}
		if e, ok := errors.AsType[*host.PublishError](<-results); !ok || !e.MaybeSent || errors.Is(e, host.ErrEndpointDown) {
			t.Errorf("got %v, want an error that says that the message may have been sent", e)
		}
		s.Abort()
	})
}

func TestHandlerThatBuffersTooManyPublishesFailsInsteadOfWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, true)
		f.start()
		f.Send("0:" + strings.Repeat("a", 1025))
		f.After(time.Minute)
		f.ExpectLetter("can buffer at most")
	})
}

func TestFullQueueThatIsBeingReadIsProbedEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.start()
		f.limitRate(10, "a")
		f.backlog(addressed(200, "a"))
		f.After(35 * time.Second)
		f.Expect("200 0", len(f.published("a")), f.Health().Waiting)
	})
}

func TestStoringStopsAfterAStallWhileRetriesWaitForABusyWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		var calls, results atomic.Int64
		f.work = func(*rig.RawMessage) error {
			time.Sleep(50 * time.Millisecond)
			if calls.Add(1)%10 == 0 {
				return rig.ErrBroken
			}
			results.Add(1)
			return nil
		}
		f.start(host.LocalRetries())
		f.Send(addressed(900, "a")...)
		f.After(5 * time.Second)
		answer := f.out.HoldReceipts("a")
		f.After(2 * time.Second)
		answer()
		f.After(3 * time.Second)
		stored := f.Counts().Counters.Waited
		f.After(10*time.Second + time.Millisecond)
		f.Expect(fmt.Sprint(results.Load(), stored), len(f.published("a")), f.Counts().Counters.Waited)
	})
}

func TestStoredPublishesLeaveInOrderWhileEveryWorkerIsBusy(t *testing.T) {
	for name, rules := range map[string][]host.Rule{
		"no key":          nil,
		"AllowReordering": {host.ByKey(), host.AllowReordering()},
		"KeepOrder":       {host.ByKeyFunc(func(m core.Message) string { return string(m.Payload) }), host.KeepOrder()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, all := newForwarder(t, false), addressed(50, "a")
				done := make(chan struct{})
				defer close(done)
				f.work = func(m *rig.RawMessage) error {
					if string(m.Value) == "1 is slow" {
						<-done
					}
					return nil
				}
				f.start(rules...)
				f.backlog(all, "1 is slow")
				f.After(10 * time.Second)
				f.Expect(fmt.Sprint(all), f.published("a"))
			})
		})
	}
}

func TestEndpointThatIsDownHoldsUpNoOtherPublishOfAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, all := newForwarder(t, false), addressed(30, "ax", "a")
		f.start()
		f.out.Down()
		f.After(2 * time.Second)
		answer := f.other.HoldReceipts("x")
		f.Send(all...)
		f.After(100 * time.Millisecond)
		answer()
		f.After(100 * time.Millisecond)
		f.Expect("15 30", len(f.published("x")), f.Acked())

		f.out.Up()
		f.After(time.Minute)
		f.Expect(fmt.Sprint(all, 15), f.published("a"), len(f.published("x")))
	})
}

func TestRestartDuringAnOutageRepeatsNoPublishToAnotherEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, false)
		f.start()
		f.out.Down()
		f.After(2 * time.Second)
		answer := f.other.HoldReceipts("x")
		f.Send("0:ax")
		f.Stop()
		f.After(3 * time.Second)
		answer()
		f.Expect("<nil> [0:ax]", f.Result(t), f.published("x"))

		f.out.Up()
		f.start()
		f.After(time.Minute)
		f.Expect("[0:ax] [0:ax] 0", f.published("a"), f.published("x"), f.Health().Waiting)
	})
}

func TestFullTopicBesideASilentOneCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, true)
		f.start()
		f.limitRate(0, "b")
		answer := f.out.HoldReceipts("a")
		f.Send("0:a")
		f.After(5 * time.Minute)
		f.Send("1:ab")
		f.After(time.Minute)
		f.Expect("2 []", f.Health().Waiting, f.DeadLetters())
		answer()
	})
}

// fillTopics stores one message for each of n chosen topics that stay full. It returns the number of refusals.
func (f *forwarder) fillTopics(n int) (refusals *atomic.Int64) {
	topics := make([]string, n)
	for i := range topics {
		topics[i] = string(rune('一' + i))
	}
	refusals = f.limitRate(0, topics...)
	f.Send(addressed(n, topics...)...)
	return refusals
}

func TestTopicThatHasJustFailedIsTriedBeforeManyThatStayFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newForwarder(t, true)
		f.Wrap = rig.MemoryJournal()
		f.start()
		f.fillTopics(500)
		f.After(5 * time.Second)
		f.limitRate(0, "z")
		f.Send(addressed(3, "z")...)
		f.After(2 * time.Second)
		f.out.Heal("z")
		f.After(6 * time.Second)
		f.Expect("[0:z 1:z 2:z]", f.published("z"))
	})
}

func TestManyFullTopicsBackOffByAgeAndStayReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topics = 101
		f := newForwarder(t, true)
		f.Wrap = rig.MemoryJournal()
		f.start()
		refusals := f.fillTopics(topics)
		f.After(11 * time.Minute)
		refusals.Store(0)
		f.After(5*time.Minute + 5*time.Second)
		f.Expect("true true []", refusals.Load()/topics == 1, len(f.Health().Stalls) > 0, f.Log.Lines("stall has ended"))

		for i := range topics {
			f.out.Heal(string(rune('一' + i)))
		}
		f.After(5*time.Minute + 5*time.Second)
		f.Expect("0 0", f.Health().Waiting, f.Counts().Counters.DeadLettered)
	})
}

// Each try gives the exchange's healthy queues another copy.
func TestPartlyRefusedPublishBacksOffByAge(t *testing.T) {
	for _, direct := range []bool{false, true} {
		t.Run(fmt.Sprint("direct=", direct), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newForwarder(t, false)
				f.direct = direct
				if direct {
					f.Wrap = rig.MemoryJournal() // one run on SQLite is enough
				}
				f.start()
				f.out.FailPublishes("a", partialRefusal)
				f.Send("0:a")
				f.After(15 * time.Minute)
				before := len(f.published("a"))
				f.After(10*time.Minute + 5*time.Second)
				f.Expect("true 2 []", before < 20, len(f.published("a"))-before, f.Log.Lines("stall has ended"))

				f.out.Heal("a")
				f.After(5*time.Minute + 5*time.Second)
				f.Expect("0 0", f.Health().Waiting, f.Counts().Counters.DeadLettered)
			})
		})
	}
}

func TestPartlyRefusedPublishBacksOffInMemoryAndInTheOutbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, in, out := memjournal.New(), rig.NewQueues(), memtest.Broker(t)
		out.FailPublishes("forwarded", partialRefusal)
		out.FailPublishes("committed", partialRefusal)
		forwarding := rig.NewServiceWithoutJournal(host.WithDefaults(publishDeadLetters))
		relaying := rig.NewService(t, host.WithJournal(db.Open("a", nil)))
		to := rig.AttachMemory(forwarding.Host, "out", out, settings.Settings{}).To("forwarded")
		host.Handle(rig.Attach(forwarding.Host, "in", in).Subscription("orders"), rig.Acks, host.Forward(to))
		rig.AttachMemory(relaying.Host, "out", out, settings.Settings{})
		rig.Outbox{T: t, DB: db}.Commit(rig.Dest("out", "committed"), "x")
		forwarding.Serve(t)
		relaying.Serve(t)
		in.Put("orders", "x")
		time.Sleep(10 * time.Minute)
		for _, topic := range []string{"forwarded", "committed"} {
			if got := len(out.Published(topic)); got < 10 || got > 20 {
				t.Errorf("%s has %d copies, want 10 to 20", topic, got)
			}
		}
	})
}

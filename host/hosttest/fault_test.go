// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// bench is a host with one subscription, "orders" on the endpoint "in". Use it inside a synctest bubble.
type bench struct {
	*hosttest.Broker
	service *hosttest.Service
	seen    []string // payloads, in order
	at      []time.Duration
	began   time.Time
}

// startBench starts a host whose subscription has the capabilities in source. The handler records each payload,
// and then calls the function handle unless it is nil.
func startBench(t *testing.T, source core.Capabilities, handle func(m *host.Message[[]byte]) error, rules ...host.Rule) *bench {
	return startBenchWith(t, []host.Option{withJournal()}, source, handle, rules...)
}

// startBenchWith is like startBench, but the host has no journal unless opts give it one.
func startBenchWith(t *testing.T, opts []host.Option, source core.Capabilities, handle func(m *host.Message[[]byte]) error, rules ...host.Rule) *bench {
	b := &bench{Broker: hosttest.NewBroker(), began: time.Now()}
	h := host.New(append(opts, b.Replace(), hosttest.Logger(t))...)
	in := h.Endpoint("in", host.Plugin{Name: "x"}, nil)
	b.Source("orders", source)
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		b.seen = append(b.seen, string(m.Value))
		b.at = append(b.at, time.Since(b.began).Round(time.Millisecond))
		if handle == nil {
			return nil
		}
		return handle(m)
	}, rules...)
	b.service = hosttest.Start(t, h, b.Broker)
	return b
}

// deliver delivers a text message to "orders" for each payload.
func (b *bench) deliver(payloads ...string) {
	for _, p := range payloads {
		b.Deliver("orders", hosttest.Text(p))
	}
}

// wantHandled checks the payloads that the handler has received.
func (b *bench) wantHandled(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	if diff := cmp.Diff(want, b.seen); diff != "" {
		t.Errorf("handled (-want +got):\n%s", diff)
	}
}

// wantVerdicts checks the verdicts that the broker has received.
func (b *bench) wantVerdicts(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := fmt.Sprint(b.Verdicts("orders")); got != "["+strings.Join(want, " ")+"]" {
		t.Errorf("verdicts %s, want %v", got, want)
	}
}

func bubble(t *testing.T, test func(t *testing.T)) { synctest.Test(t, test) }

// On a queue, a delivery that was lost in transit is redelivered after a disconnect.
func TestLostQueueMessageIsRedeliveredAfterADisconnect(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Lose("orders", 1)
		b.deliver("one", "two")
		b.service.Wait() // Wait ignores "one", which is not redelivered until the disconnect
		b.wantHandled(t, "two")
		b.Disconnect(t, "in")
		b.WaitVerdicts(t, "orders", 2)
		b.wantHandled(t, "two", "one")
		b.wantVerdicts(t, "2 ack", "1 ack, attempt 2")
	})
}

func TestLostMessageIsRedeliveredWhenItsLeaseExpires(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Lease(), nil)
		b.Lose("orders", 1)
		b.deliver("one")
		b.service.Wait()
		b.wantHandled(t, "one")
		if b.at[0] != 30*time.Second {
			t.Errorf("redelivered after %v, want 30s", b.at[0])
		}
	})
}

// A stream never redelivers a message that was lost in transit, but later messages still arrive.
func TestLostStreamMessageIsNotRedelivered(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Stream(), nil)
		b.Lose("orders", 1)
		b.deliver("one", "two")
		b.service.Wait()
		b.wantHandled(t, "two")
	})
}

// Lost deliveries do not count against the window. Otherwise they would block the subscription forever.
func TestLoseUsesNoCredit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := host.New(b.Replace())
		host.Handle(h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders", host.Window(1, 0)), acks)
		s := hosttest.Start(t, h, b)
		b.Lose("orders", 3)
		b.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"), hosttest.Text("3"), hosttest.Text("4"))
		s.Wait()
		if got := fmt.Sprint(b.Verdicts("orders")); got != "[4 ack]" {
			t.Error(got)
		}
	})
}

func TestKeyCanBeBinary(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Deliver("orders", hosttest.Message{Payload: []byte("one"), Headers: core.Headers{{Name: "partition-key", Value: []byte{0, 0x82}}}})
		b.service.Wait()
		b.wantVerdicts(t, "1 ack")
	})
}

// The host does not deduplicate, so the handler receives both deliveries.
func TestDuplicateIsHandledTwice(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Double("orders", 1)
		b.deliver("one", "two")
		b.service.Wait()
		b.wantHandled(t, "one", "one", "two")
		b.wantVerdicts(t, "1 ack", "1 ack", "2 ack")
	})
}

func TestDelayLetsOthersGoAhead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Delay("orders", time.Hour, 2)
		b.deliver("one", "two", "three")
		b.service.Wait()
		b.wantHandled(t, "three", "one", "two")
		if b.at[1] != time.Hour {
			t.Errorf("the first message arrived after %v, want 1h", b.at[1])
		}
	})
}

func TestReorderReversesMessages(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Reorder("orders", 3)
		b.deliver("one", "two")
		time.Sleep(time.Hour)
		b.wantHandled(t) // Reorder holds the messages until there are three
		b.deliver("three", "four")
		b.service.Wait()
		b.wantHandled(t, "three", "two", "one", "four")
	})
}

// A message whose ack failed stays at the broker, and is redelivered after a disconnect.
func TestMessageWithAFailedAckIsRedelivered(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.FailVerdicts("orders", 1)
		b.deliver("one")
		b.service.Wait()
		b.wantVerdicts(t, "1 ack, failed")
		b.Disconnect(t, "in")
		b.WaitVerdicts(t, "orders", 2)
		b.wantVerdicts(t, "1 ack, failed", "1 ack, attempt 2")
		b.wantHandled(t, "one", "one")
	})
}

func alwaysFails(*host.Message[[]byte]) error { return errors.New("no") }

// deadAtOnce returns rules that dead-letter a message after its first failed attempt.
func deadAtOnce() []host.Rule {
	return []host.Rule{host.MaxAttempts(1), host.DeadLetterTo(core.Destination{Name: "dead"})}
}

// A dead-letter publish that fails temporarily is retried, and the message is then acked.
func TestUnavailablePublishIsTriedAgain(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), alwaysFails, deadAtOnce()...)
		b.FailPublishes("dead", hosttest.Unavailable, 2)
		b.deliver("one")
		b.service.Wait()
		b.wantVerdicts(t, "1 ack")
		if n := len(b.Published("dead")); n != 1 {
			t.Errorf("%d dead letters", n)
		}
	})
}

// If the dead-letter publish keeps failing, the message is requeued. It is dead-lettered after the
// destination recovers, so nothing is lost.
func TestUnavailablePublishRequeuesTheMessageWithoutAJournal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBenchWith(t, nil, hosttest.Queue(), alwaysFails, deadAtOnce()...)
		b.FailPublishes("dead", hosttest.Unavailable, hosttest.Always)
		b.deliver("one")
		v := b.WaitVerdicts(t, "orders", 1)[0]
		if v.Kind != core.VerdictRequeue {
			t.Errorf("got %v", v)
		}
		b.Heal("dead")
		b.service.Wait()
		if n := len(b.Published("dead")); n != 1 {
			t.Errorf("%d dead letters", n)
		}
	})
}

// If the dead-letter publish is refused permanently, the message is requeued and runs again a second later.
func TestRefusedPublishRequeuesTheMessageWithoutAJournal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBenchWith(t, nil, hosttest.Queue(), alwaysFails, deadAtOnce()...)
		b.FailPublishes("dead", hosttest.Refused, 1)
		b.deliver("one")
		b.service.Wait()
		b.wantVerdicts(t, "1 requeue", "1 ack, attempt 2")
		if b.at[1] != time.Second {
			t.Errorf("redelivered after %v, want 1s", b.at[1])
		}
	})
}

// An unconfirmed dead-letter publish is repeated. The destination ends up with one message if the first
// publish was lost, and with two if it was stored.
func TestUnansweredPublishIsSentAgain(t *testing.T) {
	for how, want := range map[hosttest.PublishFailure]int{hosttest.Unanswered: 1, hosttest.StoredUnanswered: 2} {
		bubble(t, func(t *testing.T) {
			b := startBench(t, hosttest.Queue(), alwaysFails, deadAtOnce()...)
			b.FailPublishes("dead", how, 1)
			b.deliver("one")
			b.service.Wait()
			b.wantVerdicts(t, "1 ack")
			if n := len(b.Published("dead")); n != want {
				t.Errorf("%d dead letters, want %d", n, want)
			}
		})
	}
}

// After a plugin crash, the message in flight is redelivered. Its first handler call finishes, but that ack is
// discarded. The host becomes ready again on its own.
func TestCrashRedeliversMessagesInFlight(t *testing.T) {
	bubble(t, func(t *testing.T) {
		in, done := make(chan bool), make(chan bool)
		b := startBench(t, hosttest.Queue(), func(m *host.Message[[]byte]) error {
			in <- true
			<-done
			return nil
		})
		b.deliver("one")
		<-in
		b.Crash(t, "in")
		done <- true
		b.service.Ready()
		<-in
		done <- true
		b.service.Wait()
		b.wantVerdicts(t, "1 ack, attempt 2")
		b.Crash(t, "in") // the host also recovers from a second crash
		b.service.Ready()
	})
}

// On a stream, a message that arrives after a plugin crash is still delivered.
func TestStreamContinuesAfterACrash(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Stream(), nil)
		b.deliver("one")
		b.service.Wait()
		b.Crash(t, "in")
		b.deliver("two")
		b.service.Ready()
		b.service.Wait()
		b.wantHandled(t, "one", "two")
	})
}

// The host exits with an EndpointError when its plugin crashes five times in a row.
func TestCrashLoopEndsTheHost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		for range 4 {
			b.Crash(t, "in")
			b.service.Ready()
		}
		b.Crash(t, "in")
		var lost *host.EndpointError
		if err := b.service.Ended(); !errors.As(err, &lost) || lost.Endpoint != "in" {
			t.Errorf("got %v", err)
		}
	})
}

// Crash must wait until the broker notices the crash, even if a host has already exited. A crash can itself
// stop the host, but that exit races with the broker, so this test stops a second host beforehand instead.
func TestCrashWaitsForTheBrokerAfterAHostHasEnded(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		other := host.New(b.Replace(), hosttest.Logger(t))
		host.Handle(other.Endpoint("other", host.Plugin{Name: "x"}, nil).Subscription("returns"), acks)
		if err := hosttest.Start(t, other).Stop(); err != nil {
			t.Fatal(err)
		}
		b.Crash(t, "in")
		b.deliver("one")
		b.service.Wait()
		b.wantHandled(t, "one")
	})
}

// TakeBack redelivers the message in flight, and the ack for the message's first delivery is discarded.
func TestTakeBackMakesVerdictsStale(t *testing.T) {
	bubble(t, func(t *testing.T) {
		in, done := make(chan bool), make(chan bool)
		b := startBench(t, hosttest.Queue(), func(m *host.Message[[]byte]) error {
			in <- true
			<-done
			return nil
		})
		b.deliver("one")
		<-in
		if n := b.TakeBack("orders"); n != 1 {
			t.Errorf("took back %d", n)
		}
		done <- true
		<-in
		done <- true
		b.service.Wait()
		b.wantVerdicts(t, "1 ack, attempt 2")
	})
}

// While the broker is down, publishes fail and the host is not ready.
func TestDownAndUp(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := host.New(b.Replace())
		in := h.Endpoint("in", host.Plugin{Name: "x"}, nil)
		host.Handle(in.Subscription("orders"), acks)
		out := host.To[[]byte](h, in.To("out"))
		s := hosttest.Start(t, h, b)
		b.Down()
		synctest.Wait()
		if _, err := out.Publish(t.Context(), []byte("x")); err == nil {
			t.Error("published to a broker that is down")
		}
		if h.Ready() {
			t.Error("ready without a broker")
		}
		b.Deliver("orders", hosttest.Text("one"))
		b.Up()
		s.Ready()
		s.Wait()
		if got := fmt.Sprint(b.Verdicts("orders")); got != "[1 ack]" {
			t.Error(got)
		}
	})
}

func TestBreak(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Break("orders", &core.Fault{Code: core.FaultUnavailable, Message: "moved", Transient: true})
		synctest.Wait()
		b.deliver("one")
		b.service.Wait() // the subscription was reopened, because the fault is transient
		b.wantHandled(t, "one")
		b.Break("orders", &core.Fault{Code: core.FaultDenied, Message: "no more"})
		var lost *host.EndpointError
		if err := b.service.Ended(); !errors.As(err, &lost) || lost.Subscription != "orders" {
			t.Errorf("got %v", err)
		}
	})
}

func TestHoldAndResume(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := startBench(t, hosttest.Queue(), nil)
		b.Hold("orders")
		b.deliver("one")
		time.Sleep(time.Hour)
		b.wantHandled(t)
		b.Resume("orders")
		b.service.Wait()
		b.wantHandled(t, "one")
	})
}

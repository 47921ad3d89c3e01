// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/pluginapi"
)

// downUntil returns a handler that cannot start until up is set.
func downUntil(up *atomic.Bool) host.Handler[[]byte] {
	return func(context.Context, *rig.RawMessage) error {
		if up.Load() {
			return nil
		}
		return &hostlink.HandlerDownError{Reason: "no database", Recovered: up.Load}
	}
}

// droppingTransport declares that it drops its overflow, as MQTT does.
type droppingTransport struct{ pluginapi.Transport }

func (d droppingTransport) Describe() pluginapi.Spec {
	spec := d.Transport.Describe()
	spec.Publishing.Drops = true
	return spec
}

func dropOverflow(r *rig.Local) {
	r.Opts = append(r.Opts, host.WithPlugins(func(_ string, p host.Plugin, settings any) (host.Plugin, any) {
		p.InProcess = droppingTransport{p.InProcess}
		return p, settings
	}))
}

func TestHandlerThatCannotStartIsReportedAndUsesNoAttempt(t *testing.T) {
	for name, source := range map[string]core.Capabilities{
		"Kafka": hosttest.Kafka(), "NATS": hosttest.NATS(), "RabbitMQ": hosttest.RabbitMQ(), "acks only": rig.AcksOnly(),
		"ack timeout": hosttest.Lease(), "counted ack timeout": hosttest.CountingLease(), "no redelivery": hosttest.Stream(),
	} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, source, func(t *testing.T, r *rig.Local) {
				if r.Store != nil {
					r.Wrap = rig.MemoryJournal()
				}
				var up atomic.Bool
				r.Start(downUntil(&up), host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "dead")))
				r.Send("a", "b")
				r.After(10 * time.Minute)
				r.Expect(`[!The command of "orders" cannot start] no database`, r.Headlines(), r.Health().Problems[0].Error)

				up.Store(true)
				runs := r.After(time.Minute)
				if len(runs) != 2 || !strings.Contains(runs[0], "#1@") || !strings.Contains(runs[1], "#1@") {
					t.Errorf("got the runs %v, want a first attempt of each message", runs)
				}
				r.Expect("[] []", r.Headlines(), r.Broker.Published("dead"))
			})
		})
	}
}

func TestOutageWithoutAJournalNeverCountsTowardTheSnoozeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up atomic.Bool
		r := rig.NewLocalWithoutJournal(t, hosttest.Session())
		dropOverflow(r)
		r.Start(downUntil(&up), host.MaxAttempts(1), host.Lossy())
		r.Send("a")
		r.After(25 * time.Minute)
		up.Store(true)
		r.Expect("1 []", len(r.After(time.Minute)), r.Broker.Published("dead"))
	})
}

func TestSourceThatDropsOverflowIsReadWhileTheHandlerCannotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 100
		var up atomic.Bool
		r := rig.NewLocal(t, hosttest.Session(), true)
		dropOverflow(r)
		r.Start(downUntil(&up), host.MaxAttempts(1))
		for i := range messages {
			r.Send(fmt.Sprint("m", i))
			r.After(300 * time.Millisecond)
			r.Expect(fmt.Sprint(i+1), r.Acked())
		}
		if claimed := r.Counts().Counters.InWork; claimed > messages/10 {
			t.Errorf("%d messages are claimed, so a healthy replica could not run them", claimed)
		}
		up.Store(true)
		r.Expect(fmt.Sprint(messages, " []"), len(r.After(time.Minute)), r.DeadLetters())
	})
}

func TestHostIsUnreadyWhileAHandlerCannotStart(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.NATS(), func(t *testing.T, r *rig.Local) {
		var up atomic.Bool
		r.Start(downUntil(&up), host.MaxAttempts(1))
		r.Send("a")
		r.Sub.Pause() // the problem lasts although no message is tried
		r.After(time.Minute)
		h := r.Health()
		r.Expect("false false true", r.Ready(), h.Ready, strings.Contains(h.Problems[0].Advice, "environment"))

		up.Store(true)
		r.Expect("true true", r.Ready(), r.Health().Ready)
	})
}

func TestOnlyItsOwnTypeWaitsForAHandlerThatCannotStart(t *testing.T) {
	for name, source := range map[string]core.Capabilities{"Kafka": hosttest.Kafka(), "NATS": hosttest.NATS(), "MQTT": hosttest.Session()} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, source, func(t *testing.T, r *rig.Local) {
				var up atomic.Bool
				var orders atomic.Int32
				rules := []host.Rule{host.TypeHeader("type"), host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "dead"))}
				if name == "MQTT" {
					dropOverflow(r)
					if r.Store == nil { // startup refuses any other subscription
						rules = append(rules, host.Lossy())
					}
				}
				router := host.HandleTypes(r.Declare(), rules...)
				host.On(router, "mail", downUntil(&up))
				host.On(router, "order", func(context.Context, *rig.RawMessage) error {
					orders.Add(1)
					return nil
				})
				r.Serve(t)
				for i := range 5 {
					r.Broker.Deliver("orders", hosttest.Text("m").With("type", "mail"), hosttest.Text("o").With("type", "order"))
					r.After(100 * time.Millisecond)
					r.Expect(fmt.Sprint(i+1), orders.Load())
					if r.Store != nil { // the waiting messages must not fill the window
						r.Expect(fmt.Sprint(2*(i+1)), r.Acked())
					}
					r.After(10 * time.Second)
				}
				up.Store(true)
				r.After(time.Minute)
				r.Expect("10 []", r.Counts().Counters.Acked, r.Broker.Published("dead"))
			})
		})
	}
}

func TestShutdownLeavesMessagesUnackedWhileTheHandlerCannotStart(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Kafka(), func(t *testing.T, r *rig.Local) {
		r.Start(downUntil(new(atomic.Bool)), host.MaxAttempts(1))
		r.Send("a")
		r.After(time.Minute)
		began := time.Now()
		r.ShutDown(t)
		synctest.Wait()
		r.Expect("0 0s", r.Acked(), r.StopTook(began))
	})
}

func TestMessagesKeepTheirOrderWhileTheHandlerCannotStart(t *testing.T) {
	for name, rules := range map[string][]host.Rule{
		"one worker": nil,
		"by key":     {host.Workers(4), host.ByKey(), host.AllowReordering()},
		"keep order": {host.Workers(4), host.ByKey(), host.KeepOrder()},
	} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, hosttest.Kafka(), func(t *testing.T, r *rig.Local) {
				var up atomic.Bool
				r.Start(downUntil(&up), append(rules, host.MaxAttempts(1))...)
				var sent []string
				for i := range 30 {
					sent = append(sent, fmt.Sprint("k", i))
					r.Send(sent[i])
					r.After(7 * time.Second)
				}
				up.Store(true)
				var handled []string
				for _, run := range r.After(time.Minute) {
					payload, _, _ := strings.Cut(run, "#")
					handled = append(handled, payload)
				}
				r.Expect(fmt.Sprint(sent), handled)
			})
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// fleet runs replicas that crash on the message "boom", and restarts them with a backoff, as Kubernetes does.
type fleet struct {
	source core.Capabilities
	// rebalance is how long the broker delivers nothing after a crash.
	rebalance time.Duration
	replicas  int
	unshared  bool

	broker  *hosttest.Broker
	db      *memjournal.Database
	crashes atomic.Int32
}

func (f *fleet) supervise(ctx context.Context, t *testing.T, name string) {
	for delay := time.Duration(0); ctx.Err() == nil; delay = max(10*time.Second, 2*delay) {
		f.runReplica(ctx, t, name)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

func (f *fleet) runReplica(ctx context.Context, t *testing.T, name string) {
	j := f.db.Open(name, nil)
	defer j.Kill()
	var journal host.Journal = j
	if f.unshared {
		journal = j.Alone()
	}
	s := rig.NewService(t, host.WithJournal(journal))
	orders := s.Endpoint("in", f.broker.Plugin(f.source), nil).Subscription("orders")
	host.Handle(orders, func(ctx context.Context, m *rig.RawMessage) error {
		if string(m.Value) == "boom" {
			time.Sleep(time.Millisecond)
			f.crashes.Add(1)
			f.broker.Hold("orders")
			time.AfterFunc(f.rebalance, func() { f.broker.Resume("orders") })
			j.Kill()
			s.Abort()
		}
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Second):
		}
		return ctx.Err()
	}, host.Workers(4))
	_ = s.Run(ctx) // Run returns an error after each crash
}

func TestMessageCrashesAServiceFourTimes(t *testing.T) {
	for name, f := range map[string]*fleet{
		"NATS":                 {source: hosttest.NATS(), replicas: 3},
		"NATS, one replica":    {source: hosttest.NATS(), replicas: 1},
		"NATS, one host":       {source: hosttest.NATS(), replicas: 1, unshared: true},
		"RabbitMQ":             {source: hosttest.RabbitMQ(), replicas: 3},
		"no count":             {source: rig.AcksOnly(), replicas: 3, rebalance: 45 * time.Second},
		"no count, no waiting": {source: rig.AcksOnly(), replicas: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f.broker, f.db = hosttest.NewBroker(), memjournal.New()
				ctx, stop := context.WithCancel(t.Context())
				var replicas sync.WaitGroup
				for i := range f.replicas {
					replicas.Go(func() { f.supervise(ctx, t, fmt.Sprint(i)) })
					synctest.Wait()
				}
				time.Sleep(5 * time.Second)
				payloads := []string{"a", "b", "boom", "c", "d", "e"}
				for _, p := range payloads {
					f.broker.Deliver("orders", hosttest.Text(p))
				}
				time.Sleep(6 * time.Minute)
				stop()
				replicas.Wait()

				var dead []string
				for _, letter := range f.db.Contents().DeadLetters {
					dead = append(dead, string(letter.Message.Payload))
				}
				acks := 0
				for _, v := range f.broker.Verdicts("orders") {
					if v.Kind == core.VerdictAck {
						acks++
					}
				}
				if got, want := fmt.Sprint(f.crashes.Load(), dead, acks), "4 [boom] 6"; got != want {
					t.Errorf("got crashes, dead letters and acks %s, want %s\n%s", got, want, f.broker.Report())
				}
			})
		})
	}
}

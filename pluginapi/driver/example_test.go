// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

var transport = driver.Driver[struct{}]{
	Name: "chan", Version: "0.1.0",
	Capabilities: core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow},
	Publishing:   core.Publishing{Confirms: core.ConfirmQueued, Retains: core.RetainProcess, Headers: core.HeadersNativeBytes},
	Dial:         func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return new(session), nil },
}

type session struct{ queues sync.Map } // a real session would hold the broker's client

func (s *session) Read(_ context.Context, sub *driver.Subscription) error {
	return sub.Poll(func(ctx context.Context, _ pluginapi.Room) error {
		select {
		case m := <-s.queue(sub.Name):
			sub.Put(pluginapi.Delivery{Handle: m, Message: m})
		case <-ctx.Done():
		}
		return nil
	})
}

func (s *session) Settle(_ context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	for i, v := range verdicts {
		if v.Kind == core.VerdictRequeue {
			fail(i, s.add(v.Handle.(core.Message))) // fail ignores a nil error
		}
	}
}

func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i, m := range msgs {
		done(i, driver.Receipt(s.add(m.Message.Clone())))
	}
}

func (s *session) Close(context.Context) error { return nil }

func (s *session) queue(name string) chan core.Message {
	q, ok := s.queues.Load(name)
	if !ok {
		q, _ = s.queues.LoadOrStore(name, make(chan core.Message, 10_000))
	}
	return q.(chan core.Message)
}

func (s *session) add(m core.Message) error {
	select {
	case s.queue(m.Name) <- m:
		return nil
	default:
		return &pluginapi.Fault{Code: core.FaultExhausted, Transient: true, Message: "the queue is full"}
	}
}

// This transport keeps its queues in channels. A plugin's main function would call
// pluginapi.Serve(transport.Transport()); here it runs inside the host.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	h := host.New(host.WithLogger(slog.New(slog.DiscardHandler)))
	queues := h.Endpoint("queues", host.Plugin{Name: "chan", InProcess: transport.Transport()}, nil)
	jobs := host.To[[]byte](h, queues.To("jobs"))
	failed := false
	host.Handle(queues.Subscription("jobs"), func(_ context.Context, m *host.Message[[]byte]) error {
		if !failed {
			failed = true
			fmt.Printf("%s failed\n", m.Value)
			return host.Retry(nil)
		}
		fmt.Printf("%s done\n", m.Value)
		stop()
		return nil
	}, host.Lossy()) // a real service would keep its dead letters in a journal
	go func() {
		if h.WaitReady(ctx) == nil {
			_, _ = jobs.Publish(ctx, []byte("job 1")) // the expected output shows whether the publish worked
		}
	}()
	if err := h.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// job 1 failed
	// job 1 done
}

// groupClient stands for the client of a broker with consumer groups.
type groupClient interface {
	OnRevoking(func(partitions []string)) // the rebalance waits for the callback
	OnLost(func(partition string))
	Commit(partitions []string)
	Heartbeat(ctx context.Context) error
}

const (
	sessionTimeout   = 30 * time.Second
	rebalanceTimeout = time.Minute
	commitTimeout    = 5 * time.Second
)

var _ = watchGroup // watchGroup exists only for the guide to quote

func watchGroup(ctx context.Context, client groupClient, sub *driver.Subscription, logger *slog.Logger) {
	client.OnRevoking(func(partitions []string) {
		ctx, cancel := context.WithTimeout(ctx, rebalanceTimeout-commitTimeout)
		defer cancel()
		if err := sub.HandOver(ctx, partitions...); err != nil {
			logger.Warn("handlers did not finish before the rebalance", "error", err)
		}
		client.Commit(partitions)
	})
	client.OnLost(sub.Revoke)
	sub.OnConfirm(func(ctx context.Context) (time.Duration, error) {
		return sessionTimeout, client.Heartbeat(ctx)
	})
}

// strictSession stands for a session whose broker does not create queues.
type strictSession struct{ session }

var _ pluginapi.DestinationFinder = (*strictSession)(nil)

func (s *strictSession) FindDestination(_ context.Context, to pluginapi.Target) error {
	if _, ok := s.queues.Load(to.Name); !ok {
		return &core.Fault{Code: core.FaultNotFound, Message: "there is no such queue; create it"}
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-queue is a transport for package queuebroker. Its setting "defect"
// plants one of the mistakes that are easy to make with package driver.
package main

import (
	"context"
	"errors"
	"net"
	"net/rpc"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/testkit/faulty/queuebroker"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const pollInterval = 20 * time.Millisecond

type settings struct {
	Address  string        `json:"address"`
	Lease    core.Duration `json:"lease"`
	Delays   bool          `json:"delays,omitempty"`    // declare delayed requeues
	CountLag core.Duration `json:"count_lag,omitempty"` // backdates the backlog count's timestamp (CountedAt) by this much
	Defect   string        `json:"defect,omitempty"`
}

type session struct {
	*settings
	conn   *net.TCPConn
	client *rpc.Client
}

type handle struct {
	queue string
	id    int
}

func main() {
	pluginapi.Serve(driver.Driver[settings]{
		Name: "queue", Version: "0.1.0",
		Capabilities: core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Unsettled: core.UnsettledOnTimeout, MaxHold: time.Hour, OrdersKeys: true},
		Publishing:   core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes, MaxDelay: time.Hour},
		ListsQueues:  true, ChangesQueues: true,
		Dial: dial,
		CheckSource: func(s *settings, r pluginapi.Registration, source *driver.Source) error {
			source.Capabilities.MaxHold = time.Duration(s.Lease)
			source.Capabilities.OrdersKeys = r.KeepOrder && s.Defect == "claims-key-order"
			if !s.Delays {
				source.Capabilities.Requeue = core.RequeueNone
			}
			return nil
		},
	}.Transport())
}

func dial(ctx context.Context, e driver.Endpoint[settings]) (driver.Session, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", e.Settings.Address)
	if err != nil {
		return nil, err
	}
	return &session{e.Settings, conn.(*net.TCPConn), rpc.NewClient(conn)}, nil
}

func (s *session) call(method string, r queuebroker.Request) (reply queuebroker.Reply, err error) {
	err = s.client.Call("Broker."+method, r, &reply)
	switch {
	case !errors.Is(err, queuebroker.ErrNoQueue):
		return reply, err
	case s.Defect == "missing-is-invalid":
		return reply, &core.Fault{Code: core.FaultInvalid, Message: err.Error()}
	}
	return reply, &core.Fault{Code: core.FaultNotFound, Message: err.Error() + "; create it"}
}

func (s *session) Read(_ context.Context, sub *driver.Subscription) error {
	if _, err := s.call("Find", queuebroker.Request{Queue: sub.Name}); err != nil {
		return err
	}
	sub.OnBacklogStats(func(context.Context) (pluginapi.Stats, error) { return s.backlog(sub.Name) })
	if s.Defect != "keeps-leases" {
		sub.OnHandBack(func(_ context.Context, handles []any) error {
			r := queuebroker.Request{Queue: sub.Name}
			for _, h := range handles {
				r.IDs = append(r.IDs, h.(handle).id)
			}
			_, err := s.call("Release", r)
			return err
		})
	}
	return sub.Poll(func(ctx context.Context, _ pluginapi.Room) error {
		if !backoff.Sleep(ctx, pollInterval) {
			return nil
		}
		reply, err := s.call("Receive", queuebroker.Request{Queue: sub.Name, Lease: time.Duration(s.Lease), Consumer: os.Getpid()})
		for _, m := range reply.Messages {
			d := pluginapi.Delivery{
				Handle: handle{sub.Name, m.ID}, Identity: []byte(strconv.Itoa(m.ID)),
				Message: core.Message{Name: sub.Name, Payload: m.Payload, Headers: m.Headers},
			}
			if s.Defect != "delivers-no-error" {
				d.LastError = s.lastError(&m)
			}
			sub.Put(d)
		}
		return err
	})
}

func (s *session) Settle(_ context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	for i, v := range verdicts {
		h := v.Handle.(handle)
		method := "Delete"
		if v.Kind == core.VerdictRequeue {
			method = "Release"
		}
		_, err := s.call(method, queuebroker.Request{Queue: h.queue, IDs: []int{h.id}, Delay: v.Delay, Error: v.LastError})
		if s.Defect != "ignores-failed-acks" {
			fail(i, err)
		}
	}
}

// Send assumes that all messages have the same destination.
func (s *session) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	r := queuebroker.Request{Queue: msgs[0].Message.Name}
	for i := range msgs {
		m := &msgs[i].Message
		r.Messages = append(r.Messages, queuebroker.Message{Payload: m.Payload, Headers: m.Headers, Due: time.Now().Add(msgs[i].DeliverAfter)})
	}
	reply, err := s.call("Send", r)
	switch {
	case s.Defect == "confirms-failed-send":
		err = nil
	case s.Defect == "outage-is-internal" && err != nil:
		err = &core.Fault{Code: core.FaultInternal, Message: err.Error()}
	case s.Defect == "ignores-failed-entries":
		reply.Failed = nil
	}
	for i := range msgs {
		if slices.Contains(reply.Failed, i) {
			done(i, pluginapi.Refused(&core.Fault{Code: core.FaultTooLarge, Message: "the message exceeds the queue's limit"}))
			continue
		}
		done(i, driver.Receipt(err))
	}
}

func (s *session) FindDestination(_ context.Context, to pluginapi.Target) error {
	if s.Defect == "finds-everything" {
		return nil
	}
	_, err := s.call("Find", queuebroker.Request{Queue: to.Name})
	return err
}

func (s *session) FindSource(ctx context.Context, source pluginapi.Registration) error {
	return s.FindDestination(ctx, pluginapi.Target{Name: source.Name})
}

func (s *session) AbortPublishes(context.Context) error {
	if s.Defect != "aborts-without-reset" {
		_ = s.conn.SetLinger(0) // it fails only if the connection is closed already
	}
	if err := s.conn.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

func (s *session) backlog(queue string) (stats pluginapi.Stats, _ error) {
	stats.CountedAt = time.Now().Add(-time.Duration(s.CountLag))
	reply, err := s.call("List", queuebroker.Request{Queue: queue})
	for _, m := range reply.Messages {
		switch {
		case s.omits(&m):
		case stateOf(&m) == pluginapi.QueuedDelayed:
			stats.Delayed++
		default:
			stats.Backlog++
		}
	}
	return stats, err
}

// omits reports whether the defect leaves m out of the backlog.
func (s *session) omits(m *queuebroker.Message) bool {
	switch s.Defect {
	case "backlog-omits-unread":
		return m.Attempts == 0
	case "backlog-omits-unacked":
		return m.Consumer != 0
	case "backlog-omits-dead-consumer":
		return m.Consumer != 0 && m.Consumer != os.Getpid()
	case "backlog-omits-retries":
		return stateOf(m) == pluginapi.QueuedRetrying
	case "backlog-omits-delayed":
		return stateOf(m) == pluginapi.QueuedDelayed
	}
	return false
}

func (s *session) Close(context.Context) error { return s.client.Close() }

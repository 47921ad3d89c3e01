// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// Backoff for Receive during an outage.
const (
	firstPause = 50 * time.Millisecond
	lastPause  = time.Second
)

// subscription reads one stream as one consumer of a group.
type subscription struct {
	conn                    *conn
	stream, group, consumer string
	hold                    time.Duration

	waiter   *redis.Client // waits for new entries
	waiterID atomic.Int64  // of its connection on the server
	woken    chan struct{} // capacity 1: there is something for Receive
	leases   leases
	outage   atomic.Pointer[core.Fault] // why Receive is backing off, or nil
	closing  sync.Once

	// Used only by Receive.
	look  time.Time // when to next scan for expired holds
	pause time.Duration
}

func newSubscription(c *conn, r pluginapi.Registration, group string) *subscription {
	s := &subscription{
		conn: c, stream: r.Name, group: group,
		consumer: fmt.Sprintf("%s-%d", c.consumer, r.ID), // two registrations may share a group
		hold:     time.Duration(c.endpoint.settings.Hold),
		woken:    make(chan struct{}, 1),
		leases:   leases{byID: make(map[string]*lease)},
		pause:    firstPause,
	}
	s.waiter = s.newWaiter()
	return s
}

// Profiles returns the inspected capabilities, narrowed to those the server supports.
func (s *subscription) Profiles() []core.Capabilities {
	return []core.Capabilities{capabilities(s.stream, s.hold, s.conn.durable)}
}

// Receive waits for deliveries. It reports a void before the entry's redelivery.
func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	for ctx.Err() == nil {
		var b pluginapi.Batch
		var due bool
		if b.Voids, due = s.leases.expire(time.Now()); due {
			s.look = time.Time{}
		}
		var err error
		switch {
		case room.Messages > 0:
			err = s.take(ctx, room, &b)
		case len(b.Voids) == 0:
			s.sleep(ctx, s.leases.next(time.Now().Add(poll)))
		}
		if err = s.survive(ctx, err, &b); err != nil || len(b.Voids)+len(b.Reports)+len(b.Deliveries) > 0 {
			return b, err
		}
	}
	return pluginapi.Batch{}, ctx.Err()
}

// take fetches due and new entries, and blocks if there are none. Finding due entries
// scans the pending list, so it does that only when a local lease expires and once per
// poll interval.
func (s *subscription) take(ctx context.Context, room pluginapi.Room, b *pluginapi.Batch) error {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerLimit)
	defer cancel()
	now := time.Now()
	look := !now.Before(s.look)
	t, err := s.runTake(limited, room, look)
	if err != nil {
		return err
	}
	if look && !t.full { // else there may be more
		s.look = now.Add(poll)
	}
	for _, id := range t.deleted {
		b.Reports = append(b.Reports, pluginapi.Report{Position: id, Fault: &core.Fault{
			Code:    core.FaultNotFound,
			Message: "entry was deleted from stream " + s.stream + " while it was pending; it does not come again",
		}})
	}
	if len(t.entries)+len(t.deleted)+len(b.Voids) == 0 {
		t.entries, err = s.await(ctx, s.leases.next(s.look))
	}
	s.deliver(t.entries, b)
	return err
}

// deliver converts entries to deliveries and voids earlier deliveries of them.
func (s *subscription) deliver(entries []entry, b *pluginapi.Batch) {
	until := time.Now().Add(s.hold)
	for _, e := range entries {
		m, fault := messageOf(s.stream, e.fields)
		handle, voids := s.leases.add(e, until)
		b.Voids = append(b.Voids, voids...)
		b.Deliveries = append(b.Deliveries, pluginapi.Delivery{
			Handle:      handle,
			Message:     m,
			Attempt:     uint32(min(e.count, math.MaxUint32)),
			Identity:    []byte(e.id),
			PublishedAt: timeOf(e.id),
			Undecodable: fault,
		})
	}
}

// survive backs off after a transient error and returns any other. Deleting a group
// also deletes its pending list.
func (s *subscription) survive(ctx context.Context, err error, b *pluginapi.Batch) error {
	if err == nil {
		s.pause = firstPause
		s.outage.Store(nil)
		return nil
	}
	fault := s.conn.fault(err)
	switch {
	case code(err) == "NOGROUP":
		b.Voids = append(b.Voids, pluginapi.Void{All: true})
		return fault
	case !fault.Transient || errors.Is(err, redis.ErrClosed):
		return fault
	}
	s.outage.Store(fault)
	s.sleep(ctx, time.Now().Add(s.pause))
	s.pause = min(2*s.pause, lastPause)
	return nil
}

// Close leaves unacked entries pending. They are redelivered when their hold expires.
func (s *subscription) Close(ctx context.Context) error {
	var err error
	s.closing.Do(func() {
		err = s.runLeave(ctx)
		s.conn.forget(s)
		_ = s.waiter.Close()
	})
	if err != nil && code(err) != "NOGROUP" {
		return s.conn.fault(err)
	}
	return nil
}

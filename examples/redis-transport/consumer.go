// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// consumer reads one stream as one member of a group.
type consumer struct {
	session             *session
	sub                 *driver.Subscription
	stream, group, name string
	hold                time.Duration

	waiter   *redis.Client // a separate connection for blocking reads of new entries
	waiterID atomic.Int64  // the server's ID for the waiter's connection
	woken    chan struct{} // interrupts a blocking read when a requeue makes the next scan due earlier
	nextPoll time.Time

	mu  sync.Mutex
	due []time.Time // the due times of this consumer's requeued entries, sorted
}

// Read creates the stream and group if they do not exist, and consumes from them.
func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	o, err := s.settings.options(sub.Registration)
	if err != nil {
		return err
	}
	start := map[string]string{"beginning": "0", "end": "$"}[o.Start]
	if err := s.client.XGroupCreateMkStream(ctx, sub.Name, o.Group, start).Err(); err == nil {
		sub.SourceLost() // a new group has no pending entries
	} else if code(err) != "BUSYGROUP" {
		return s.classify(err)
	}
	// The consumer name is unique, so that no other consumer, even after a restart, can requeue its deliveries.
	host, _ := os.Hostname()
	c := &consumer{
		session: s, sub: sub, stream: sub.Name, group: o.Group, hold: time.Duration(s.settings.Hold),
		name: fmt.Sprintf("%s-%d-%s", host, os.Getpid(), rand.Text()[:8]), woken: make(chan struct{}, 1),
	}
	c.waiter = c.newWaiter()
	defer func() { // if leaving the group fails, only an idle consumer is left behind
		leaveScript.Run(context.WithoutCancel(ctx), s.client, []string{c.stream}, c.group, c.name)
		_ = c.waiter.Close()
	}()
	sub.Capabilities.Durable = s.durable
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		err := c.fetch(ctx, room)
		if code(err) == "NOGROUP" {
			sub.SourceLost()
		}
		return s.classify(err)
	})
}

// fetch takes due and new entries, and blocks if there are none. Finding due entries requires a scan of
// the pending list, so it scans only when one of its own requeues is due, and once per poll interval.
func (c *consumer) fetch(ctx context.Context, room pluginapi.Room) error {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), replyTimeout)
	defer cancel()
	now := time.Now()
	scan := !now.Before(c.nextScan(now))
	t, err := c.runTake(limited, room, scan)
	if err != nil {
		return err
	}
	if scan && !t.full { // after a full batch, more entries may be due, so keep scanning
		c.nextPoll = now.Add(poll)
	}
	for _, id := range t.deleted {
		c.sub.Report(pluginapi.Report{Position: id, Fault: &core.Fault{
			Code: core.FaultNotFound, Message: "entry was deleted from stream " + c.stream + " while it was pending; it does not come again",
		}})
	}
	if len(t.entries)+len(t.deleted) == 0 {
		t.entries, err = c.await(ctx, c.nextScan(now))
	}
	batch := make([]pluginapi.Delivery, len(t.entries))
	for i, e := range t.entries {
		m, fault := messageOf(c.stream, e.fields)
		batch[i] = pluginapi.Delivery{
			Handle: handle{c, e.id, e.count}, Message: m, Undecodable: fault,
			Attempt: uint32(min(e.count, math.MaxUint32)), Identity: []byte(e.id), PublishedAt: timeOf(e.id),
		}
	}
	c.sub.Put(batch...)
	return err
}

// nextScan returns when to scan the pending list, and forgets the due times up to now.
func (c *consumer) nextScan(now time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.due) > 0 && !c.due[0].After(now) {
		c.due, c.nextPoll = c.due[1:], now
	}
	if len(c.due) > 0 && c.due[0].Before(c.nextPoll) {
		return c.due[0]
	}
	return c.nextPoll
}

// scanAfter schedules a scan for a requeued entry. The server counts whole milliseconds.
func (c *consumer) scanAfter(delay time.Duration) {
	at := time.Now().Add(delay + time.Millisecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	i, _ := slices.BinarySearchFunc(c.due, at, time.Time.Compare)
	c.due = slices.Insert(c.due, i, at)
	select {
	case c.woken <- struct{}{}:
	default:
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
)

const (
	sendInterval = 15 * time.Millisecond
	// The backlogs are bounded, so that a slow machine catches up soon after a fault.
	keyBacklog     = 10
	paymentBacklog = 30
)

var errRollBack = errors.New("scripted rollback")

// startLoad sends jobs and payments until the returned function is called.
func (c *cluster) startLoad() (stop func()) {
	c.books.unbooked = map[int]bool{}
	var backlog [keys][]int
	var senders sync.WaitGroup
	stopped := make(chan struct{})
	for _, send := range []func(){func() { c.sendJob(&backlog) }, c.sendPayment} {
		senders.Go(func() {
			for tick := time.Tick(sendInterval); ; send() {
				select {
				case <-tick:
				case <-stopped:
					return
				}
			}
		})
	}
	return sync.OnceFunc(func() { close(stopped); senders.Wait() })
}

// sendJob skips an ID whose key is far behind, so that the other keys stay busy during a fault.
func (c *cluster) sendJob(backlog *[keys][]int) {
	var id int
	var skip bool
	c.locked(func() {
		id, c.jobs.messages = len(c.jobs.messages), append(c.jobs.messages, message{})
		backlog[id%keys] = slices.DeleteFunc(backlog[id%keys], func(id int) bool { return c.jobs.messages[id].rank > 0 })
		skip = len(backlog[id%keys]) >= keyBacklog && id >= c.forced
	})
	if skip {
		return
	}
	backlog[id%keys] = append(backlog[id%keys], id)
	if _, err := c.sender.Publish(c.ctx, id, host.WithOptions(object{"key": strconv.Itoa(id % keys)})); err != nil {
		c.cancel(fmt.Errorf("send job %d: %w", id, err))
	}
	c.locked(func() { c.jobs.messages[id].accepted = true })
}

// probeKeys sends new jobs to every key, whatever its backlog. A key that has just moved has its
// earlier jobs in the journal, and its new replica must not let these overtake them.
func (c *cluster) probeKeys() { c.locked(func() { c.forced = len(c.jobs.messages) + 2*keys }) }

// sendPayment runs one transaction. The table of payments shows whether a failed commit took effect.
func (c *cluster) sendPayment() {
	id := -1
	c.locked(func() {
		if len(c.books.unbooked) < paymentBacklog {
			id, c.books.sent = c.books.sent, c.books.sent+1
			if !mixed.script(id).dies() {
				c.books.unbooked[id] = true
			}
		}
	})
	if id < 0 {
		return
	}
	err := pgx.BeginFunc(c.ctx, c.pool, func(tx pgx.Tx) error { return c.insertPayment(tx, id) })
	c.locked(func() {
		if err != nil {
			delete(c.books.unbooked, id)
		}
		if errors.Is(err, errRollBack) {
			c.books.rolledBack++
		}
	})
}

// insertPayment publishes every seventh payment twice, and fails every fifth. Each of those gets
// all the scripts in turn.
func (c *cluster) insertPayment(tx pgx.Tx, id int) error {
	if _, err := tx.Exec(c.ctx, "INSERT INTO payments VALUES ($1)", id); err != nil {
		return err
	}
	publish := func(opts ...host.SendOption) error {
		return host.PublishTx(c.ctx, c.journal.Tx(tx), core.Destination{Endpoint: "source", Name: c.config.Prefix + paymentsTopic}, id, opts...)
	}
	var err error
	sameID := host.WithHeader(core.IDHeader, strconv.Itoa(id))
	if id%7 == 0 {
		err = errors.Join(publish(sameID), publish(sameID))
	} else {
		err = publish()
	}
	if err == nil && id%5 == 0 {
		return errRollBack
	}
	return err
}

// catchUp waits for all messages so far, so that the next fault cannot free one that is stuck.
func (c *cluster) catchUp() {
	c.t.Helper()
	var jobs, payments, next int
	c.locked(func() { jobs, payments = len(c.jobs.messages), c.books.sent })
	defer func() {
		if c.t.Failed() && next < jobs {
			c.locked(func() { c.t.Log("the first unfinished job is", c.jobs.describe(next)) })
		}
	}()
	c.await("the jobs to finish", func() bool {
		for next < jobs && (c.jobs.messages[next].rank > 0 || !c.jobs.messages[next].accepted) {
			next++
		}
		return next == jobs
	})
	c.await("the payments' receipts", func() bool {
		return !slices.ContainsFunc(slices.Collect(maps.Keys(c.books.unbooked)), func(id int) bool { return id < payments })
	})
}

// drain waits until no message is left anywhere, in the order in which a payment travels.
func (c *cluster) drain() {
	c.t.Helper()
	const outboxIsEmpty = "SELECT NOT EXISTS (SELECT FROM longshore.outbox)"
	check(c.t, c.poll(outboxIsEmpty))
	c.broker.AwaitBacklog(c.config.Prefix+jobsTopic, serviceName, 0)
	c.broker.AwaitBacklog(c.config.Prefix+paymentsTopic, serviceName, 0)
	c.await("an empty journal", func() bool {
		stats, err := c.journal.LocalStats(c.ctx)
		return err == nil && len(stats) == 0
	})
	check(c.t, c.poll(outboxIsEmpty))
	c.broker.AwaitBacklog(c.config.Prefix+paymentsTopic, "peer", 0)
	c.broker.AwaitBacklog(c.config.Prefix+receiptsTopic, "peer", 0)
}

// audit checks and reports what became of the messages.
func (c *cluster) audit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	rows, _ := c.pool.Query(c.ctx, "SELECT id FROM payments") // CollectRows returns the error
	committed, err := pgx.CollectRows(rows, pgx.RowTo[int])
	check(c.t, err)
	rows, _ = c.pool.Query(c.ctx, "SELECT number, payment FROM bookings")
	bookings, err := pgx.CollectRows(rows, pgx.RowToStructByPos[receipt])
	check(c.t, err)
	dead := c.readDeadLetters()

	var sum totals
	broken := slices.Concat(c.jobs.audit(&sum), c.jobs.wrongEndings(), c.books.audit(committed, bookings, dead))
	c.t.Logf("jobs: %d, of which %d were stored; %d lost, %d out of order, %d duplicated",
		sum.messages, c.jobs.storedTotal, sum.lost+sum.wronglyLost, sum.outOfOrder, sum.duplicated)
	c.t.Logf("payments: %d committed, %d rolled back, %d duplicates published; %d booked, %d dead letters; receipts: %d, and %d duplicates",
		len(committed), c.books.rolledBack, c.books.payments.duplicates, len(bookings), len(dead), len(c.books.receipts.ids), c.books.receipts.duplicates)
	if len(broken) > 0 {
		c.t.Errorf("%d messages broke a guarantee:\n%s", len(broken), strings.Join(broken[:min(len(broken), 20)], "\n"))
	}
}

// readDeadLetters records those of jobs, and returns those of payments.
func (c *cluster) readDeadLetters() (payments map[int]bool) {
	payments = map[int]bool{}
	for page := (journal.Page{Limit: 1000}); ; {
		letters, err := c.journal.Admin().DeadLetters(c.ctx, journal.DeadLetterFilter{}, page)
		check(c.t, err)
		if len(letters) == 0 {
			return payments
		}
		for _, l := range letters {
			id, err := strconv.Atoi(string(l.Message.Payload))
			check(c.t, err)
			page.After = l.ID
			if l.Subscription == c.config.Prefix+jobsTopic {
				c.jobs.record(eventDead, id)
			} else {
				payments[id] = true
			}
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/history"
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

// sendJob sends the next job. It skips the ID if its key has a full backlog, so that the other keys stay busy.
func (c *cluster) sendJob(backlog *[keys][]int) {
	var id int
	var skip bool
	c.locked(func() {
		id, c.jobs.messages = len(c.jobs.messages), append(c.jobs.messages, message{})
		backlog[id%keys] = slices.DeleteFunc(backlog[id%keys], func(id int) bool { return c.jobs.messages[id].released })
		skip = len(backlog[id%keys]) >= keyBacklog && id >= c.forced
	})
	if skip {
		return
	}
	_, err := c.sender.Publish(c.ctx, id, c.broker.withKey(strconv.Itoa(id%keys)))
	if err == nil {
		backlog[id%keys] = append(backlog[id%keys], id)
	} else if !c.broker.crashes {
		c.cancel(fmt.Errorf("send job %d: %w", id, err))
	}
	c.locked(func() { c.jobs.published(id, err) })
}

// probeKeys makes the load send new jobs for every key, even if its backlog is full. This tests that new
// jobs do not overtake those in the journal when their key has just moved to another replica.
func (c *cluster) probeKeys() { c.locked(func() { c.forced = len(c.jobs.messages) + 2*keys }) }

// sendPayment commits one payment. If the commit fails, the payments table shows whether it took effect.
func (c *cluster) sendPayment() {
	id := -1
	c.locked(func() {
		if len(c.unbooked) < paymentBacklog {
			id = len(c.payments.messages)
			c.payments.messages = append(c.payments.messages, message{})
			if !mixed.script(id).dies() {
				c.unbooked[id] = true
			}
		}
	})
	if id < 0 {
		return
	}
	err := pgx.BeginFunc(c.ctx, c.pool, func(tx pgx.Tx) error { return c.insertPayment(tx, id) })
	c.locked(func() {
		if err != nil {
			delete(c.unbooked, id)
		}
		if errors.Is(err, errRollBack) {
			c.rolledBack++
		}
	})
}

// insertPayment publishes every seventh payment twice, and rolls back every fifth. With these intervals,
// both cases occur with every scripted handler result.
func (c *cluster) insertPayment(tx pgx.Tx, id int) error {
	if _, err := tx.Exec(c.ctx, "INSERT INTO payments VALUES ($1)", id); err != nil {
		return err
	}
	publish := func(opts ...host.SendOption) error {
		opts = append(opts, c.config.outboxOptions()...)
		return host.PublishTx(c.ctx, c.journal.Tx(tx), core.Destination{Endpoint: "source", Name: c.broker.paymentsTo}, id, opts...)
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

// catchUp waits for all messages sent so far. Otherwise the next fault could unblock a stuck message and hide a bug.
func (c *cluster) catchUp() {
	c.t.Helper()
	var jobs, payments, next int
	c.locked(func() { jobs, payments = len(c.jobs.messages), len(c.payments.messages) })
	defer func() {
		if c.t.Failed() && next < jobs {
			c.locked(func() { c.t.Log("the first unfinished job is", c.jobs.describe(next)) })
		}
	}()
	// Each message has its own timeout, because a busy machine needs longer for the whole backlog.
	for ; next < jobs; next++ {
		c.await("the jobs to finish", func() bool { return c.jobs.messages[next].released || !c.jobs.messages[next].accepted })
	}
	for id := range payments {
		c.await("the payments' receipts", func() bool { return !c.unbooked[id] })
	}
}

// drain waits until the outbox, the broker and the journal are empty. A payment passes through them in that order.
func (c *cluster) drain() {
	c.t.Helper()
	const outboxIsEmpty = "SELECT NOT EXISTS (SELECT FROM longshore.outbox)"
	check(c.t, c.poll(outboxIsEmpty))
	c.broker.awaitEmpty(c.config.topic(jobsTopic), serviceName)
	c.broker.awaitEmpty(c.config.topic(paymentsTopic), serviceName)
	c.await("an empty journal", func() bool {
		stats, err := c.journal.LocalStats(c.ctx)
		return err == nil && len(stats) == 0
	})
	check(c.t, c.poll(outboxIsEmpty))
	c.broker.awaitEmpty(c.broker.peerPayments, peerGroup)
	c.broker.awaitEmpty(c.config.topic(receiptsTopic), peerGroup)
}

// audit checks the histories of jobs and payments, and logs their totals.
func (c *cluster) audit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readBooks()
	c.readDeadLetters()
	var jobs, payments totals
	c.jobs.audit(c.t, &jobs)
	c.jobs.checkEndings(c.t)
	c.payments.audit(c.t, &payments)
	c.payments.checkEndings(c.t)
	c.t.Logf("jobs: %v; %d were stored", jobs, c.jobs.storedTotal)
	c.t.Logf("payments: %v; %d more were rolled back; %d receipts arrived", payments, c.rolledBack, c.receipts)
}

// readBooks records the transactions that were committed: the test's payments, and their bookings.
func (c *cluster) readBooks() {
	rows, _ := c.pool.Query(c.ctx, "SELECT id FROM payments") // CollectRows returns the error
	committed, err := pgx.CollectRows(rows, pgx.RowTo[int])
	check(c.t, err)
	for _, id := range committed {
		c.payments.add(history.Event{Kind: history.Committed, Message: messageName(id), Key: paymentsTopic, Version: id})
		c.payments.published(id, nil)
	}
	rows, _ = c.pool.Query(c.ctx, "SELECT number, payment FROM bookings ORDER BY number")
	bookings, err := pgx.CollectRows(rows, pgx.RowToStructByPos[receipt])
	check(c.t, err)
	for _, r := range bookings {
		c.payments.record(0, eventBooked, r.Payment)
		c.payments.add(history.Event{Kind: history.Committed, Message: r.name(), Key: receiptsTopic, Version: r.Number})
	}
}

// readDeadLetters records the dead letters of jobs and payments.
func (c *cluster) readDeadLetters() {
	for page := (journal.Page{Limit: 1000}); ; {
		letters, err := c.journal.Admin().DeadLetters(c.ctx, journal.DeadLetterFilter{}, page)
		check(c.t, err)
		if len(letters) == 0 {
			return
		}
		for _, l := range letters {
			id, err := strconv.Atoi(string(l.Message.Payload))
			check(c.t, err)
			page.After = l.ID
			if l.Subscription == c.config.topic(jobsTopic) {
				c.jobs.record(0, eventDead, id)
			} else {
				c.payments.record(0, eventDead, id)
			}
		}
	}
}

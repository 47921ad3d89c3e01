// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// The verdicts of the SQL function settle.
const (
	actionAck     = "a"
	actionExtend  = "e"
	actionRequeue = "r"
	actionUndo    = "u" // requeues a message that no handler has failed, and refunds the attempt
)

var errOtherServer = &core.Fault{
	Code: core.FaultConflict, Message: "PostgreSQL has restarted or failed over since the message was fetched, so it runs again at no cost in attempts",
}

// change is a verdict for one delivery.
type change struct {
	handle
	action string
	after  time.Duration // the delay until the message is due again
}

func (s *session) Settle(ctx context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	changes := make([]change, len(verdicts))
	for i, v := range verdicts {
		changes[i] = change{handle: v.Handle.(handle), action: actionAck} // a reject also deletes the message
		switch v.Kind {
		case core.VerdictRequeue:
			changes[i].action, changes[i].after = actionRequeue, v.Delay
			if v.Refund {
				changes[i].action = actionUndo
			}
		case core.VerdictExtend:
			changes[i].action, changes[i].after = actionExtend, v.Hold
		default:
		}
	}
	group := changes[len(changes)-1].group
	if r := s.poller.readerOf(group); r != nil {
		defer r.wakeForRetry(changes)
		done := r.pacer.await(ctx, changes)
		defer done()
	}
	s.lastErrors.save(ctx, verdicts)
	results, err := s.db.settle(ctx, changes)
	for i, c := range changes {
		result, held := results[c.handle]
		if !held {
			result = cmp.Or(err, driver.ErrStale)
		}
		if c.action == actionAck || !held {
			fail(i, result)
		}
	}
	// An ack can release a key, and a requeue can be due at once.
	isDue := slices.ContainsFunc(changes, func(c change) bool { return c.action != actionAck && c.after == 0 })
	s.poller.wake(func(r *reader) bool { return r.group == group && (isDue || r.sub.KeepOrder) })
}

// wakeForRetry wakes r when the first requeued message is due, if that is within quietTime. No notification announces it.
func (r *reader) wakeForRetry(changes []change) {
	first := quietTime
	for _, c := range changes {
		if c.action != actionExtend && c.after > 0 {
			first = min(first, c.after)
		}
	}
	if first < quietTime {
		time.AfterFunc(first, func() { signal(r.wake) })
	}
}

// settle applies changes, and returns a result for each delivery whose lease was still held. Each result is
// nil or errOtherServer.
func (db *database) settle(ctx context.Context, changes []change) (results map[handle]error, err error) {
	results = make(map[handle]error, len(changes))
	for len(changes) > 0 {
		// A batch must have one origin. Origins differ only if the server restarted or the group was recreated.
		n := min(len(changes), maxClaim)
		if other := slices.IndexFunc(changes[:n], func(c change) bool { return c.origin != changes[0].origin }); other > 0 {
			n = other
		}
		if err := db.settleBatch(ctx, changes[:n], results); err != nil && !hasCode(err, core.FaultNotFound) {
			return results, err
		}
		changes = changes[n:]
	}
	return results, nil
}

// settleQuery turns acks into undos unless the server's start time is $6. A failover to an asynchronous
// standby may have lost the handlers' writes, so the messages must run again.
const settleQuery = `SELECT longshore_queue.settle($1, $2, $3, CASE WHEN same THEN $4::"char"[] ELSE array_replace($4::"char"[], 'a', 'u') END, $5), same
	FROM (SELECT ` + pgclient.ServerStartSQL + ` = $6 AS same) server`

func (db *database) settleBatch(ctx context.Context, changes []change, results map[handle]error) error {
	n := len(changes)
	ids, tokens, microseconds, actions := make([]int64, n), make([]int64, n), make([]int64, n), make([]string, n)
	for i, c := range changes {
		ids[i], tokens[i], microseconds[i], actions[i] = c.message, c.token, c.after.Microseconds(), c.action
	}
	var indexes []int
	var sameServer bool
	if err := db.call(ctx, settleQuery, []any{changes[0].group, ids, tokens, actions, microseconds, changes[0].server}, &indexes, &sameServer); err != nil {
		return err
	}
	for _, i := range indexes {
		c := changes[i-1]
		results[c.handle] = nil
		if c.action == actionAck && !sameServer {
			results[c.handle] = errOtherServer
		}
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// The verdicts of the SQL function settle.
const (
	actionAck     = "a"
	actionExtend  = "e"
	actionRequeue = "r"
	actionUndo    = "u" // requeues a message that the host never got, and refunds the attempt
)

// change is a verdict for one delivery.
type change struct {
	handle
	action string
	after  time.Duration // when the message is due again
}

func (s *session) Settle(ctx context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	changes := make([]change, len(verdicts))
	for i, v := range verdicts {
		changes[i] = change{handle: v.Handle.(handle), action: actionAck} // a reject also deletes the message
		switch v.Kind {
		case core.VerdictRequeue:
			changes[i].action, changes[i].after = actionRequeue, v.Delay
		case core.VerdictExtend:
			changes[i].action, changes[i].after = actionExtend, v.Hold
		default:
		}
	}
	applied, err := s.db.settle(ctx, changes)
	if err == nil {
		err = driver.ErrStale
	}
	for i, c := range changes {
		if !applied[c.handle] {
			fail(i, err)
		}
	}
	// An ack can release a key, and a requeue can be due at once.
	group := changes[len(changes)-1].group
	isDue := slices.ContainsFunc(changes, func(c change) bool { return c.action == actionRequeue && c.after == 0 })
	s.listener.wake(func(r *reader) bool { return r.group == group && (isDue || r.sub.KeepOrder) })
}

// settle applies changes, and returns the deliveries whose leases were still held.
func (db *database) settle(ctx context.Context, changes []change) (applied map[handle]bool, err error) {
	applied = make(map[handle]bool, len(changes))
	for len(changes) > 0 {
		// The group differs only after it was removed and created again.
		n := min(len(changes), maxClaim)
		if other := slices.IndexFunc(changes[:n], func(c change) bool { return c.group != changes[0].group }); other > 0 {
			n = other
		}
		if err := db.settleBatch(ctx, changes[:n], applied); err != nil && !hasCode(err, core.FaultNotFound) {
			return applied, err
		}
		changes = changes[n:]
	}
	return applied, nil
}

func (db *database) settleBatch(ctx context.Context, changes []change, applied map[handle]bool) error {
	n := len(changes)
	ids, tokens, microseconds, actions := make([]int64, n), make([]int64, n), make([]int64, n), make([]string, n)
	for i, c := range changes {
		ids[i], tokens[i], microseconds[i], actions[i] = c.message, c.token, c.after.Microseconds(), c.action
	}
	var indexes []int
	const query = "SELECT longshore_queue.settle($1, $2, $3, $4, $5)"
	if err := db.call(ctx, query, []any{changes[0].group, ids, tokens, actions, microseconds}, &indexes); err != nil {
		return err
	}
	for _, i := range indexes {
		applied[changes[i-1].handle] = true
	}
	return nil
}

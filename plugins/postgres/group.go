// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// rejoinInterval is how often a subscription records that its group is in use.
const rejoinInterval = time.Minute

// group is a subscription's consumer group.
type group struct {
	id          int32
	topic, name string
	temporary   bool
}

func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	var o settings.SubscribeOptions
	if err := sub.Options.Bind(&o); err != nil {
		return err
	}
	if err := s.schema.ensure(ctx); err != nil {
		return err
	}
	g := group{topic: sub.Name, name: o.Group, temporary: o.Temporary}
	if g.temporary {
		g.name = fmt.Sprintf("temporary-%s-%d", s.instanceID, sub.ID)
	}
	var err error
	g.id, err = s.join(ctx, g, !sub.Opened.IsZero())
	if err != nil {
		return err
	}
	state := s.states.of(sub)
	r := &reader{
		db: s.db, sub: sub, group: g.id, lease: time.Duration(o.Lease),
		pollInterval: s.poller.interval, wake: make(chan struct{}, 1), failed: &state.failed, pacer: newSettlePacer(),
	}
	if err := s.refundAfterRestart(ctx, r, state); err != nil {
		return err
	}
	defer s.poller.watch(r)()
	signal(s.listener.needed)

	var background sync.WaitGroup
	defer background.Wait() // these goroutines end, because Poll cancels ctx when it returns
	background.Go(func() { s.auditCursor(ctx, r) })
	background.Go(func() {
		for sleep(ctx, rejoinInterval, nil) {
			if _, err := s.join(ctx, g, true); err != nil && ctx.Err() == nil {
				s.log.Warn("could not record that the group is in use", "topic", g.topic, "group", g.name, "error", err)
			}
		}
	})
	sub.NeverAckUnseen() // after a failover, settleQuery refuses acks so that the messages run again
	sub.OnBacklogStats(r.backlog)
	sub.OnHandBack(func(ctx context.Context, handles []any) error {
		if g.temporary {
			return s.db.call(ctx, "SELECT longshore_queue.remove_group($1, $2)", []any{g.topic, g.name}, nil)
		}
		return r.handBack(ctx, handles)
	})
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		err := r.fetch(ctx, room)
		if hasCode(err, core.FaultNotFound) {
			sub.SourceLost()
		}
		return err
	})
}

// join returns the ID of a group, which it creates if necessary.
func (s *session) join(ctx context.Context, g group, existed bool) (id int32, err error) {
	var created, isFirst, hasBacklog bool
	const query = `SELECT *, CASE WHEN created THEN EXISTS (SELECT FROM longshore_queue.messages WHERE topic = $1 AND slot >= 0) ELSE false END
		FROM longshore_queue.join_group($1, $2, $3)`
	if err := s.db.transact(ctx, func(b *pgx.Batch) {
		// Make the commit durable. If a crash undid a new group, it would miss messages until it is recreated.
		b.Queue("SELECT " + pgclient.FlushCommitSQL)
		queueRow(b, query, []any{g.topic, g.name, g.temporary}, &id, &created, &isFirst, &hasBacklog)
	}); err != nil {
		return 0, fmt.Errorf("join the group %q: %w", g.name, err)
	}
	log := s.log.With("topic", g.topic, "group", g.name)
	switch {
	case created && existed:
		log.Warn("the group was removed with its unacked messages, and has been created again; it missed those published in between")
	case !created, g.temporary:
	case isFirst:
		log.Info("created the topic's first group")
	case hasBacklog:
		log.Warn(s.db.inSchema("the new group does not get the messages that already wait in its topic; " +
			"create a topic's groups with longshore_queue.create_group before you publish"))
	default:
		log.Info("created a group, which gets the messages that are published from now on")
	}
	return id, nil
}

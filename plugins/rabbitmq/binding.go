// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
)

// rebindInterval is how often bindings are added again. Deleting an exchange deletes its bindings,
// and AMQP neither reports that nor has a request that lists them.
const rebindInterval = 10 * time.Second

// boundQueue is the queue of a running subscription that has bindings.
type boundQueue struct {
	source  *source
	missing atomic.Pointer[core.Fault] // set while one of its exchanges does not exist
}

// addBindings binds the queue of a new subscription.
func (s *session) addBindings(src *source) error {
	for _, b := range src.bindings {
		if src.Temporary {
			if err := s.consuming.checkOnlyCopies(b); err != nil {
				return err
			}
		}
		err := s.bind(s.consuming, src, b)
		if src.Temporary && isMissing(err) {
			return faultf(core.FaultNotFound, "there is no exchange %q; create it, since a temporary subscription does not", b.exchange)
		}
		if err != nil {
			return fmt.Errorf("bind to %s: %w", b, err)
		}
	}
	return nil
}

// bind adds one binding, unless it exists. With auto_create it also creates a missing exchange.
func (s *session) bind(c *connection, src *source, b route) error {
	add := func(ch *amqp.Channel) error { return ch.QueueBind(src.queue, b.key, b.exchange, false, nil) }
	err := c.withChannel(add)
	if !isMissing(err) || !s.settings.AutoCreate || src.Temporary { // an exchange would outlive a temporary subscription
		return err
	}
	if err := c.createExchange(b.exchange); err != nil {
		return err
	}
	return c.withChannel(add)
}

// restoreBindings adds the bindings of all running subscriptions again. It runs on the goroutine of
// watchCluster, because adding a binding blocks unless a majority of the cluster is reachable.
func (s *session) restoreBindings(ctx context.Context, to server) {
	for key := range s.bound.Range {
		if err := s.rebind(ctx, to, key.(*boundQueue)); err != nil {
			s.log.Debug("restore the bindings", "error", err)
			s.majority.disconnect(ctx)
		}
		if s.majority.lost.Load() != nil || ctx.Err() != nil {
			return
		}
	}
}

// rebind adds the bindings of one queue again, and records whether an exchange is missing.
func (s *session) rebind(ctx context.Context, to server, q *boundQueue) (err error) {
	conn := s.consuming // only this connection may bind a temporary queue
	if !q.source.Temporary {
		if conn, err = s.checkConnection(ctx, to); err != nil {
			return err
		}
	}
	var missing *core.Fault
	for _, b := range q.source.bindings {
		err := s.majority.await(ctx, conn, func() error { return s.bind(conn, q.source, b) })
		if isMissing(err) {
			missing = transientf(core.FaultNotFound, "bind to %s: %s; declare it again", b, channelException(err).Reason)
		} else if err != nil {
			return err
		}
	}
	q.missing.Store(missing)
	return nil
}

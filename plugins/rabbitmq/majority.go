// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
)

const (
	// quietTime is how long a session must see no delivery and no confirm before it checks the cluster's
	// majority. A check counts as activity, so an idle session checks once every two quietTimes.
	quietTime = 5 * time.Second
	// electionTime is how long a majority check may take while the cluster replaces one failed node.
	electionTime = 8 * time.Second
	// checkTimeout limits a majority check. It exceeds the 30 seconds after which the broker itself gives up.
	checkTimeout = 40 * time.Second
	// checkKey is the routing key of the binding that a majority check removes. No such binding exists.
	checkKey = "longshore-majority-check"
)

// majority finds out whether the session's node can reach a majority of its cluster.
//
// A node in a minority keeps its connections open and answers queries, but applies no change. The
// check is therefore a change without effect: it removes a binding that does not exist. It has its
// own connection, because the broker closes the connection when such a request times out.
type majority struct {
	active atomic.Bool // true if there was a delivery or confirm since watchCluster last woke up
	// lost holds a fault from when a majority check is overdue until the broker answers one. The endpoint's next
	// session inherits the fault, because a node in a minority also accepts new connections.
	lost *atomic.Pointer[core.Fault]

	// These fields need no lock, because only dial uses them at first, and only watchCluster afterwards.
	conn    *connection // the connection for majority checks; nil until it is needed
	refused bool        // true if the user lacks the permissions for the check
}

// noteActivity records a delivery or a confirm, which makes the next majority check unnecessary.
func (m *majority) noteActivity() {
	if !m.active.Load() {
		m.active.Store(true)
	}
}

// awaitMajority returns an error if an earlier session found that the cluster had lost its majority, and this
// server does not answer a majority check either.
func (s *session) awaitMajority(ctx context.Context, to server) error {
	m := &s.majority
	lost := m.lost.Load()
	if lost == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, electionTime)
	defer cancel()
	if err := s.checkMajority(ctx, to); err != nil && channelException(err) == nil {
		m.disconnect(ctx)
		return lost
	}
	m.lost.Store(nil)
	return nil
}

// watchCluster checks the majority whenever the session is quiet, and restores bindings, until ctx
// is done.
func (s *session) watchCluster(ctx context.Context, to server) {
	m := &s.majority
	defer m.disconnect(context.WithoutCancel(ctx))
	rebound := time.Now()
	for backoff.Sleep(ctx, quietTime) {
		active := m.active.Swap(false)
		if m.lost.Load() != nil || !active && !m.refused {
			s.updateMajority(ctx, to)
		}
		if m.lost.Load() == nil && time.Since(rebound) >= rebindInterval {
			rebound = time.Now()
			s.restoreBindings(ctx, to)
		}
	}
}

// updateMajority runs one majority check, and records that the broker has answered or refused it.
func (s *session) updateMajority(ctx context.Context, to server) {
	m := &s.majority
	err := s.checkMajority(ctx, to)
	refusal := channelException(err)
	if err != nil {
		m.disconnect(ctx)
	}
	if err != nil && refusal == nil {
		return
	}
	m.lost.Store(nil)
	m.noteActivity()
	if refusal != nil {
		m.refused = true
		s.log.Debug("the broker refuses the check of its majority", "error", refusal)
	}
}

// checkMajority sends one request that only a node in the cluster's majority can answer.
func (s *session) checkMajority(ctx context.Context, to server) error {
	conn, err := s.checkConnection(ctx, to)
	if err != nil {
		return err
	}
	name := s.permittedName()
	return s.majority.await(ctx, conn, func() error {
		return conn.withChannel(func(ch *amqp.Channel) error { return ch.QueueUnbind(name, checkKey, name, nil) })
	})
}

// checkConnection returns the connection for majority checks, which it opens if needed.
func (s *session) checkConnection(ctx context.Context, to server) (_ *connection, err error) {
	m := &s.majority
	if m.conn == nil {
		m.conn, err = connect(ctx, s.settings, to, "longshore health check")
	}
	return m.conn, err
}

// await runs a request on conn that needs the majority. It marks the majority as lost as soon as the
// answer is overdue.
func (m *majority) await(ctx context.Context, conn *connection, request func() error) error {
	answered := make(chan error, 1)
	go func() { answered <- request() }()
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	overdue := time.NewTimer(electionTime)
	defer overdue.Stop()
	for {
		select {
		case err := <-answered:
			return err
		case <-overdue.C:
			m.lost.Store(transientf(core.FaultUnavailable,
				"RabbitMQ does not answer a request that needs a majority of its nodes; most of them may be down or cut off"))
		case <-ctx.Done():
			_ = conn.socket.Close() // closing the socket is the only way to interrupt the AMQP client
			return errors.Join(ctx.Err(), <-answered)
		}
	}
}

func (m *majority) disconnect(ctx context.Context) {
	if m.conn == nil {
		return
	}
	m.conn.close(ctx)
	m.conn = nil
}

// permittedName returns the name that the user most likely has permissions for: a queue that the
// session reads.
func (s *session) permittedName() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var name string
	for _, queue := range s.readers {
		name = max(name, queue)
	}
	return cmp.Or(name, checkKey)
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// lossyNetwork silently drops connections: neither the client nor the server sees them close.
type lossyNetwork struct {
	conns  sync.Map
	marker atomic.Pointer[string] // if set, the next connection that tries to send this text is dropped instead
}

func lossyPool(t *testing.T, direct *pgxpool.Pool) (*lossyNetwork, *pgxpool.Pool) {
	n, config := new(lossyNetwork), direct.Config()
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		lossy := &lossyConn{Conn: conn, network: n}
		n.conns.Store(lossy, nil)
		return lossy, nil
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	succeed(t, err)
	t.Cleanup(func() {
		for conn := range n.conns.Range {
			conn.(*lossyConn).Conn.Close()
		}
		pool.Close()
	})
	return n, pool
}

type lossyConn struct {
	net.Conn
	network         *lossyNetwork
	dropped, closed atomic.Bool
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if marker := c.network.marker.Load(); marker != nil && bytes.Contains(p, []byte(*marker)) {
		c.Conn.Write(p[:bytes.Index(p, []byte(*marker))])
		c.dropped.Store(true)
		c.network.marker.Store(nil)
	}
	if c.dropped.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *lossyConn) Read(p []byte) (int, error) {
	for !c.closed.Load() {
		if n, err := c.Conn.Read(p); err != nil || !c.dropped.Load() {
			return n, err
		}
	}
	return 0, net.ErrClosed
}

func (c *lossyConn) Close() error {
	c.closed.Store(true)
	if c.dropped.Load() {
		return c.SetReadDeadline(time.Now())
	}
	return c.Conn.Close()
}

func failOnce(seen *calls) host.Handler[[]byte] {
	return func(_ context.Context, m *rawMessage) error {
		if m.Attempt() == 1 {
			return errRefused
		}
		seen.add("%s", m.Value)
		return nil
	}
}

func TestConnectionThatStallsWithTheLockIsEnded(t *testing.T) {
	t.Parallel()
	direct := newPool(t)
	network, lossy := lossyPool(t, direct)
	var seen calls
	a, b := newNode(t, lossy).start(failOnce(&seen)), newNode(t, direct).start(failOnce(&seen))
	network.marker.Store(new("stalls"))
	a.broker.Deliver("orders", hosttest.Text("stalls"))
	waittest.Until(t, "a has stalled", func() bool { return network.marker.Load() == nil })
	var waiting sync.WaitGroup
	for range poolSize { // these writes block, but must leave the journal a connection with which to end the stalled session
		waiting.Go(func() {
			delayed := []stored.Outgoing{{Copy: host.Copy{To: core.Destination{Endpoint: "bus"}}, Due: time.Now().Add(time.Hour)}}
			if err := b.journal.Shared().SettleOutbox(t.Context(), delayed); err != nil {
				t.Error(err)
			}
		})
	}
	b.broker.Deliver("orders", hosttest.Text("other"))
	waittest.Until(t, "a retry has run", func() bool { // either replica may run it, because the stalled write may time out first
		seen.mu.Lock()
		defer seen.mu.Unlock()
		return len(seen.all) > 0
	})
	waiting.Wait()
	for conn := range network.conns.Range {
		if c := conn.(*lossyConn); c.dropped.Load() {
			c.Conn.Close()
		}
	}
	seen.await(t, "other", "stalls")
}

func TestSilentConnectionsAreReplacedTogether(t *testing.T) {
	t.Parallel()
	network, pool := lossyPool(t, newPool(t))
	var seen calls
	n := newNode(t, pool).start(failOnce(&seen))
	var full []*pgxpool.Conn // fill the pool, or the heartbeat might open a new connection and notice nothing
	for range poolSize {
		conn, err := n.journal.db.pool.Acquire(t.Context())
		succeed(t, err)
		full = append(full, conn)
	}
	for conn := range network.conns.Range {
		conn.(*lossyConn).dropped.Store(true)
	}
	for _, conn := range full {
		conn.Release()
	}
	n.broker.Deliver("orders", hosttest.Text("x"))
	n.until("the host is unready", func(h host.Health) bool { return !h.Ready && strings.Contains(h.Reason, "did not answer") })
	seen.await(t, "x")
	for conn := range network.conns.Range {
		if c := conn.(*lossyConn); c.dropped.Load() && !c.closed.Load() {
			t.Error("a silent connection is still in use")
		}
	}
}

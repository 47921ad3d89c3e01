// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Peer is a connection whose handshake is complete. Its exported fields do not change.
type Peer struct {
	Conn      *zmtp.Conn
	Out       *sendqueue.Queue
	Remote    string // the peer's address, for logs
	DialIndex int    // the peer's index in Config.Connect, or -1 if the peer dialed us

	ctx         context.Context
	cancel      context.CancelCauseFunc
	connectedAt time.Time
	lastRead    atomic.Int64  // time of the last read, as a duration since connectedAt
	ttl         atomic.Int64  // time to live from the peer's last PING, or 0
	readByPeer  atomic.Uint64 // message bytes that the peer has read, according to its last PONG
	wakeWatcher chan struct{} // wakes the goroutine that checks for timeouts; nil if there is none
	stall       stallState
}

// NewPeer returns a peer that no Peering checks for timeouts. It is sent no PINGs, and
// the time to live in its own PINGs is not enforced.
func NewPeer(conn *zmtp.Conn, out *sendqueue.Queue, remote string, dialIndex int) *Peer {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &Peer{Conn: conn, Out: out, Remote: remote, DialIndex: dialIndex, ctx: ctx, cancel: cancel, connectedAt: time.Now()}
}

// Context returns a context that is canceled when the peer is closed, with the cause given to Close.
func (p *Peer) Context() context.Context { return p.ctx }

// Cause returns why the peer was closed, or nil while it is open.
func (p *Peer) Cause() error { return context.Cause(p.ctx) }

// Close closes the connection, which interrupts reads and writes. The first cause is
// kept; nil means ErrDisconnected. Any goroutine may call Close, any number of times.
func (p *Peer) Close(cause error) {
	p.cancel(cmp.Or(cause, ErrDisconnected))
	_ = p.Conn.NetConn().Close() // the error is ignored, because the send queue reports any unwritten messages
}

// MarkRead records that bytes arrived. The reader must call it after each read, or the
// peer's heartbeat will time out.
func (p *Peer) MarkRead() { p.lastRead.Store(int64(time.Since(p.connectedAt))) }

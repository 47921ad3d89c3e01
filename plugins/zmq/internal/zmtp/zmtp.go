// SPDX-License-Identifier: Apache-2.0

// Package zmtp implements ZMTP 3 (RFC 23), the ZeroMQ wire protocol, for one
// connection.
//
// [Open] performs the handshake and returns a [Conn]. It uses go-zeromq/zmq4, but
// validates the peer's bytes before that library sees them. After the handshake, a
// [Reader] parses messages and commands into [Frames], checking size limits before it
// allocates. Readers can share a [Budget] for large messages. The Append functions
// encode outgoing frames.
//
// # Caveats
//
// Frames point into the reader's pooled memory. They are valid until [Reader.Release],
// or until the [Loan] passed to [Reader.Lend] is released.
package zmtp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-zeromq/zmq4"
	"github.com/go-zeromq/zmq4/security/null"
)

// MaxIdentity is the longest identity of a socket (RFC 23: 0*255OCTET).
const MaxIdentity = 255

// Options configures the handshake and the reader.
type Options struct {
	Type       zmq4.SocketType // our socket type
	Identity   []byte          // at most MaxIdentity bytes; not sent if empty
	Accepted   bool            // the peer dialed us, and speaks first
	MaxMessage int64           // limit on the total size of a message's frames; required
}

// Conn is a connection whose handshake is done.
type Conn struct {
	nc           net.Conn
	peerType     zmq4.SocketType
	identity     []byte
	reader       *Reader
	acceptsPongs bool
}

// PeerType returns the socket type that the peer announced.
func (c *Conn) PeerType() zmq4.SocketType { return c.peerType }

// PeerIdentity returns the identity that the peer announced, which may be empty.
func (c *Conn) PeerIdentity() []byte { return c.identity }

// AcceptsPongs reports whether the peer announced ZMTP 3.1, which added heartbeats.
func (c *Conn) AcceptsPongs() bool { return c.acceptsPongs }

// NetConn returns the connection itself, for writing and closing.
func (c *Conn) NetConn() net.Conn { return c.nc }

// Reader returns the connection's only reader.
func (c *Conn) Reader() *Reader { return c.reader }

// Open performs the handshake on nc: greeting, NULL mechanism and READY (RFC 23). It
// obeys the deadline and cancellation of ctx, and reads nothing past the peer's READY.
// On failure it closes nc and returns a *HandshakeError.
func Open(ctx context.Context, nc net.Conn, o Options) (*Conn, error) {
	if err := checkOptions(o); err != nil {
		_ = nc.Close()
		return nil, &HandshakeError{Stage: StageOptions, Err: err}
	}
	if deadline, ok := ctx.Deadline(); ok {
		_ = nc.SetDeadline(deadline)
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	g := &handshakeGuard{Conn: nc, localType: o.Type, stage: StageGreeting, ctx: ctx, accepted: o.Accepted}
	_, err := zmq4.Open(g, nullMechanism{null.Security()}, o.Type, zmq4.SocketIdentity(o.Identity), false, nil)
	if err == nil {
		err = g.flushAll()
	}
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		err = nc.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = nc.Close()
		return nil, g.handshakeError(ctx, err)
	}
	return &Conn{nc: nc, peerType: g.ready.socketType, identity: g.ready.identity, acceptsPongs: g.acceptsPongs, reader: NewReader(nc, o.MaxMessage)}, nil
}

// checkOptions rejects invalid options, including those that zmq4 would truncate or
// panic on.
func checkOptions(o Options) error {
	switch {
	case !isKnownType(o.Type):
		return fmt.Errorf("unknown socket type %q", o.Type)
	case len(o.Identity) > MaxIdentity:
		return fmt.Errorf("identity of %d bytes: the limit is %d", len(o.Identity), MaxIdentity)
	case o.MaxMessage <= 0:
		return errors.New("no limit for the size of messages")
	}
	return nil
}

// nullMechanism wraps zmq4's NULL mechanism to omit an empty identity from READY, as
// libzmq and RustStream do.
type nullMechanism struct{ zmq4.Security }

// Handshake implements [zmq4.Security].
func (m nullMechanism) Handshake(c *zmq4.Conn, server bool) error {
	if c.Meta[propertyIdentity] == "" {
		delete(c.Meta, propertyIdentity)
	}
	return m.Security.Handshake(c, server)
}

// compatibleTypes names the socket types that can talk to localType, for error
// messages.
func compatibleTypes(localType zmq4.SocketType) string {
	switch localType {
	case zmq4.Pull:
		return "PUSH"
	case zmq4.Push:
		return "PULL"
	case zmq4.Sub:
		return "PUB or XPUB"
	case zmq4.Pub:
		return "SUB or XSUB"
	case zmq4.Router:
		return "DEALER or REQ"
	case zmq4.Dealer:
		return "ROUTER or REP"
	default:
		return "a compatible type"
	}
}

// isKnownType reports whether zmq4 supports t. zmq4 panics on any other type.
func isKnownType(t zmq4.SocketType) bool {
	switch t {
	case zmq4.Pair, zmq4.Pub, zmq4.Sub, zmq4.Req, zmq4.Rep, zmq4.Dealer, zmq4.Router, zmq4.Pull, zmq4.Push, zmq4.XPub, zmq4.XSub:
		return true
	default:
		return false
	}
}

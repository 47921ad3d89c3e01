// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// ErrDisconnected is the cause when a peer closes its connection normally. Errors that
// wrap it are not logged as warnings.
var ErrDisconnected = errors.New("the peer has closed the connection")

// handshake performs the handshake on nc and registers the new peer. On failure it
// closes nc.
func (p *Peering) handshake(ctx context.Context, nc net.Conn, remote string, dialIndex int) (*Peer, error) {
	o := p.config.Handshake
	o.Accepted = dialIndex < 0
	conn, err := zmtp.Open(ctx, nc, o)
	if err != nil {
		p.counters.failed.Add(1)
		return nil, err
	}
	peer := NewPeer(conn, sendqueue.New(conn.NetConn(), p.config.Limits), remote, dialIndex)
	peer.wakeWatcher = p.wake
	if !p.add(peer) {
		p.closePeer(peer, ErrClosed)
		return nil, ErrClosed
	}
	p.counters.attached.Add(1)
	monitor.Signal(p.wake)
	return peer, nil
}

// serve runs Config.Serve for peer, closes the peer, and returns why it ended.
func (p *Peering) serve(peer *Peer) error {
	err := p.config.Serve(peer)
	if cause := peer.Cause(); cause != nil {
		err = cause // the read failed only because the peer was closed, so report that cause
	}
	switch {
	case err == nil && p.acceptCtx.Err() != nil:
		err = ErrClosed // we are shutting down
	case isDisconnect(err):
		err = disconnectCause(peer, err)
	}
	p.warnIfTimedOut(peer)
	p.remove(peer)
	p.closePeer(peer, err)
	return err
}

// disconnectCause returns why a peer's connection ended. A failed write, for example to
// an unreachable machine, looks like a normal disconnect to the reader, so the write
// error takes precedence.
func disconnectCause(peer *Peer, err error) error {
	var errno syscall.Errno
	if writeErr := peer.Out.Err(); errors.As(writeErr, &errno) && !isDisconnect(writeErr) {
		return unwrapNetError(writeErr)
	}
	if errors.Is(err, ErrDisconnected) {
		return err
	}
	return ErrDisconnected
}

const republishFix = "publish it again"

// closePeer closes peer, aborts its send queue and refuses the messages left in it.
func (p *Peering) closePeer(peer *Peer, cause error) {
	peer.Close(cause)
	for _, u := range peer.Out.Abort(cause) {
		if t := u.Ticket(); t.Done != nil {
			t.Done(t.Index, pluginapi.Refused(fault.Transient(core.FaultUnavailable, republishFix,
				"%s: the connection to %s ended before it was sent: %v", fault.PublishTo(u.Name()), peer.Remote, cause)))
		}
	}
}

// isDisconnect reports whether err is an ordinary end of a connection.
func isDisconnect(err error) bool {
	return err == nil || errors.Is(err, ErrDisconnected) || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || syserr.Is(err, syscall.ECONNRESET, syscall.EPIPE)
}

// logHandshakeFailure logs a failed handshake, except for port probes and during
// shutdown.
func (p *Peering) logHandshakeFailure(remote string, err error) {
	if p.acceptCtx.Err() != nil || isPortProbe(err) {
		return
	}
	p.logLimited(&p.limiters.handshake, func(times int) {
		p.log.Warn("handshake failed; connection closed", "peer", remote, "reason", err.Error(), "times", times)
	})
}

// isPortProbe reports whether the peer disconnected without sending a byte.
func isPortProbe(err error) bool {
	var h *zmtp.HandshakeError
	return errors.As(err, &h) && h.Stage == zmtp.StageGreeting && isDisconnect(err)
}

// logDisconnect logs the end of an accepted peer. It warns only if the connection ended
// with an error.
func (p *Peering) logDisconnect(peer *Peer, err error) {
	switch {
	case errors.Is(err, ErrDisconnected), errors.Is(err, ErrClosed):
		p.log.Debug("peer disconnected", "peer", peer.Remote, "reason", err.Error())
		return
	}
	p.counters.dropped.Add(1)
	remote := peer.Remote
	p.logLimited(&p.limiters.dropped, func(times int) {
		p.log.Warn("closed a peer's connection", "peer", remote, "reason", err.Error(), "times", times)
	})
}

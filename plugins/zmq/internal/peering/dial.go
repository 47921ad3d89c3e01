// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// errSelfConnect reports a TCP self-connection. A dial to an unused local port can be
// assigned that same port as its source.
var errSelfConnect = errors.New("no process is listening")

// dial opens a connection. Package net sets TCP_NODELAY.
func dial(ctx context.Context, a Address) (net.Conn, error) {
	network, address := a.netArgs()
	nc, err := deadpeer.Dialer().DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if a.Network == TCP && isSelfConnect(nc) {
		_ = nc.Close()
		return nil, errSelfConnect
	}
	return nc, nil
}

func isSelfConnect(nc net.Conn) bool { return nc.LocalAddr().String() == nc.RemoteAddr().String() }

// dialLoop keeps address i connected until StopListening.
func (p *Peering) dialLoop(i int) {
	b := newBackoff(p.config.Connect[i])
	for {
		peer, err := p.connect(i)
		switch {
		case err == nil:
			since := time.Now()
			p.links.markConnected(i)
			err = p.serve(peer)
			b.ResetIfStable(time.Since(since))
			if p.acceptCtx.Err() == nil { // disconnects during shutdown are expected
				p.links.markDisconnected(i, err)
			}
		case p.acceptCtx.Err() == nil:
			p.counters.dialErrors.Add(1)
			p.links.markDialFailed(i, err)
		}
		if !backoff.Sleep(p.acceptCtx, b.Next()) {
			return
		}
	}
}

// connect dials address i and performs the handshake, both within HandshakeTimeout.
func (p *Peering) connect(i int) (*Peer, error) {
	ctx, cancel := context.WithTimeout(p.acceptCtx, p.config.HandshakeTimeout)
	defer cancel()
	a := p.config.Connect[i]
	nc, err := p.config.Dial(ctx, a)
	if err != nil {
		return nil, err
	}
	return p.handshake(ctx, nc, a.String(), i)
}

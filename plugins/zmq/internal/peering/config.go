// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Defaults for zero Config fields.
const (
	DefaultHandshakeTimeout = 10 * time.Second
	DefaultMaxPeers         = 1024
)

// Config configures a Peering. Set either Bind or Connect.
type Config struct {
	Bind    *Address
	Connect []Address // addresses to dial, and to redial after a disconnect
	Resume  []byte    // the state that an earlier Peering's Resume method returned

	Handshake        zmtp.Options     // handshake options; the Peering sets Accepted for each connection
	HandshakeTimeout time.Duration    // timeout for the dial and handshake together; 0 means DefaultHandshakeTimeout
	MaxPeers         int              // limit on accepted connections, including handshakes; 0 means DefaultMaxPeers
	Limits           sendqueue.Limits // limits of each peer's send queue
	Linger           time.Duration    // how long Close waits for queues to drain and peers to disconnect
	Heartbeat        time.Duration    // PING interval, or 0 for none; a peer is closed after three silent intervals

	// AwaitRead makes Close wait until its context ends for each peer to read its messages.
	// Linger starts after that. See [Peering.Unflushed].
	AwaitRead bool
	// MaxStall, if positive, makes peers optional for AwaitRead. Close then gives up on a peer
	// that reads nothing for so long, and reports neither that peer nor one that disconnects.
	MaxStall time.Duration

	Log *slog.Logger // nil disables logging

	// Dial opens a connection. If nil, a real socket is used. Tests set it to run on a
	// fake clock.
	Dial func(ctx context.Context, a Address) (net.Conn, error)

	// Serve handles one peer on its own goroutine. It must return when the connection
	// or the peer's Context ends, with an error that says why. nil, io.EOF or a similar
	// error means a normal disconnect. To send the peer's unwritten messages elsewhere,
	// Serve must collect them with Out.Abort.
	Serve func(p *Peer) error
	// OnLink, if set, receives the link state of a Peering that dials. The link is up
	// while at least one peer is connected. OnLink is also called for the first failed
	// dial, and whenever a lookup or handshake fails for a new reason. Calls are never
	// concurrent.
	OnLink func(up bool, reason string)
}

func (c Config) withDefaults() Config {
	if c.HandshakeTimeout <= 0 {
		c.HandshakeTimeout = DefaultHandshakeTimeout
	}
	if c.MaxPeers <= 0 {
		c.MaxPeers = DefaultMaxPeers
	}
	if c.Dial == nil {
		c.Dial = dial
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

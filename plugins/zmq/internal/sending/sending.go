// SPDX-License-Identifier: Apache-2.0

// Package sending chooses the peers that get a message: one peer in turn ([Push]), all
// matching subscribers ([Pub]), or the peer with a given identity ([Router]).
//
// Publish puts a message into the send queues (package sendqueue) of the chosen peers. If it
// cannot do so yet, Push and Pub keep the message in a backlog.
//
// All three types have the same lifecycle:
//
//  1. Each peer's goroutine attaches and detaches the peer, directly or through Serve.
//  2. Close stops accepting messages and sends the backlog.
//  3. The caller closes the connections. Push refuses the messages that Detach recovers
//     after that.
package sending

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// DefaultPeerWait is the default for Config.PeerWait, as in RustStream.
const DefaultPeerWait = 5 * time.Second

// DefaultTotalBytes is the default for Config.TotalBytes. It allows for the full queues
// of four subscribers that stalled at different times.
const DefaultTotalBytes = 4 * sendqueue.DefaultBytes

// Config configures a Push, Pub or Router.
type Config struct {
	Address    func() string     // returns the endpoint's address, for faults and logs; may be nil
	PeerWait   time.Duration     // how long a message waits for a peer; 0 means DefaultPeerWait
	Linger     time.Duration     // how long Close waits for the backlog
	Dials      int               // number of dialed addresses; 0 if the endpoint binds
	Memory     *sendqueue.Memory // the pool that the peers' queues use; nil creates one
	TotalBytes int64             // limit on the bytes in all of a Pub's queues, and on the replies that a Router keeps; 0 means DefaultTotalBytes
	Log        *slog.Logger      // nil disables logging

	Framing message.Framing        // the framing of messages; the peers' queues must use the same
	Lost    *pluginapi.LossCounter // counts confirmed messages that are dropped
}

func (c Config) withDefaults() Config {
	if c.PeerWait <= 0 {
		c.PeerWait = DefaultPeerWait
	}
	if c.Memory == nil {
		c.Memory = &sendqueue.Memory{}
	}
	if c.Address == nil {
		c.Address = func() string { return "" }
	}
	if c.TotalBytes <= 0 {
		c.TotalBytes = DefaultTotalBytes
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// causeOf returns why a peer disconnected: the cause passed to its Close, or else the
// read loop's error.
func causeOf(p *peering.Peer, err error) error {
	switch {
	case p.Cause() != nil:
		return p.Cause()
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed):
		return peering.ErrDisconnected
	}
	return err
}

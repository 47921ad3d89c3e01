// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// subscription receives messages from peers and from the loopback queue.
type subscription struct {
	conn   *conn
	socket *socket
	name   string
}

// Profiles returns one profile, without acks.
func (s *subscription) Profiles() []core.Capabilities {
	return []core.Capabilities{s.conn.endpoint.capabilities(s.name)}
}

// Receive waits for messages and returns as many as room allows. Loopback copies come
// first.
func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	return s.socket.intake.Receive(ctx, room)
}

// Settle reports every verdict as unsupported, because ZeroMQ has no acks.
func (s *subscription) Settle(_ context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	return slices.Repeat([]pluginapi.Result{{Status: pluginapi.ResultUnsupported}}, len(vs))
}

// Drain asks the senders to stop. Receive continues until they have closed.
func (s *subscription) Drain() { s.socket.drain() }

// StopIntake stops receiving. Replies to in-flight requests can still be sent.
func (s *subscription) StopIntake() { s.socket.stopReading() }

// Close ends the subscription and disconnects its peers. rpc peers may be waiting for
// replies, so they stay connected until the endpoint is closed.
func (s *subscription) Close(ctx context.Context) error {
	s.conn.removeSubscription(s)
	if err := s.socket.closeSubscription(ctx); err != nil {
		return wrapFault("close subscription "+displayName(s.name), err)
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"time"
)

// abortGrace is how long AbortPublishes waits for the server to read all publishes before it resets the connection.
const abortGrace = 500 * time.Millisecond

// AbortPublishes implements [pluginapi.PublishAborter]. Subscriptions share the connection, so the
// connection is reset only if some publish may not have reached the server yet. It stays open if the server
// has read everything, as when only a stream is down.
func (s *session) AbortPublishes(ctx context.Context) error {
	reset := func() {
		s.fail(errors.New("the connection was reset, so that unconfirmed publishes cannot arrive late"))
		_ = s.socket.Close() // fails if it is already closed
	}
	defer time.AfterFunc(abortGrace, reset).Stop() // only closing the socket interrupts a blocked write
	if s.publisher.awaitsLookup() || s.flush(ctx) != nil {
		reset()
	}
	return nil
}

// awaitsLookup reports whether any pending message may still be queued behind a stream lookup.
func (p *publisher) awaitsLookup() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for m := range p.pending {
		if p.queue.Busy(firstToken(m.Subject)) {
			return true
		}
	}
	return false
}

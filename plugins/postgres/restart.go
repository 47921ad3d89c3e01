// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"sync"
	"time"

	"github.com/longshore-go/longshore/pluginapi/driver"
)

// maxRestartWait limits how long a subscription waits for its running handlers after PostgreSQL has restarted.
// It fetches nothing meanwhile. A longer wait would gain little, because those messages run again in any case.
const maxRestartWait = 3 * time.Second

// readState is what a subscription remembers through reconnects.
type readState struct {
	server int64 // the start time of the server that its deliveries came from; 0 before the first Read
	failed failedClaim
}

// readStates holds each subscription's readState.
type readStates struct {
	mu sync.Mutex
	// The key is the subscription's Stopping channel, which stays the same although each Read gets a new Subscription.
	byStopping map[<-chan struct{}]*readState
}

func newReadStates() *readStates {
	return &readStates{byStopping: make(map[<-chan struct{}]*readState)}
}

// of returns a subscription's readState. It also drops the entries of subscriptions that have stopped.
func (s *readStates) of(sub *driver.Subscription) *readState {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.byStopping[sub.Stopping()]
	if state == nil {
		state = new(readState)
		s.byStopping[sub.Stopping()] = state
	}
	for stopping := range s.byStopping {
		select {
		case <-stopping:
			delete(s.byStopping, stopping)
		default:
		}
	}
	return state
}

// refundAfterRestart returns the subscription's messages to the queue if they came from another server.
// Their acks would be refused, so each would run twice, the second time after newer messages of its key.
func (s *session) refundAfterRestart(ctx context.Context, r *reader, state *readState) error {
	if state.server != 0 && state.server != s.db.server {
		s.log.Info("PostgreSQL has restarted or failed over, so unacked messages go back to the queue, at no cost in attempts", "topic", r.sub.Name)
		wait, cancel := context.WithTimeout(ctx, min(maxRestartWait, r.lease/3))
		defer cancel()
		_ = r.sub.HandOver(wait, "") // after a timeout, it has still refunded the messages
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	state.server = s.db.server
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"context"
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// silence detects a failover consumer that the broker has made active, but sends no messages to.
//
// Pulsar 4.0 starts a read whenever it has finished a write to a consumer. If that consumer has just lost the
// partition, the read is for the next one, and waits at the end of the topic. After its failover delay, the
// broker rewinds and sends its notice, but keeps the waiting read. Only a publish or another failover ends it.
type silence struct {
	mu       sync.Mutex
	notices  int  // the number of notices that the broker has sent
	silent   bool // the latest notice made this consumer active, and no message has arrived since
	received bool // whether this consumer has ever received a message
}

// notify records the broker's notice that this consumer is active or inactive.
func (s *silence) notify(active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notices++
	s.silent = active
}

// receive records the arrival of a message.
func (s *silence) receive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silent, s.received = false, true
}

// since returns the number of the notice that began the current silence, or 0 if the consumer is not silent.
func (s *silence) since() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.silent {
		return 0
	}
	return s.notices
}

func (s *silence) hasReceived() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received
}

// await waits until the consumer has stayed silent for activationCheck while the partition had a backlog. It
// returns the backlog's last message, or nil once ctx is done. backlogEnd is as [consumer.backlogEnd], and is
// not called again for a notice once it has answered.
//
// A backlog can also be silent because it is corrupt or the broker is slow. tried is the result for which an
// earlier consumer was replaced, or nil. If that has brought no message, await ignores the same backlog.
func (s *silence) await(ctx context.Context, tried lib.MessageID, backlogEnd func() (lib.MessageID, bool)) lib.MessageID {
	checked := 0
	for backoff.Sleep(ctx, activationCheck) {
		notice := s.since()
		if notice <= checked {
			continue
		}
		last, known := backlogEnd()
		if !known {
			continue
		}
		checked = notice
		if last == nil || sameEntry(last, tried) && !s.hasReceived() {
			continue
		}
		// Wait once more, because the backlog may have been published just now.
		if backoff.Sleep(ctx, activationCheck) && s.since() == notice {
			return last
		}
	}
	return nil
}

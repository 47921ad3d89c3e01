// SPDX-License-Identifier: Apache-2.0

package rig

import "github.com/longshore-go/longshore/core"

// receipts delays the receipt of a message that the host publishes to its own caught-up subscription,
// until the host has received that message. Otherwise the host could stop early, since all its publishes
// are confirmed and the source is caught up. Queues.Mu guards the fields.
type receipts struct {
	early []func() // the receipts of messages that Receive has not yet picked up
	taken []func() // the receipts of messages that Receive has picked up
	takes bool     // the latest Receive call had room for messages
	shut  bool     // Receive will not be called again
}

// publish adds a message. If it returns true, done is called after the host has received the message.
// Otherwise the caller must call done.
func (q *Queues) publish(m core.Message, carry []byte, done func()) bool {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	q.add(m, carry)
	for at, x := range q.named {
		if !x.replays || !matches(at, m.Name) {
			continue
		}
		for _, s := range x.Subs {
			if s.takes && !s.shut {
				s.early = append(s.early, done)
				return true
			}
		}
	}
	return false
}

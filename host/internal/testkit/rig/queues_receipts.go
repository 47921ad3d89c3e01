// SPDX-License-Identifier: Apache-2.0

package rig

import "github.com/longshore-go/longshore/core"

// receipts are those of what a subscription that has caught up gets from its own
// host: each leaves once its delivery was passed on. Otherwise a host that has
// all receipts, and was told that there is nothing more, would rightly stop.
// They are under the queues' lock.
type receipts struct {
	early []func() // their deliveries are not taken yet
	taken []func() // Receive returns their deliveries, or has
	takes bool     // a Receive with room waits, or one follows
	shut  bool     // none follows
}

// publish takes a message. It reports whether it calls done itself, once the
// message is with the host.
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

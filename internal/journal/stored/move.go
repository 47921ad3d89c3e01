// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

// DelayedKeyPrefix begins the Key of a local retry that a broker move has made from a queued message. If it
// has no attempts or history, it is a delayed message. The prefix is stored, so it must not change.
const DelayedKeyPrefix = "moved " + queuedPrefix

// MovedEntry returns the local retry that a broker move stores for m, without its State and OrderKey.
// If localRetries is set, the broker's earlier deliveries do not count as attempts.
func MovedEntry(m *Message, localRetries bool) localretry.Entry {
	from := m.Entry
	e := localretry.Entry{
		Endpoint: m.At.Endpoint, Subscription: m.At.Name, Message: from.Copy.Message, Due: from.Due, History: from.History,
		// Replicas of all releases must agree on the key, or each would store the message.
		Key: fmt.Sprint("moved ", m.ID, " ", DecodeHostData(from.HostData).PublishedAt),
	}
	if m.Kind != KindQueued || !localRetries {
		e.Attempts = from.Attempt
	}
	if m.Kind == KindQueued && from.Attempt > 0 {
		lastError := from.Reason
		if lastError == "" && localRetries { // an entry without a history would look like a delayed message
			lastError = "was waiting in its queue for a retry when the endpoint moved"
		}
		e.History = QueuedHistory(e.Attempts, lastError)
	}
	return e
}

// QueuedHistory returns the history for a retry that moves from its source into the journal, or nil if
// the source stored no error. It uses the current time, because the source does not store the failure's.
func QueuedHistory(attempts uint64, lastError string) []dlq.Attempt {
	if lastError == "" {
		return nil
	}
	return []dlq.Attempt{{Number: attempts, Time: time.Now().UTC(), Error: lastError}}
}

// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Noun is the plural word that the output uses for the selected entries, such as "retries".
type Noun string

// The nouns for entries.
const (
	Retries   Noun = "retries"
	Scheduled Noun = "scheduled messages"
	Messages  Noun = "messages" // retries or scheduled messages

	OutboxMessages Noun = "outbox messages"
	QueuedMessages Noun = "queued messages"
	DeadLetters    Noun = "dead letters"
)

// Count returns a phrase such as "1 retry" or "2 retries".
func (noun Noun) Count(n int) string {
	switch {
	case n != 1:
		return fmt.Sprintf("%d %s", n, noun)
	case noun == Retries:
		return "1 retry"
	}
	return "1 " + strings.TrimSuffix(string(noun), "s")
}

// Skipped returns a note with the number of entries that a change skipped, and the reason.
func (noun Noun) Skipped(n int) string {
	if noun == Retries {
		return noun.Count(n) + " that the service is running or publishing"
	}
	if noun == QueuedMessages {
		return noun.Count(n) + " that a replica has leased"
	}
	return noun.Count(n) + " that the service is working on, or that a transaction has locked"
}

// Noun returns the word for the entries that f selects.
func (s *Store) Noun(ctx context.Context, f journal.Filter) (Noun, error) {
	if f.State == journal.StateScheduled {
		return Scheduled, nil
	}
	if f.State != "" || !namesMessages(f) {
		return Retries, nil
	}
	if slices.ContainsFunc(f.IDs, func(id string) bool { return stored.TableOf(id) == stored.Queued }) {
		return Messages, nil
	}
	f.State = journal.StateScheduled
	found, err := s.List(ctx, f, "", 1)
	if len(found) > 0 {
		return Messages, err
	}
	return Retries, err
}

// namesMessages reports whether f selects by ID or message ID, and so can also match scheduled messages.
func namesMessages(f journal.Filter) bool { return len(f.IDs) > 0 || f.MessageID != "" }

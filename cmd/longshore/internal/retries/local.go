// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/term"
)

const shownKeys = 10

// LocalTotal counts the local retries of one subscription.
type LocalTotal struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Waiting      int    `json:"waiting"` // the number of waiting retries, not counting held messages
	HeldKeys     int    `json:"held_keys"`
	Held         int    `json:"held"`
	Orphaned     bool   `json:"orphaned"`
	Waits        []Wait `json:"waits,omitempty"`
}

// Wait counts the local retries of one subscription that await the same destination.
type Wait struct {
	Awaits  string `json:"awaits"`
	Retries int    `json:"retries"`
}

// HeldKey is a key whose later messages wait behind a retry or a dead letter.
type HeldKey struct {
	Endpoint     string           `json:"endpoint"`
	Subscription string           `json:"subscription"`
	Key          letterfile.Bytes `json:"key"`
	Held         int              `json:"held"`
	Retry        string           `json:"retry,omitempty"`
	Due          time.Time        `json:"due,omitzero"` // when Retry is due
	DeadLetter   string           `json:"dead_letter,omitempty"`
	Awaits       string           `json:"awaits,omitempty"` // the destination that Retry waits for
}

func (s *Store) localTotals(ctx context.Context) ([]LocalTotal, error) {
	stats, err := s.LocalStats(ctx)
	if err != nil {
		return nil, err
	}
	delayed, err := s.CountDelayed(ctx)
	totals := []LocalTotal{}
	for _, t := range stats {
		waiting := max(t.Waiting-t.Held-delayed[core.Destination{Endpoint: t.Endpoint, Name: t.Subscription}], 0)
		if waiting+t.HeldKeys == 0 {
			continue
		}
		var waits []Wait
		for _, w := range stored.Waits(t) {
			waits = append(waits, Wait{stored.AwaitsName(w.Awaits), w.Entries})
		}
		totals = append(totals, LocalTotal{t.Endpoint, t.Subscription, waiting, t.HeldKeys, t.Held, s.lacksSubscription(t.Endpoint, t.Subscription), waits})
	}
	return totals, err
}

func (s *Store) heldKeys(ctx context.Context, f journal.Filter, limit int) ([]HeldKey, error) {
	held, err := s.HeldKeys(ctx, f, limit)
	keys := make([]HeldKey, len(held))
	for i, k := range held {
		keys[i] = HeldKey{k.Endpoint, k.Subscription, letterfile.NewBytes([]byte(k.Key)), k.Held, k.First, k.Due.UTC(), k.DeadLetter, stored.AwaitsName(k.Awaits)}
	}
	return keys, err
}

// AnyHeld reports whether f matches a message that waits for its key.
func (s *Store) AnyHeld(ctx context.Context, f journal.Filter) (bool, error) {
	if f.State != "" && f.State != journal.StateHeld {
		return false, nil
	}
	f.State = journal.StateHeld
	held, err := s.List(ctx, f, "", 1)
	return len(held) > 0, err
}

func (t LocalTotal) text() string {
	text := fmt.Sprintf("Local total for %s: %d waiting", sourceCell(t.Endpoint, t.Subscription), t.Waiting)
	if t.HeldKeys == 1 {
		text += fmt.Sprintf(", %d held behind 1 key", t.Held)
	} else if t.HeldKeys > 1 {
		text += fmt.Sprintf(", %d held behind %d keys", t.Held, t.HeldKeys)
	}
	if t.Orphaned {
		text += " (" + orphanedNote("subscription", Retries) + ")"
	}
	for _, w := range t.Waits {
		if w.Awaits == stored.SpoolName {
			text += fmt.Sprintf("\n  %d waiting for the handler", w.Retries)
		} else {
			text += fmt.Sprintf("\n  %d waiting to publish to %s", w.Retries, term.Escape(w.Awaits, valueLimit))
		}
	}
	return text + "\n"
}

// heldKeysText formats the first few held keys as a table, and explains how to release them.
func heldKeysText(keys []HeldKey, now time.Time) string {
	if len(keys) == 0 {
		return ""
	}
	var b strings.Builder
	var byRetry, byLetter, byDestination string
	b.WriteString("\nHELD KEY\tSUBSCRIPTION\tHELD\tWAITS FOR\n")
	for _, k := range keys[:min(len(keys), shownKeys)] {
		holder := "dead letter " + k.DeadLetter
		switch {
		case k.DeadLetter != "":
			byLetter = "To release a key from its dead letter: longshore dlq replay, or dlq delete.\n"
		case k.Awaits != "":
			holder = "retry " + k.Retry + ", which awaits " + term.Escape(k.Awaits, cellLimit)
			byDestination = "A key that awaits a destination continues once that accepts publishes. See longshore status.\n"
		default:
			holder = "retry " + k.Retry + ", due " + relativeTime(k.Due, now)
			byRetry = "To release a key from its retry: longshore retries run-now, or retries cancel.\n"
		}
		fmt.Fprintf(&b, "%s\t%s\t%d\t%s\n", term.Escape(string(k.Key.Raw), patternLimit), sourceCell(k.Endpoint, k.Subscription), k.Held, holder)
	}
	if len(keys) > shownKeys {
		b.WriteString("More keys are held. Use --key, or --output json with --limit.\n")
	}
	return b.String() + byRetry + byLetter + byDestination
}

// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/term"
)

// LetterPage is the output of dlq list.
type LetterPage struct {
	Letters   []LetterSummary `json:"dead_letters"`
	NextAfter string          `json:"next_after,omitempty"` // the --after value for the next page, if there is one
	Matches
}

// Matches counts the dead letters that match a filter. It is the output of a dry run.
type Matches struct {
	Total  int                       `json:"total"`
	Groups []journal.DeadLetterGroup `json:"groups"`
}

// LetterSummary describes a dead letter without its message.
type LetterSummary struct {
	ID           string    `json:"id"`
	MessageID    string    `json:"message_id"`
	Group        string    `json:"group"`
	Time         time.Time `json:"time"`
	Endpoint     string    `json:"endpoint"`
	Subscription string    `json:"subscription"`
	Name         string    `json:"name"`
	Error        string    `json:"error"`
	Size         int       `json:"payload_bytes"`
	Replay       string    `json:"replay,omitempty"` // ID of the running replay that includes it, if any
	Damaged      bool      `json:"damaged,omitempty"`
	dlq.Details

	preview string
}

// Letter is the output of dlq show, and a line of dlq export.
type Letter struct {
	LetterSummary
	Content
}

// Replays is the output of dlq replay, dlq replays and dlq cancel.
type Replays struct {
	Replays []dlq.Replay `json:"replays"`
	Running bool         `json:"service_running"`
}

// NewLetter returns the report of a dead letter.
func NewLetter(l journal.DeadLetter) Letter {
	return Letter{newLetterSummary(l), newContent(l.Message)}
}

func newLetterSummary(l journal.DeadLetter) LetterSummary {
	s := LetterSummary{
		ID: l.ID, MessageID: l.MessageID, Group: l.Group, Time: l.Time.UTC(), Endpoint: l.Endpoint, Subscription: l.Subscription,
		Name: l.Message.Name, Error: l.Error, Size: len(l.Message.Payload), Replay: l.Replay, Details: l.Details,
		preview: term.Escape(string(l.Message.Payload), cellLimit),
	}
	if l.Err != nil {
		s.Damaged, s.Error = true, l.Err.Error()
	}
	return s
}

// Letters yields the matching dead letters after afterID, oldest first.
func (s *Store) Letters(ctx context.Context, f journal.DeadLetterFilter, afterID string) iter.Seq2[journal.DeadLetter, error] {
	return paged(afterID, func(l journal.DeadLetter) string { return l.ID }, func(afterID string) ([]journal.DeadLetter, error) {
		return s.DeadLetters(ctx, f, journal.Page{After: afterID, Limit: batchSize})
	})
}

// LetterPage returns up to limit matching dead letters after afterID.
func (s *Store) LetterPage(ctx context.Context, f journal.DeadLetterFilter, afterID string, limit int) (p LetterPage, err error) {
	p.Letters = []LetterSummary{}
	for l, err := range s.Letters(ctx, f, afterID) {
		if err != nil {
			return p, err
		}
		if len(p.Letters) == limit {
			p.NextAfter = p.Letters[limit-1].ID
			break
		}
		p.Letters = append(p.Letters, newLetterSummary(l))
	}
	p.Matches, err = s.Matches(ctx, f)
	return p, err
}

// Matches counts the matching dead letters.
func (s *Store) Matches(ctx context.Context, f journal.DeadLetterFilter) (Matches, error) {
	groups, err := s.DeadLetterGroups(ctx, f)
	m := Matches{Groups: append([]journal.DeadLetterGroup{}, groups...)}
	for _, g := range groups {
		m.Total += g.Count
	}
	return m, err
}

// Progress returns the current state of the given replays.
func (s *Store) Progress(ctx context.Context, replays []dlq.Replay) (r Replays, err error) {
	r.Replays = make([]dlq.Replay, len(replays))
	// Check this before reading the counts. If the service has exited, the counts are
	// then final.
	r.Running, err = s.HostRunning()
	for i := 0; i < len(replays) && err == nil; i++ {
		r.Replays[i], err = s.Replay(ctx, replays[i].ID)
	}
	return r, err
}

// Unfinished reports whether a replay has messages left to try.
func (r Replays) Unfinished() bool {
	return slices.ContainsFunc(r.Replays, func(p dlq.Replay) bool { return p.State == dlq.ReplayRunning })
}

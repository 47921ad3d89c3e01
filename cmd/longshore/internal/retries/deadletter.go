// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"iter"
	"slices"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/text/framed"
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
	letterfile.Summary
	letterFacts

	preview string
}

// Letter is the output of dlq show.
type Letter struct {
	letterfile.Letter
	letterFacts
}

// letterFacts are derived from the message and the journal. An export leaves them out, because an
// import would ignore changes to them.
type letterFacts struct {
	Key      *letterfile.Bytes `json:"key,omitempty"`
	HeldKey  *letterfile.Bytes `json:"held_key,omitempty"`
	Held     int               `json:"held,omitempty"` // the number of messages with the key HeldKey that wait behind this dead letter
	SchemaID int32             `json:"schema_id,omitempty"`
}

// Replays is the output of dlq replay, dlq replays and dlq cancel.
type Replays struct {
	Replays []dlq.Replay `json:"replays"`
	Running bool         `json:"service_running"`
}

// NewLetter converts a stored dead letter to the output of dlq show.
func NewLetter(l journal.DeadLetter) Letter { return Letter{letterfile.New(l), newLetterFacts(l)} }

func newLetterFacts(l journal.DeadLetter) (f letterFacts) {
	if key, ok := l.Message.Headers.Get(letterfile.KeyHeader); ok {
		f.Key = new(letterfile.NewBytes(slices.Clone(key))) // clone, so that a list does not keep whole messages in memory
	}
	if l.HeldKey != "" {
		f.HeldKey, f.Held = new(letterfile.NewBytes([]byte(l.HeldKey))), l.Held
	}
	if p, ok := framed.Parse(l.Message.Payload); ok {
		f.SchemaID = p.SchemaID
	}
	return f
}

// Letters yields the matching dead letters, oldest first.
func (s *Store) Letters(ctx context.Context, f journal.DeadLetterFilter) iter.Seq2[journal.DeadLetter, error] {
	return s.letters(ctx, f, "", batchSize)
}

func (s *Store) letters(ctx context.Context, f journal.DeadLetterFilter, after string, n int) iter.Seq2[journal.DeadLetter, error] {
	return paged(after, func(l journal.DeadLetter) string { return l.ID }, func(after string) ([]journal.DeadLetter, error) {
		return s.DeadLetters(ctx, f, journal.Page{After: after, Limit: n})
	})
}

// LetterPage returns up to limit matching dead letters after afterID.
func (s *Store) LetterPage(ctx context.Context, f journal.DeadLetterFilter, afterID string, limit int) (p LetterPage, err error) {
	p.Letters, p.Groups = []LetterSummary{}, []journal.DeadLetterGroup{}
	var ids []string
	for l, err := range s.letters(ctx, f, afterID, min(limit+1, batchSize)) {
		if err != nil {
			return p, err
		}
		if len(ids) == limit {
			p.NextAfter = ids[limit-1]
			break
		}
		ids = append(ids, l.ID)
		p.Letters = append(p.Letters, LetterSummary{letterfile.NewSummary(l), newLetterFacts(l), payloadCell(l.Message)})
	}
	// If the page has all the matches, count them without another search.
	if afterID == "" && p.NextAfter == "" {
		if len(ids) == 0 {
			return p, nil
		}
		f.IDs = ids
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
	// Check whether the service is running before reading the counts. If it has exited, the counts
	// that follow are final.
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

// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/url"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// maxPause limits the pause after each page. The pause keeps a scan from slowing down the service.
const maxPause = 50 * time.Millisecond

// Scope says what a Scanner reads. The zero value is everything.
type Scope struct {
	QueuesOnly bool
	Queued     queue.Filter
	// LetterID makes the scan start with the dead letters that have this message ID, because an
	// index finds them quickly. OnlyLetterID leaves out the other dead letters.
	LetterID     string
	OnlyLetterID bool
}

// Scanner reads every table and queue in which a message can wait, one page at a time. It reads them in the
// order in which most messages pass through them, so it can see a message twice. It skips messages that
// arrive in a table or queue while it is being read, or the scan of a busy service would never end.
type Scanner struct {
	Queues   *queue.Set
	Examined int // the number of messages read so far, including those that a filter has left out

	stages []stage // the stages that are not finished yet
	at     position
	places []queue.Place // the result of each finished stage
	others []queue.Place // the places that this scan does not search
	pause  time.Duration

	newestLetter string // the ID of the first dead letter that was read for Scope.LetterID
}

// stage is the part of a scan that reads one table or queue.
type stage struct {
	key    string // the stage's sort key
	place  string // the name under which Places lists the stage; empty to leave it out
	queued bool
	// The function last, if not nil, returns the ID at which the stage ends.
	last func(ctx context.Context) (string, error)
	read func(ctx context.Context, at position) (queue.Page, error)
}

// position is a stage's progress. The stage continues after the message ID `after`, and ends at the ID `last`.
type position struct{ after, last string }

// Scan returns a scanner that starts at the result of Scanner.Cursor, or at the beginning if that is empty.
func (j *Journal) Scan(ctx context.Context, scope Scope, cursor string) (*Scanner, error) {
	set, err := j.Queues(ctx)
	if err != nil {
		return nil, err
	}
	s := &Scanner{Queues: set}
	queues, others := set.Select(scope.Queued)
	for _, q := range queues {
		s.stages = append(s.stages, queueStage(q, scope.Queued))
	}
	s.others = others
	switch {
	case scope.QueuesOnly:
	case j.Inspector == nil:
		s.others = append(s.others, queue.Place{Name: "the service's memory", Status: queue.Unsupported, Note: "add a journal to find its retries and timers"})
	default:
		s.stages = append(s.stages, j.tableStages()...)
		s.stages = append(s.stages, j.letterStages(scope, &s.newestLetter)...)
	}
	slices.SortFunc(s.stages, func(a, b stage) int { return cmp.Compare(a.key, b.key) })
	return s, s.seek(cursor)
}

// Cursor returns the position of the scanner, or "" at the end.
func (s *Scanner) Cursor() string {
	if s.Done() {
		return ""
	}
	fields := url.Values{"s": {s.stages[0].key}, "a": {s.at.after}, "l": {s.at.last}, "n": {s.newestLetter}}
	return base64.RawURLEncoding.EncodeToString([]byte(fields.Encode()))
}

func (s *Scanner) seek(cursor string) error {
	if cursor == "" {
		return nil
	}
	decoded, decodeErr := base64.RawURLEncoding.DecodeString(cursor)
	fields, parseErr := url.ParseQuery(string(decoded))
	key := fields.Get("s")
	if decodeErr != nil || parseErr != nil || key == "" {
		return stored.Invalid("cannot continue after %.40q: use the value from the previous page", cursor)
	}
	s.newestLetter = fields.Get("n")
	s.stages = slices.DeleteFunc(s.stages, func(st stage) bool { return st.key < key })
	if !s.Done() && s.stages[0].key == key {
		s.at = position{fields.Get("a"), fields.Get("l")}
	}
	return nil
}

// Done reports whether the scanner has reached the end.
func (s *Scanner) Done() bool { return len(s.stages) == 0 }

// Places lists the tables and queues that the scanner has searched, has yet to search, or cannot search.
func (s *Scanner) Places() []queue.Place {
	places := append([]queue.Place{}, s.places...)
	for _, st := range s.stages {
		if st.place != "" {
			places = append(places, queue.Place{Name: st.place, Status: queue.Pending})
		}
	}
	return append(places, s.others...)
}

// All visits the remaining messages.
func (s *Scanner) All(ctx context.Context, visit func(*stored.Message)) error {
	for !s.Done() {
		if err := s.Step(ctx, func(m *stored.Message) bool {
			visit(m)
			return true
		}); err != nil {
			return err
		}
	}
	return nil
}

// Step visits the messages of the next page. If visit returns false, the next Step starts at that message
// again. If a queue cannot be read, Step returns no error, and Places lists it as unreachable.
func (s *Scanner) Step(ctx context.Context, visit func(*stored.Message) bool) error {
	if s.pause > 0 && !backoff.Sleep(ctx, s.pause) {
		return ctx.Err()
	}
	start := time.Now()
	page, err := s.read(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && s.stages[0].queued:
		s.endStage(queue.Place{Status: queue.Unreachable, Error: err.Error()})
		return nil
	case err != nil:
		return err
	}
	for _, m := range page.Messages {
		if !visit(m) {
			return nil
		}
		s.at.after = m.ID
		s.Examined++
	}
	s.Examined += page.Skipped
	s.at.after, s.pause = page.Next, min(time.Since(start)/2, maxPause)
	if s.stages[0].queued { // pause less, because the broker was idle while the page was transferred and searched
		s.pause /= 4
	}
	if page.Next == "" {
		s.endStage(queue.Place{Status: queue.Searched})
	}
	return nil
}

func (s *Scanner) read(ctx context.Context) (page queue.Page, err error) {
	st := &s.stages[0]
	if st.last != nil && s.at.last == "" {
		s.at.last, err = st.last(ctx)
		if err != nil {
			return page, err
		}
	}
	return st.read(ctx, s.at)
}

func (s *Scanner) endStage(result queue.Place) {
	result.Name = s.stages[0].place
	if result.Name != "" {
		s.places = append(s.places, result)
	}
	s.stages, s.at, s.pause = s.stages[1:], position{}, 0
}

// SPDX-License-Identifier: Apache-2.0

// Package search finds where a message is waiting, for "longshore find" and the console. Its matchers
// also decide what package erase deletes.
package search

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/term"
)

// A page ends after this much work, even without a match. The caller can then show progress, or cancel.
const (
	pageMessages = 10_000
	pageTime     = 2 * time.Second
)

// idField is the Field of a match by Query.ID.
const idField = "ID"

// Query selects the messages in its scope that have its key, its message ID or its text. If all three
// are empty, it selects every message.
type Query struct {
	operator.Scope
	Key, MessageID, Text string
	ID                   string // also selects the stored or queued message with this ID
}

// Anything returns the query for a term that may be a key, a message ID, text or a stored message's ID.
func Anything(term string) Query { return Query{Key: term, MessageID: term, Text: term, ID: term} }

// Trim removes the spaces and invisible characters that pasting adds around a term.
func Trim(term string) string {
	return strings.TrimFunc(term, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// Queued returns the query for the queued messages that match f.
func Queued(f queue.Filter) Query { return Query{Scope: operator.Scope{QueuesOnly: true, Queued: f}} }

// Page is a part of the answer to a Query.
type Page struct {
	Items     []Match       `json:"items"`
	Inbox     []InboxAnswer `json:"inbox,omitempty"` // the inbox lookups; set only on the last page, if the query has a message ID
	Places    []queue.Place `json:"places"`          // the tables and queues, except those that earlier pages finished searching
	Examined  int           `json:"examined"`
	Opaque    int           `json:"opaque,omitempty"` // the number of binary or damaged messages that could hide a match
	NextAfter string        `json:"next_after,omitempty"`
}

// InboxAnswer says whether a subscription's inbox has a message ID.
type InboxAnswer struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Answer       string `json:"answer"` // "handled" or "no record"
}

// Append adds the next page to p.
func (p *Page) Append(next Page) {
	p.Items = append(p.Items, next.Items...)
	p.Places = slices.DeleteFunc(p.Places, func(old queue.Place) bool { return old.Status == queue.Pending || slices.Contains(next.Places, old) })
	p.Places = append(p.Places, next.Places...)
	p.Examined += next.Examined
	p.Opaque += next.Opaque
	p.Inbox, p.NextAfter = next.Inbox, next.NextAfter
}

// Find returns up to limit matches that follow the NextAfter of an earlier page. A page can be empty
// although more follow. The first page has all messages whose ID is the number q.ID, even beyond the limit.
func Find(ctx context.Context, j *operator.Journal, q Query, after string, limit int) (Page, error) {
	if strings.ContainsRune(q.Text, utf8.RuneError) {
		return Page{}, stored.Invalid("the text to find is not valid UTF-8: convert it")
	}
	scanner, err := j.Scan(ctx, q.narrowed(), after)
	if err != nil {
		return Page{}, err
	}
	holds, err := j.Holds(ctx)
	if err != nil {
		return Page{}, err
	}
	p, match, isFull := Page{Items: []Match{}}, q.matcher(), false
	// A number is part of many texts, so the messages that have it as their ID come first.
	byNumber := j.Inspector != nil && stored.ParseID(q.ID) != 0
	if byNumber && after == "" {
		visit := func(m *stored.Message) { p.Items = append(p.Items, describe(m, idField, scanner.Queues, &holds)) }
		if err := cmp.Or(j.Reread(ctx, stored.Entries, []string{q.ID}, visit), j.Reread(ctx, stored.Letters, []string{q.ID}, visit)); err != nil {
			return Page{}, err
		}
	}
	for start := time.Now(); !scanner.Done() && !isFull && scanner.Examined < pageMessages && time.Since(start) < pageTime; {
		if err := scanner.Step(ctx, func(m *stored.Message) bool {
			switch hit, matches := match(m); {
			case byNumber && m.ID == q.ID: // the first page has listed it
			case matches && len(p.Items) >= limit:
				isFull = true
			case matches:
				p.Items = append(p.Items, describe(m, hit.Field, scanner.Queues, &holds))
			case hit.Binary || m.Damaged:
				p.Opaque++
			}
			return !isFull
		}); err != nil {
			return Page{}, err
		}
	}
	p.Places, p.Examined, p.NextAfter = scanner.Places(), scanner.Examined, scanner.Cursor()
	if q.Key+q.Queued.Key != "" {
		p.Places = append(p.Places, scanner.Queues.ComputedKeys(q.Queued)...)
	}
	if !q.QueuesOnly {
		if err := p.addOtherServices(ctx, j); err != nil {
			return Page{}, err
		}
	}
	// Check the inbox last, so that it includes a message that was handled during the search.
	if scanner.Done() && q.MessageID != "" && !q.QueuesOnly {
		p.Inbox, err = askInbox(ctx, j, q.MessageID)
	}
	return p, err
}

// addOtherServices lists the other journals in the database as skipped, so that users know to search them.
func (p *Page) addOtherServices(ctx context.Context, j *operator.Journal) error {
	services, err := j.OtherServices(ctx)
	for _, name := range services {
		name = term.ShellQuote(name)
		p.Places = append(p.Places, queue.Place{
			Name: "the journal of service " + name, Status: queue.Skipped, Note: "search it with longshore find --service " + name,
		})
	}
	return err
}

// narrowed returns q's scope, with the key or message ID added so that a broker or an index can filter.
func (q *Query) narrowed() operator.Scope {
	s := q.Scope
	s.LetterID, s.OnlyLetterID = q.MessageID, q.Key+q.Text == ""
	if q.Key != "" && q.MessageID+q.Text == "" {
		s.Queued.Key = q.Key
	}
	return s
}

func (q *Query) matcher() func(*stored.Message) (hit Hit, matches bool) {
	var matchers []Matcher
	if q.Key != "" {
		matchers = append(matchers, ByKey(q.Key))
	}
	if q.Text != "" {
		matchers = append(matchers, newFindMatcher(q.Text))
	}
	id := Trim(q.ID)
	return func(m *stored.Message) (hit Hit, _ bool) {
		if id != "" && Trim(m.ID) == id { // a schedule name can end in a space, which a pasted term has lost
			return Hit{Field: idField}, true
		}
		if q.MessageID != "" && hasID(m, q.MessageID) {
			return Hit{Field: "message ID"}, true
		}
		for _, by := range matchers {
			hit = In(m, by)
			if hit.Field != "" {
				return hit, true
			}
		}
		return hit, len(matchers) == 0 && q.MessageID == ""
	}
}

// hashedIDLength is the length of the ID of a message without core.IDHeader.
var hashedIDLength = len(core.Message{}.ID())

func hasID(m *stored.Message, id string) bool {
	inHeader := func(c stored.Content) bool { return c.Message.Headers.Value(core.IDHeader) == id }
	if m.Letter == nil && len(id) != hashedIDLength && !slices.ContainsFunc(m.Contents, inHeader) {
		return false // no ID can match, so avoid hashing the payload
	}
	return m.MessageID() == id || slices.ContainsFunc(m.Publishes(), func(p stored.Outgoing) bool { return p.Copy.Message.ID() == id })
}

func askInbox(ctx context.Context, j *operator.Journal, id string) (answers []InboxAnswer, _ error) {
	if j.Replicated == nil {
		return nil, nil
	}
	brokers, err := j.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		for _, s := range b.Subscriptions {
			if !s.Inbox {
				continue
			}
			a := InboxAnswer{s.Endpoint, s.Subscription, "no record"}
			switch handled, err := j.Replicated.HasMark(ctx, stored.IDMark(stored.MarkPrefix(s.Endpoint, s.Subscription), id)); {
			case err != nil:
				return nil, err
			case handled:
				a.Answer = "handled"
			}
			if !slices.Contains(answers, a) { // an endpoint appears once for each transport that it has used
				answers = append(answers, a)
			}
		}
	}
	return answers, nil
}

// SPDX-License-Identifier: Apache-2.0

package search

import (
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const previewBytes = 120

// Match describes a waiting message. The admin API redacts its fields by their JSON names, so Where,
// Why and Next must quote neither the message nor an error.
type Match struct {
	ID        string            `json:"id"` // the stored message's ID, which is unique within its Kind
	Kind      stored.Kind       `json:"kind"`
	State     journaltype.State `json:"state,omitempty"`
	Endpoint  string            `json:"endpoint"`
	Name      string            `json:"name"` // the name of the subscription, or else of the destination
	Group     string            `json:"group,omitempty"`
	Foreign   bool              `json:"foreign,omitempty"` // the message is in a queue that the service does not read
	MessageID string            `json:"message_id,omitempty"`
	Field     string            `json:"field,omitempty"` // the name of the first part of the message that matches

	Where string    `json:"where"`
	Why   string    `json:"why"`
	Since time.Time `json:"since,omitzero"` // when the message began to wait; zero if unknown
	Next  string    `json:"next"`
	Due   time.Time `json:"due,omitzero"` // when the step that Next describes will happen

	Attempts uint64        `json:"attempts"`
	Error    string        `json:"error,omitempty"`
	History  []dlq.Attempt `json:"history,omitempty"`
	Preview  string        `json:"preview"`
}

func describe(m *stored.Message, field string, queues *queue.Set, holds *operator.Holds) Match {
	d := Match{
		ID: m.ID, Kind: m.Kind, Endpoint: m.At.Endpoint, Name: m.At.Name, MessageID: m.MessageID(), Field: field,
		Error: m.LatestError(), History: m.History, Preview: preview(m.Contents[0].Message),
	}
	if e := m.Entry; e != nil {
		d.State, d.Attempts, d.Due, d.Since = e.State, e.Attempt, e.Due.UTC(), waitingSince(e).UTC()
	}
	switch m.Kind {
	case stored.KindOutbox:
		d.Where = "the outbox for " + m.At.String()
		d.explain("its transaction has committed, and it is not yet published", "a replica publishes it once the destination accepts it")
		if !d.Due.After(time.Now()) {
			d.Due = time.Time{}
		}
	case stored.KindScheduled:
		d.Where = "the journal, scheduled for " + m.At.String()
		d.explain("it was published for a later time", "it is sent")
		if m.Entry.Local {
			d.explain("it was delayed, and a move has stored it", "it runs")
		}
	case stored.KindQueued:
		d.explainQueued(queues)
	case stored.KindRetry:
		d.explainRetry(m)
	case stored.KindDeadLetter:
		d.explainLetter(m)
	}
	d.explainHolds(m, holds)
	if missing := missingName(m, queues); missing != "" {
		d.explainUntimed(d.Why, "nothing, until the service has "+missing+", or you move or cancel the message")
	}
	if m.Damaged {
		d.explainUntimed("it is damaged", "nothing, until you delete it")
	}
	return d
}

func (d *Match) explain(why, next string) { d.Why, d.Next = why, next }

// explainUntimed is like explain, for a next step that has no due time.
func (d *Match) explainUntimed(why, next string) { d.Why, d.Next, d.Due = why, next, time.Time{} }

// explainHolds adds a note to d.Next about any broker move or pause that must end first.
func (d *Match) explainHolds(m *stored.Message, holds *operator.Holds) {
	isQueued := m.Kind == stored.KindQueued
	if m.Entry == nil || d.Foreign || m.InUse && !isQueued {
		return
	}
	var conditions []string
	if holds.Moving(m.At.Endpoint) {
		conditions = append(conditions, "the move of "+m.At.Endpoint+" has ended")
	}
	if (isQueued || m.Entry.Local) && holds.Paused(m.At) { // a pause does not delay publishes
		conditions = append(conditions, "the paused subscription "+m.At.String()+" is resumed")
	}
	switch condition := strings.Join(conditions, " and "); {
	case condition == "":
	case m.InUse: // a replica may have prefetched the message without starting its handler
		d.Next = "unless its handler has started, it waits until " + condition
	case d.Due.After(time.Now()):
		d.Next += " if " + condition
	default:
		d.explainUntimed(d.Why, "it waits until "+condition)
	}
}

func (d *Match) explainHeld() {
	d.explainUntimed("an earlier message of its key is unfinished", "it runs after that message")
}

func (d *Match) explainQueued(queues *queue.Set) {
	name, _ := stored.ParseQueuedID(d.ID)
	q, err := queues.Find(name)
	d.Where, d.Group, d.Foreign = "the queue "+name.String(), name.Group, err != nil || !q.Own
	switch {
	case d.State == journaltype.StateScheduled:
		d.explain("it was published with a delay, or snoozed", "it is delivered")
	case d.State == journaltype.StateWaiting:
		d.explain(fmt.Sprintf("attempt %d did not succeed", d.Attempts), "it runs again")
		if d.Error == "" {
			d.Why += "; the queue has stored no error"
		}
	case d.State == journaltype.StateHeld:
		d.explainHeld()
	case d.State == journaltype.StateRunning:
		d.explainUntimed("a replica has leased it", "it is handled, or returns when the lease ends")
	case d.Foreign && d.Group == "":
		d.explainUntimed("its topic has no consumer group", "it goes to the first group that subscribes")
	default:
		d.explainUntimed("no replica has fetched it yet", "it runs when a replica of its group has room")
	}
}

func (d *Match) explainRetry(m *stored.Message) {
	d.Where = "the journal, as a publish to " + m.At.String()
	if c := &m.Entry.Copy; c.Subscription != "" {
		d.Where = "the journal, as a retry of " + core.Destination{Endpoint: c.Endpoint, Name: c.Subscription}.String()
	}
	switch publishes := m.Publishes(); {
	case d.State == journaltype.StateHeld:
		d.explainHeld()
	case len(publishes) > 0:
		d.explain("it is handled, but its publish to "+publishes[0].Copy.To.String()+" is not yet accepted", "the publish is tried again")
	case m.InUse:
		d.explainUntimed("a replica is working on it", "it is removed if that succeeds")
	case d.State == journaltype.StateParked:
		d.explain("it could not be published", "the publish is tried again")
	case !m.Entry.Local:
		d.explain("its handler did not succeed", "it is published to "+m.Entry.Copy.To.String())
	case d.Attempts == 0:
		d.Where = "the journal, for " + m.At.String()
		d.explain("it was stored by a move, snoozed or set aside before its first attempt", "it runs")
	default:
		d.explain(fmt.Sprintf("attempt %d has failed", d.Attempts), "it runs again")
	}
	switch awaits := m.Entry.Awaits; {
	case awaits == stored.Spool() && !m.InUse:
		d.explainUntimed("it waits for the handler", "it runs after the messages that arrived before it")
	case !awaits.IsZero() && awaits != stored.Spool() && d.State != journaltype.StateHeld:
		d.explainUntimed(d.Why, "it continues once "+stored.AwaitsName(awaits)+" accepts publishes")
	}
}

func (d *Match) explainLetter(m *stored.Message) {
	l := m.Letter
	d.Where, d.Since, d.Attempts = "the dead letters of "+m.At.String(), l.Time.UTC(), l.Attempts
	d.explain("it has failed permanently", "nothing, until you replay or delete it, or its retention ends")
	if l.HeldKey != "" {
		d.Why += ", and holds up its key"
	}
	if l.Replay != "" {
		d.Next = "it runs again in replay " + l.Replay
	}
}

// missingName returns the endpoint or subscription that an entry needs, if the service is known to lack it.
func missingName(m *stored.Message, queues *queue.Set) string {
	switch {
	case m.Entry == nil || m.Table == stored.Queued || m.InUse:
	case queues.Lacks(m.At.Endpoint, ""):
		return m.At.Endpoint
	case m.Entry.Local && queues.Lacks(m.At.Endpoint, m.At.Name):
		return m.At.String()
	}
	return ""
}

// waitingSince returns the time of an entry's first failure, or else of its publish.
func waitingSince(e *journaltype.Entry) time.Time {
	data := stored.DecodeHostData(e.HostData)
	switch {
	case len(e.History) > 0:
		return e.History[0].Time
	case data.PublishedAt != 0:
		return time.Unix(0, data.PublishedAt)
	default:
		return data.FirstFailure
	}
}

func preview(m *core.Message) string {
	text, binary := payloadText(m)
	switch {
	case binary:
		return fmt.Sprintf("(%d bytes of binary data)", len(m.Payload))
	case len(text) > previewBytes:
		return strings.ToValidUTF8(string(text[:previewBytes]), "") + "…"
	default:
		return string(text)
	}
}

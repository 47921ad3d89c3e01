// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/pluginapi"
)

// Page is the output of retries list.
type Page struct {
	Retries   []Summary `json:"retries"`
	NextAfter string    `json:"next_after,omitempty"` // the --after value for the next page, if there is one
	Totals    []Total   `json:"totals"`               // counts for the whole journal, ignoring the filter

	LocalTotals []LocalTotal `json:"local_totals"` // counts for the whole journal, ignoring the filter
	HeldKeys    []HeldKey    `json:"held_keys"`    // the keys that hold the most messages come first

	Outbox []OutboxTotal `json:"outbox,omitempty"` // counts for the whole outbox, ignoring the filter

	Scheduled int `json:"scheduled,omitempty"` // counts the journal's scheduled messages, ignoring the filter

	Failing []host.Problem `json:"failing,omitempty"` // the running service's failing handlers, ignoring the filter

	Queued *search.Page `json:"queued,omitempty"` // the matching messages in broker queues; set only on the first page

	leftOut int // the number of scheduled messages that match the filter but are not listed
	noun    Noun
}

// Total counts the copies for one destination endpoint.
type Total struct {
	Endpoint string `json:"endpoint"`
	Waiting  int    `json:"waiting"`
	Parked   int    `json:"parked"`
	Orphaned bool   `json:"orphaned"`
}

// Summary describes a retry, a scheduled message or an outbox message, without its content.
type Summary struct {
	ID           string            `json:"id"`
	MessageID    string            `json:"message_id,omitempty"`
	State        journal.State     `json:"state"`
	Kind         string            `json:"kind"`
	Due          time.Time         `json:"due"`
	Endpoint     string            `json:"endpoint"` // the destination's endpoint, or the subscription's for a local retry
	Name         string            `json:"name"`
	From         string            `json:"from"`
	Subscription string            `json:"subscription"`
	Attempt      uint64            `json:"attempt"`
	Failures     int               `json:"publish_failures"`
	Error        string            `json:"error,omitempty"` // the last publish error, or else the last handler error
	Size         int               `json:"payload_bytes"`
	Orphaned     bool              `json:"orphaned"`      // the service file no longer has its endpoint or subscription
	Key          *letterfile.Bytes `json:"key,omitempty"` // the ordering key, for a local retry with keep_order
	ScheduleName string            `json:"schedule_name,omitempty"`
	// Publishes are the messages that a local retry's handler published. Lists omit their content.
	Publishes []Publish `json:"publishes,omitempty"`
	// Awaits names the endpoint or topic whose outage the message is waiting out. If it is set, Due does not apply.
	Awaits string `json:"awaits,omitempty"`

	preview string
	local   bool
}

// Publish is a message that waits for its destination inside a local retry.
type Publish struct {
	MessageID string    `json:"message_id"`
	Endpoint  string    `json:"endpoint"`
	Name      string    `json:"name"`
	Due       time.Time `json:"due,omitzero"`
	Size      int       `json:"payload_bytes"`
	*letterfile.Content
}

// Detail is the output of retries show and scheduled show.
type Detail struct {
	Summary
	History []dlq.Attempt `json:"history,omitempty"` // the known attempts, oldest first
	letterfile.Content
}

// Change is the output of run-now, send-now and cancel.
type Change struct {
	Changed    int `json:"changed"`
	Publishing int `json:"publishing"` // the number of messages skipped because they are being published or handled, or are locked
}

const kindDamaged = "damaged"

func newSummary(e journal.Entry, orphaned bool) Summary {
	c, m := e.Copy, stored.FromEntry(&e)
	s := Summary{
		ID: e.ID, MessageID: m.MessageID(), State: e.State, Kind: "publish", Due: e.Due.UTC(), Endpoint: c.To.Endpoint, Name: c.To.Name,
		From: c.Endpoint, Subscription: c.Subscription, Attempt: e.Attempt, Failures: e.Failures, Error: m.LatestError(),
		Size: len(c.Message.Payload), Orphaned: orphaned, preview: payloadCell(c.Message), local: e.Local,
		ScheduleName: e.Name, Awaits: stored.AwaitsName(e.Awaits),
	}
	if e.OrderKey != "" {
		s.Key = new(letterfile.NewBytes([]byte(e.OrderKey)))
	}
	for _, p := range m.Publishes() {
		to, message := p.Copy.To, &p.Copy.Message
		s.Publishes = append(s.Publishes, Publish{MessageID: message.ID(), Endpoint: to.Endpoint, Name: to.Name, Due: p.Due.UTC(), Size: len(message.Payload)})
	}
	switch {
	case e.Err != nil:
		s.Kind = kindDamaged
	case m.Kind == stored.KindOutbox, m.Kind == stored.KindQueued:
		s.Kind = string(m.Kind)
	case e.Local:
		s.Kind = "local"
	case c.Purpose == pluginapi.PurposeRetry:
		s.Kind = "retry"
	case c.Purpose == pluginapi.PurposeDeadLetter:
		s.Kind = "dead_letter"
	}
	return s
}

func newDetail(e journal.Entry, orphaned bool) Detail {
	d := Detail{newSummary(e, orphaned), e.History, letterfile.NewContent(e.Copy.Message)}
	for i, p := range stored.FromEntry(&e).Publishes() {
		d.Publishes[i].Content = new(letterfile.NewContent(p.Copy.Message))
	}
	return d
}

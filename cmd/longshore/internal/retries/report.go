// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"bytes"
	"encoding/base64"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/term"
	"github.com/longshore-go/longshore/pluginapi"
)

// Page is the output of retries list.
type Page struct {
	Retries   []Summary `json:"retries"`
	NextAfter string    `json:"next_after,omitempty"` // the --after value for the next page, if there is one
	Totals    []Total   `json:"totals"`               // counts for the whole journal, ignoring the filter

	LocalTotals []LocalTotal `json:"local_totals"` // counts for the whole journal, ignoring the filter
	HeldKeys    []HeldKey    `json:"held_keys"`    // sorted by number of held messages, largest first
}

// Total counts the copies for one destination endpoint.
type Total struct {
	Endpoint string `json:"endpoint"`
	Waiting  int    `json:"waiting"`
	Parked   int    `json:"parked"`
	Orphaned bool   `json:"orphaned"`
}

// Summary describes a retry without its message.
type Summary struct {
	ID           string        `json:"id"`
	State        journal.State `json:"state"`
	Kind         string        `json:"kind"`
	Due          time.Time     `json:"due"`
	Endpoint     string        `json:"endpoint"` // the destination's endpoint, or the subscription's for a local retry
	Name         string        `json:"name"`
	From         string        `json:"from"`
	Subscription string        `json:"subscription"`
	Attempt      uint64        `json:"attempt"`
	Failures     int           `json:"publish_failures"`
	Error        string        `json:"error,omitempty"`
	Size         int           `json:"payload_bytes"`
	Orphaned     bool          `json:"orphaned"`      // the service file no longer has its endpoint or subscription
	Key          *Bytes        `json:"key,omitempty"` // the ordering key, for a local retry with keep_order

	preview string
	local   bool
}

// Detail is the output of retries show.
type Detail struct {
	Summary
	History []dlq.Attempt `json:"history,omitempty"` // earlier attempts; local retries only
	Content
}

// Content is a message's headers and payload.
type Content struct {
	Headers []Header `json:"headers"`
	Payload Bytes    `json:"payload"`
}

// Header is a message header.
type Header struct {
	Name  string `json:"name"`
	Value Bytes  `json:"value"`
}

// Bytes is message data in JSON, whose strings cannot hold arbitrary bytes.
type Bytes struct {
	Text   *string `json:"text,omitempty"` // set if the data is printable UTF-8
	Base64 string  `json:"base64"`

	raw []byte
}

// Change is the output of retries run-now and retries cancel.
type Change struct {
	Changed    int `json:"changed"`
	Publishing int `json:"publishing"` // retries skipped because the service is publishing or handling them
}

const kindDamaged = "damaged"

func newSummary(e journal.Entry, orphaned bool) Summary {
	c := e.Copy
	s := Summary{
		ID: e.ID, State: e.State, Kind: "publish", Due: e.Due.UTC(), Endpoint: c.To.Endpoint, Name: c.To.Name,
		From: c.Endpoint, Subscription: c.Subscription, Attempt: e.Attempt, Failures: e.Failures, Error: e.Reason,
		Size: len(c.Message.Payload), Orphaned: orphaned, preview: term.Escape(string(c.Message.Payload), cellLimit), local: e.Local,
	}
	if e.OrderKey != "" {
		s.Key = new(newBytes([]byte(e.OrderKey)))
	}
	if n := len(e.History); n > 0 {
		s.Error = e.History[n-1].Error
	}
	switch {
	case e.Err != nil:
		s.Kind, s.Error = kindDamaged, e.Err.Error()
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
	return Detail{newSummary(e, orphaned), e.History, newContent(e.Copy.Message)}
}

func newContent(m core.Message) Content {
	c := Content{Headers: []Header{}, Payload: newBytes(m.Payload)}
	for _, h := range m.Headers {
		c.Headers = append(c.Headers, Header{h.Name, newBytes(h.Value)})
	}
	return c
}

func newBytes(data []byte) Bytes {
	b := Bytes{Base64: base64.StdEncoding.EncodeToString(data), raw: data}
	control := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' }
	if utf8.Valid(data) && !bytes.ContainsFunc(data, control) {
		b.Text = new(string(data))
	}
	return b
}

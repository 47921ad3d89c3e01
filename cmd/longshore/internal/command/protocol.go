// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// request is the line that a persistent command reads. JSON strings cannot hold
// invalid UTF-8, so such values go into the base64 fields.
type request struct {
	ID            string            `json:"id"`
	Name          string            `json:"name"`
	Type          string            `json:"type,omitempty"`
	Attempt       uint64            `json:"attempt"`
	MessageID     string            `json:"message_id"`
	Headers       map[string]string `json:"headers"`
	HeadersBase64 map[string][]byte `json:"headers_base64,omitempty"`
	Trace         map[string]string `json:"trace,omitempty"`
	Payload       *string           `json:"payload,omitempty"`
	PayloadBase64 []byte            `json:"payload_base64,omitempty"`
}

func encodeRequest(id string, in Input) []byte {
	r := request{
		ID: id, Name: in.Message.Name, Type: in.Type, Attempt: in.Attempt, MessageID: in.MessageID,
		Headers: map[string]string{}, HeadersBase64: map[string][]byte{}, Trace: map[string]string{},
	}
	for _, h := range in.Trace {
		r.Trace[h.Name] = string(h.Value)
	}
	for _, h := range in.Message.Headers {
		name := strings.ToLower(h.Name)
		if utf8.Valid(h.Value) {
			r.Headers[name] = string(h.Value)
			delete(r.HeadersBase64, name)
		} else {
			r.HeadersBase64[name] = h.Value
			delete(r.Headers, name)
		}
	}
	if p := in.Message.Payload; utf8.Valid(p) {
		r.Payload = new(string(p))
	} else {
		r.PayloadBase64 = p
	}
	line, _ := json.Marshal(r) // cannot fail for these types
	return append(toASCII(line), '\n')
}

// toASCII replaces the other characters in JSON with escapes. A worker may read its input in the
// system's code page, as Python does on Windows.
func toASCII(text []byte) []byte {
	first := slices.IndexFunc(text, func(c byte) bool { return c >= utf8.RuneSelf })
	if first < 0 {
		return text
	}
	out := append(make([]byte, 0, 2*len(text)), text[:first]...)
	for _, r := range string(text[first:]) {
		if r < utf8.RuneSelf {
			out = append(out, byte(r))
			continue
		}
		var units [2]uint16
		for _, unit := range utf16.AppendRune(units[:0], r) {
			out = hex.AppendEncode(append(out, `\u`...), []byte{byte(unit >> 8), byte(unit)})
		}
	}
	return out
}

// reply is the line that a persistent command writes.
type reply struct {
	ID            string               `json:"id"`
	Outcome       string               `json:"outcome"`
	Error         errorText            `json:"error"`
	Delay         *delay               `json:"delay"`
	Headers       object[*headerValue] `json:"headers"`
	HeadersBase64 object[[]byte]       `json:"headers_base64"`
	Payload       json.RawMessage      `json:"payload"`
	PayloadBase64 []byte               `json:"payload_base64"`
	// MessageID is ignored. A worker may reply with its request, after deleting the other fields that it knows.
	MessageID json.RawMessage `json:"message_id"`
}

// ReplyError is a reply with an outcome other than ack.
type ReplyError struct {
	Outcome string // retry, snooze, drop or dead_letter
	Delay   time.Duration
	Reason  string
}

func (e *ReplyError) Error() string {
	return "command replied " + e.Outcome + ": " + term.Escape(cmp.Or(e.Reason, "no reason given"), maxLineBytes)
}

// Is reports whether target is the reply's Outcome.
func (e *ReplyError) Is(target error) bool { return target == Outcome(e.Outcome) }

// Outcome is the outcome of a reply. It matches a [*ReplyError] in errors.Is.
type Outcome string

func (o Outcome) Error() string { return "reply " + string(o) }

// decodeReply returns a reply's headers and payload. The payload is nil if the reply
// has none.
func decodeReply(text []byte) (core.Message, error) {
	var r reply
	d := json.NewDecoder(bytes.NewReader(text))
	// A reply without an outcome acks, so a misspelled field name must be an error.
	d.DisallowUnknownFields()
	switch err := d.Decode(&r); {
	case isNestingLimitError(err):
		return core.Message{}, invalidReply("it exceeds the nesting limit of 10000 levels; send the payload as a string")
	case err != nil:
		return core.Message{}, invalidReply("%s; the fields are id, outcome, error, delay, headers, headers_base64, payload and payload_base64",
			term.Escape(err.Error(), maxLineBytes))
	case r.Outcome == "ack" && r.Delay != nil && *r.Delay > 0:
		return core.Message{}, invalidReply("an ack cannot have a delay; to handle the message later, reply with the outcome snooze; " +
			"to schedule its output, publish it from a Go handler with host.WithDelay")
	case r.Outcome == "ack" || r.Outcome == "" && r.Error == "" && r.Delay == nil:
		payload, err := r.payload()
		return core.Message{Headers: r.headers(), Payload: payload}, err
	}
	return core.Message{}, r.failure()
}

func invalidReply(format string, args ...any) error {
	return &invalidOutputError{summary: "invalid reply", detail: fmt.Sprintf(format, args...)}
}

// headers returns the headers in name order. A null becomes a nil value.
func (r *reply) headers() (hs core.Headers) {
	for name, value := range r.Headers {
		hs = append(hs, core.Header{Name: name})
		if value != nil {
			hs[len(hs)-1].Value = []byte(*value)
		}
	}
	for name, value := range r.HeadersBase64 {
		hs = append(hs, core.Header{Name: name, Value: value})
	}
	slices.SortStableFunc(hs, func(a, b core.Header) int { return strings.Compare(a.Name, b.Name) })
	return hs
}

func (r *reply) payload() ([]byte, error) {
	switch {
	case r.Payload == nil || string(r.Payload) == "null":
		return r.PayloadBase64, nil
	case r.PayloadBase64 != nil:
		return nil, invalidReply("it has both payload and payload_base64; send one of them")
	case !utf8.Valid(r.Payload):
		return nil, invalidReply("payload is not UTF-8; use payload_base64")
	case r.Payload[0] != '"':
		return r.Payload, nil
	}
	var text string
	err := json.Unmarshal(r.Payload, &text)
	return []byte(text), err
}

func (r *reply) failure() error {
	e := &ReplyError{Outcome: cmp.Or(r.Outcome, "retry"), Reason: string(r.Error)}
	if !slices.Contains([]string{"retry", "snooze", "drop", "dead_letter"}, e.Outcome) {
		return invalidReply("unknown outcome %.40q; use ack, retry, snooze, drop or dead_letter", e.Outcome)
	}
	if r.Delay != nil {
		e.Delay = max(time.Duration(*r.Delay), 0)
	}
	return e
}

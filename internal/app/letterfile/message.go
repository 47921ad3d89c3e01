// SPDX-License-Identifier: Apache-2.0

package letterfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Message is a message in JSON.
type Message struct {
	Name string `json:"name"`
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
	Base64 *string `json:"base64"`         // the data in base64; an export always has it, but an import may omit it
	Raw    []byte  `json:"-"`
}

// NewMessage converts m to its JSON form.
func NewMessage(m core.Message) Message { return Message{m.Name, NewContent(m)} }

// NewContent converts the headers and payload of m.
func NewContent(m core.Message) Content {
	c := Content{Headers: []Header{}, Payload: NewBytes(m.Payload)}
	for _, h := range m.Headers {
		c.Headers = append(c.Headers, Header{h.Name, NewBytes(h.Value)})
	}
	return c
}

// NewBytes converts data to its JSON form.
func NewBytes(data []byte) Bytes {
	b := Bytes{Base64: new(base64.StdEncoding.EncodeToString(data)), Raw: data}
	control := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' }
	if utf8.Valid(data) && !bytes.ContainsFunc(data, control) {
		b.Text = new(string(data))
	}
	return b
}

func (m Message) decode() (out core.Message, err error) {
	out.Name = m.Name
	if out.Payload, err = m.Payload.decode(); err != nil {
		return out, fmt.Errorf("payload: %w", err)
	}
	for _, h := range m.Headers {
		value, err := h.Value.decode()
		if err != nil {
			return out, fmt.Errorf("header %.80q: %w", h.Name, err)
		}
		out.Headers = append(out.Headers, core.Header{Name: h.Name, Value: value})
	}
	if frame.Weight(&out) > frame.MaxPayload || len(out.Headers) > frame.MaxHeaders {
		return out, fmt.Errorf("the message exceeds %d MiB or %d headers: shorten it", frame.MaxPayload>>20, frame.MaxHeaders)
	}
	return out, nil
}

func (b Bytes) decode() ([]byte, error) {
	switch {
	case b.Base64 == nil && b.Text == nil:
		return nil, errors.New(`the data is missing: give "text" or "base64"`)
	case b.Base64 == nil:
		return []byte(*b.Text), nil
	}
	data, err := base64.StdEncoding.DecodeString(*b.Base64)
	if err != nil {
		return nil, fmt.Errorf("%w: use standard base64 with padding", err)
	}
	if b.Text != nil && *b.Text != string(data) {
		return nil, errors.New(`"text" and "base64" differ: keep the one that you edited, and remove the other`)
	}
	return data, nil
}

// SPDX-License-Identifier: Apache-2.0

package external

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/longshore-go/longshore/core"
)

// injectorLine is the JSON form of a message for an injector. Payload is encoded as
// base64.
type injectorLine struct {
	Headers [][2]any `json:"headers"`
	Payload []byte   `json:"payload"`
}

// encoder is an io.Reader that yields a JSON line for each message.
type encoder struct {
	remaining []core.Message
	line      []byte // unread part of the current line
	done      bool   // Read has returned io.EOF
}

// Read implements io.Reader.
func (e *encoder) Read(p []byte) (int, error) {
	if len(e.line) == 0 {
		if len(e.remaining) == 0 {
			e.done = true
			return 0, io.EOF
		}
		line, err := encode(e.remaining[0])
		if err != nil {
			return 0, err
		}
		e.line, e.remaining = line, e.remaining[1:]
	}
	n := copy(p, e.line)
	e.line = e.line[n:]
	return n, nil
}

func encode(m core.Message) ([]byte, error) {
	s := injectorLine{Headers: make([][2]any, len(m.Headers)), Payload: m.Payload}
	if s.Payload == nil {
		s.Payload = []byte{} // a nil slice would be encoded as JSON null
	}
	for i, h := range m.Headers {
		s.Headers[i] = [2]any{h.Name, base64.StdEncoding.EncodeToString(h.Value)}
	}
	line, err := json.Marshal(s)
	return append(line, '\n'), err
}

type collectorLine struct {
	Ready   bool       `json:"ready"`
	Name    *string    `json:"name"`
	Headers [][]string `json:"headers"`
	Payload *string    `json:"payload"`
}

// decoder parses collector output and calls its callbacks.
type decoder struct {
	name      string // name for messages whose line has none
	onReady   func()
	onMessage func(core.Message)

	isReady bool
}

func (d *decoder) decodeLine(text []byte) error {
	var r collectorLine
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&r); err != nil {
		return fmt.Errorf("%w; write {\"ready\":true}, or a message", err)
	}
	if dec.More() {
		return errors.New("unexpected data after the object; write one object per line")
	}
	switch {
	case r.Ready && (r.Name != nil || r.Headers != nil || r.Payload != nil):
		return errors.New("a message includes ready; write {\"ready\":true} on a line of its own")
	case r.Ready:
		if !d.isReady {
			d.onReady()
		}
		d.isReady = true
		return nil
	case !d.isReady:
		return errors.New("got a message before ready; write {\"ready\":true} first")
	case r.Payload == nil:
		return errors.New("payload is missing; write it in base64, \"\" for none")
	}
	m, err := r.message()
	if err != nil {
		return err
	}
	if r.Name == nil {
		m.Name = d.name
	}
	d.onMessage(m)
	return nil
}

func (r *collectorLine) message() (m core.Message, err error) {
	if r.Name != nil {
		m.Name = *r.Name
	}
	if m.Payload, err = base64.StdEncoding.DecodeString(*r.Payload); err != nil {
		return m, fmt.Errorf("payload: %w; write it in base64", err)
	}
	for i, h := range r.Headers {
		if len(h) != 2 {
			return m, fmt.Errorf("headers[%d] has %d strings; write [name, value in base64]", i, len(h))
		}
		value, err := base64.StdEncoding.DecodeString(h[1])
		if err != nil {
			return m, fmt.Errorf("headers[%d]: %w; write its value in base64", i, err)
		}
		m.Headers = append(m.Headers, core.Header{Name: h[0], Value: value})
	}
	return m, nil
}

// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

// maxEditBytes leaves room for the largest payload that the API shows, with JSON's escapes.
const maxEditBytes = 1 << 20

// patch is the body of an edit. It has only the changes, because clients see some values redacted or truncated.
type patch struct {
	Payload *excerpt            `json:"payload"`
	Headers map[string]*excerpt `json:"headers"` // nil removes a header
	// Edited, if set, is the letter's "edited" field as the client has read it, or "" if it had none.
	Edited *string `json:"edited"`
}

// isStale reports whether the client has not seen the letter's latest edit, which was made at the given time.
func (p patch) isStale(edited time.Time) bool {
	switch {
	case p.Edited == nil:
		return false
	case edited.IsZero():
		return *p.Edited != ""
	}
	seen, err := time.Parse(time.RFC3339Nano, *p.Edited)
	return err != nil || !seen.Equal(edited)
}

func (p patch) isEmpty() bool { return p.Payload == nil && len(p.Headers) == 0 }

// isIn reports whether m has the patch's changes already.
func (p patch) isIn(m core.Message) bool {
	edited, err := p.apply(m)
	if err != nil || !bytes.Equal(edited.Payload, m.Payload) {
		return false
	}
	for name := range p.Headers {
		if edited.Headers.Has(name) != m.Headers.Has(name) || edited.Headers.Value(name) != m.Headers.Value(name) {
			return false
		}
	}
	return true
}

func (p patch) apply(m core.Message) (_ core.Message, err error) {
	if p.isEmpty() {
		return m, errors.New(`it changes nothing: set "payload" or "headers"`)
	}
	if p.Payload != nil {
		if m.Payload, err = p.Payload.decode(); err != nil {
			return m, fmt.Errorf("payload: %w", err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.Headers)) {
		if name == "" {
			return m, errors.New("a header has no name: give it one")
		}
		m.Headers = m.Headers.Without(name)
		if e := p.Headers[name]; e != nil {
			value, err := e.decode()
			if err != nil {
				return m, fmt.Errorf("header %q: %w", name, err)
			}
			m.Headers = append(m.Headers, core.Header{Name: name, Value: value})
		}
	}
	return m, nil
}

func (e excerpt) decode() ([]byte, error) {
	switch {
	case e.Truncated || e.Encoding == redactedEncoding:
		return nil, errors.New("the value is truncated or redacted: send all of it, or leave it out to keep it")
	case e.Encoding == "text":
		return []byte(e.Data), nil
	case e.Encoding != "hex":
		return nil, fmt.Errorf("encoding cannot be %q: use text or hex", e.Encoding)
	}
	data, err := hex.DecodeString(e.Data)
	if err != nil {
		return nil, fmt.Errorf("%w; use two hex digits for each byte", err)
	}
	return data, nil
}

func (a deadLetterAPI) edit(r *http.Request) (any, []any, error) {
	var p patch
	if err := readJSONUpTo(r, maxEditBytes, &p); err != nil {
		return nil, nil, err
	}
	id := r.PathValue("id")
	attrs := []any{"id", id, "payload_changed", p.Payload != nil, "headers", slices.Sorted(maps.Keys(p.Headers))}
	l, err := a.journal.DeadLetter(r.Context(), id)
	if err != nil {
		return nil, attrs, err
	}
	switch stale := p.isStale(l.Edited); {
	case stale && !p.isIn(l.Message):
		return nil, attrs, errorf(http.StatusConflict, "edit not saved, because dead letter %s has been edited since you opened it: open it again to see the change", id)
	case stale, p.isEmpty() && p.Edited != nil: // the client repeats a save whose response was lost, or only checks for a conflict
		return map[string]int{"changed": 0}, []any{"id", id, "changed", 0}, nil
	}
	m, err := p.apply(l.Message)
	if err != nil {
		return nil, nil, errorf(http.StatusBadRequest, "invalid edit: %w", err)
	}
	if err = a.journal.Editor.EditDeadLetter(r.Context(), id, m.Headers, m.Payload); errors.Is(err, fs.ErrInvalid) {
		err = statusError{err, http.StatusConflict}
	}
	return map[string]int{"changed": 1}, append(attrs, "message_id", l.MessageID), err
}

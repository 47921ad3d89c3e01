// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/text/charset"
)

const headerContentType = "content-type"

// hostHeaders describe a single delivery, so they are removed from stored letters.
var hostHeaders = []string{core.CountHeader, core.FirstFailureHeader, core.JournalHeader}

var startsJSONObject = regexp.MustCompile(`^\s*\{\s*["}]`)

// Edit gives a letter new headers and a new payload. damage is the error from [DecodeLetter].
func Edit(l *dlq.Letter, damage error, headers core.Headers, payload []byte) error {
	if damage != nil {
		return fmt.Errorf("edit dead letter %s: %w: %w", l.ID, fs.ErrInvalid, damage)
	}
	headers = headers.Without(hostHeaders...)
	if !slices.EqualFunc(headers, l.Message.Headers, func(a, b core.Header) bool { return a.Name == b.Name && bytes.Equal(a.Value, b.Value) }) {
		l.Carry = nil // Carry can contain old header values, such as a key, which would end up on replies
	}
	if schemaIsStale(l.Message, headers, payload) {
		headers = headers.Without(core.SchemaHeader)
	}
	if charsetIsStale(l.Message, headers, payload) {
		contentType := charset.ForUTF8(headers.Value(headerContentType))
		headers = append(headers.Without(headerContentType), core.Header{Name: headerContentType, Value: []byte(contentType)})
	}
	l.Original, l.Edited = cmp.Or(l.Original, new(l.Message)), time.Now()
	l.Message.Headers, l.Message.Payload = headers, payload
	return nil
}

// schemaIsStale reports whether an edit changes the payload but keeps a schema header that may no longer
// fit. JSON is exempt, even if the old payload was malformed, because it names its own fields.
func schemaIsStale(old core.Message, headers core.Headers, payload []byte) bool {
	if bytes.Equal(payload, old.Payload) || headers.Value(core.SchemaHeader) != old.Headers.Value(core.SchemaHeader) {
		return false
	}
	return !startsJSONObject.Match(old.Payload) || !json.Valid(payload)
}

// charsetIsStale reports whether an edit changes the payload to UTF-8, but keeps a content type with
// another charset.
func charsetIsStale(old core.Message, headers core.Headers, payload []byte) bool {
	contentType := headers.Value(headerContentType)
	if bytes.Equal(payload, old.Payload) || contentType != old.Headers.Value(headerContentType) {
		return false
	}
	return !charset.IsUTF8(contentType) && utf8.Valid(payload)
}

// NotEdited returns the error for an edit that found its letter in a running replay.
func NotEdited(id string) error {
	return fmt.Errorf("edit dead letter %s: %w: it is being replayed: wait for the replay to end, or cancel it", id, fs.ErrInvalid)
}

// Imports returns the letters to insert for an import. Each that has an ID gets a Key that detects a repeated
// import. Imports omits a letter that the journal already has: one that the map `present` contains with the
// same ID, message ID and time. The times may differ by tolerance.
func Imports(letters []dlq.Letter, present map[string]dlq.Letter, tolerance time.Duration) (fresh []dlq.Letter) {
	for _, l := range letters {
		l.Message.Headers = l.Message.Headers.Without(hostHeaders...)
		first := cmp.Or(l.Original, &l.Message)
		if l.MessageID == "" {
			l.MessageID = first.ID()
		}
		if p, ok := present[l.ID]; ok && p.MessageID == l.MessageID && p.Time.Sub(l.Time).Abs() <= tolerance {
			continue
		}
		l.Key = ""
		if l.ID != "" {
			source := fmt.Appendf(nil, "%q %q %q %q %d ", l.ID, l.MessageID, l.Endpoint, l.Subscription, Nanos(l.Time))
			l.Key = fmt.Sprintf("import-%.16x", sha256.Sum256(AppendCopy(source, &journaltype.Copy{Message: *first})))
		}
		if l.Time.IsZero() {
			l.Time = time.Now()
		}
		fresh = append(fresh, l)
	}
	return fresh
}

// LetterIDs returns the row IDs of the letters.
func LetterIDs(letters []dlq.Letter) (ids []int64) {
	for i := range letters {
		ids = append(ids, ParseID(letters[i].ID))
	}
	return ids
}

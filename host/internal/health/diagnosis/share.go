// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
)

// MaxBytes bounds the result of Encode. PostgreSQL rewrites it with every heartbeat, and would move
// a row of 2 kB to a separate table.
const MaxBytes = 1400

// maxSharedText bounds each string of an encoded finding.
const maxSharedText = 200

type encoding struct {
	Findings []Finding `json:"findings"`
	Omitted  int       `json:"omitted,omitempty"`
}

// Encode returns the leading causes as JSON, as many as fit in MaxBytes. It leaves out the causes that
// every replica finds by itself, and returns nil if none remain.
func Encode(causes []Finding) []byte {
	var all []Finding
	for _, f := range causes {
		if !kindOf(f.Kind).serviceWide {
			f.shorten()
			f.Since = f.Since.UTC().Truncate(time.Second)
			all = append(all, f)
		}
	}
	var encoded []byte
	for n := 1; n <= len(all); n++ {
		longer := marshal(encoding{all[:n], len(all) - n})
		if len(longer) > MaxBytes && n == 1 { // one finding can be too long if JSON escapes many of its characters
			all[0] = Finding{Kind: all[0].Kind, Since: all[0].Since, Critical: all[0].Critical}
			return marshal(encoding{all[:1], len(all) - 1})
		}
		if len(longer) > MaxBytes {
			break
		}
		encoded = longer
	}
	return encoded
}

func marshal(e encoding) []byte {
	b, _ := json.Marshal(e) // strings, numbers and recent times always encode
	return b
}

// Decode reads the result of Encode. For damaged data it returns an empty report instead of an
// error, so that the caller can still list its own findings.
func Decode(replica string, encoded []byte) Report {
	var e encoding
	// Unlike Unmarshal, a decoder ignores trailing bytes, which remain while a longer report is overwritten.
	if len(encoded) == 0 || json.NewDecoder(bytes.NewReader(encoded)).Decode(&e) != nil {
		return Report{Replica: replica}
	}
	for i := range e.Findings {
		e.Findings[i].shorten()
	}
	return Report{replica, e.Findings, max(e.Omitted, 0)}
}

func (f *Finding) shorten() {
	for _, s := range []*string{(*string)(&f.Kind), &f.Error, &f.Messages, &f.Cause, &f.Detail, &f.Waiting} {
		*s = errtext.OneLine(*s, maxSharedText)
	}
	for _, name := range []*string{&f.Endpoint, &f.Subscription, &f.Destination} {
		*name = errtext.OneLine(*name, errtext.Short)
	}
}

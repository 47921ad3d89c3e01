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
	News
}

// News is what a replica reports to the others besides its problems, because they cannot find it out themselves.
type News struct {
	Crashed []Crash   `json:"crashed,omitempty"`
	Pending []Pending `json:"pending,omitempty"`
}

// Crash is a replica whose heartbeats ended without a shutdown.
type Crash struct {
	ID      int64     `json:"id"`
	Name    string    `json:"name"`
	Started time.Time `json:"started"`
	Seen    time.Time `json:"seen"`
}

// Pending is host.PendingCounts, which documents the fields.
type Pending struct {
	Endpoint             string `json:"endpoint"`
	Subscription         string `json:"subscription"`
	LocalRetries         int    `json:"local_retries,omitempty"`
	Held                 int    `json:"held,omitempty"`
	Spooled              int    `json:"spooled,omitempty"`
	Snoozed              int    `json:"snoozed,omitempty"`
	QueuedRetries        int    `json:"queued_retries,omitempty"`
	QueuedDelayed        int    `json:"queued_delayed,omitempty"`
	UncountedRetries     bool   `json:"uncounted_retries,omitempty"`
	Unacked              int    `json:"unacked,omitempty"`
	UncountedDeadLetters bool   `json:"uncounted_dead_letters,omitempty"`
	Unreported           bool   `json:"unreported,omitempty"`
}

// IsEmpty reports whether the subscription is known to have no waiting messages.
func (p Pending) IsEmpty() bool {
	return p == Pending{Endpoint: p.Endpoint, Subscription: p.Subscription}
}

// Encode returns the leading causes and then the leading news as JSON, as many as fit in MaxBytes. It leaves
// out the causes that every replica finds by itself, and returns nil if nothing remains.
func Encode(causes []Finding, news News) []byte {
	e := fitCauses(causes)
	e.Crashed = fit(news.Crashed, func(some []Crash) encoding { return encoding{e.Findings, e.Omitted, News{Crashed: some}} })
	e.Pending = fit(news.Pending, func(some []Pending) encoding { return encoding{e.Findings, e.Omitted, News{e.Crashed, some}} })
	if len(e.Findings)+len(e.Crashed)+len(e.Pending) == 0 {
		return nil
	}
	return marshal(e)
}

func fitCauses(causes []Finding) encoding {
	var all []Finding
	for _, f := range causes {
		if !kindOf(f.Kind).serviceWide {
			f.shorten()
			f.Since = f.Since.UTC().Truncate(time.Second)
			all = append(all, f)
		}
	}
	with := func(some []Finding) encoding { return encoding{Findings: some, Omitted: len(all) - len(some)} }
	some := fit(all, with)
	if len(some) == 0 && len(all) > 0 { // one finding can be too long if JSON escapes many of its characters
		some = []Finding{{Kind: all[0].Kind, Since: all[0].Since, Critical: all[0].Critical}}
	}
	return with(some)
}

// fit returns the leading items whose encoding fits in MaxBytes.
func fit[T any](items []T, with func([]T) encoding) []T {
	n := 0
	for n < len(items) && len(marshal(with(items[:n+1]))) <= MaxBytes {
		n++
	}
	return items[:n]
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
	return Report{replica, e.Findings, max(e.Omitted, 0), e.News}
}

func (f *Finding) shorten() {
	for _, s := range []*string{(*string)(&f.Kind), &f.Error, &f.Messages, &f.Cause, &f.Detail, &f.Waiting} {
		*s = errtext.OneLine(*s, maxSharedText)
	}
	for _, name := range []*string{&f.Endpoint, &f.Subscription, &f.Destination} {
		*name = errtext.OneLine(*name, errtext.Short)
	}
}

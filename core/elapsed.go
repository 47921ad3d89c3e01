// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// maxStamp is the longest time that is read off a header: RFC 3339 with
// nanoseconds and a zone has 35 bytes.
const maxStamp = 64

// FirstFailure returns the time in [FirstFailureHeader]. ok is false if the header
// is missing or malformed, or if the message was dead-lettered since then: the
// retry time limit starts over for a consumer of dead letters.
func (h Headers) FirstFailure() (at time.Time, ok bool) {
	at, ok = h.stamp(FirstFailureHeader)
	if !ok {
		return time.Time{}, false
	}
	if died, dead := h.stamp(TimeHeader); dead && !at.After(died) {
		return time.Time{}, false
	}
	return at, true
}

// stamp reads a header with a time.
func (h Headers) stamp(name string) (time.Time, bool) {
	v, ok := h.Get(name)
	if !ok || len(v) > maxStamp {
		return time.Time{}, false
	}
	at, err := time.Parse(time.RFC3339, string(v))
	return at.UTC(), err == nil && !at.IsZero() // which is how no time is written
}

// WithFirstFailure returns the headers with [FirstFailureHeader] set to at and
// placed last. It keeps nanoseconds so that rounding cannot change a short time
// limit. It removes a [TimeHeader] that is not before at, which clock skew can
// cause, because the time limit would otherwise restart on every attempt.
func (h Headers) WithFirstFailure(at time.Time) Headers {
	out := make(Headers, 0, len(h)+1)
	died, dead := h.stamp(TimeHeader)
	ahead := dead && !at.After(died)
	for _, x := range h {
		if sameName(x.Name, FirstFailureHeader) || ahead && sameName(x.Name, TimeHeader) {
			continue
		}
		out = append(out, x)
	}
	return append(out, Header{Name: FirstFailureHeader, Value: []byte(at.UTC().Format(time.RFC3339Nano))})
}

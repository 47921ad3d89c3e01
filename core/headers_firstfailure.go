// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// maxTimestampBytes limits the length of a timestamp header. RFC 3339 with nanoseconds
// and a zone needs 35 bytes.
const maxTimestampBytes = 64

// FirstFailure returns the time in [FirstFailureHeader]. ok is false if the header is
// missing or malformed. It is also false if the message was dead-lettered after that
// time, so that the MaxElapsed limit starts again for a consumer of dead letters.
func (h Headers) FirstFailure() (at time.Time, ok bool) {
	at, ok = h.timestamp(FirstFailureHeader)
	if !ok {
		return time.Time{}, false
	}
	if deadAt, isDead := h.timestamp(TimeHeader); isDead && !at.After(deadAt) {
		return time.Time{}, false
	}
	return at, true
}

func (h Headers) timestamp(name string) (time.Time, bool) {
	v, ok := h.Get(name)
	if !ok || len(v) > maxTimestampBytes {
		return time.Time{}, false
	}
	at, err := time.Parse(time.RFC3339, string(v))
	return at.UTC(), err == nil && !at.IsZero() // treat the zero time as missing
}

// WithFirstFailure returns the headers with [FirstFailureHeader] set to the given time
// and placed last. It keeps nanoseconds, so that rounding cannot distort a short time
// limit.
//
// It also removes [TimeHeader], the time of an earlier dead-lettering, if clock skew
// puts that at or after the given time. Otherwise [Headers.FirstFailure] would ignore
// the new header, and the time limit would restart on every attempt.
func (h Headers) WithFirstFailure(at time.Time) Headers {
	out := make(Headers, 0, len(h)+1)
	deadAt, isDead := h.timestamp(TimeHeader)
	skewed := isDead && !at.After(deadAt)
	for _, x := range h {
		if sameName(x.Name, FirstFailureHeader) || skewed && sameName(x.Name, TimeHeader) {
			continue
		}
		out = append(out, x)
	}
	return append(out, Header{Name: FirstFailureHeader, Value: []byte(at.UTC().Format(time.RFC3339Nano))})
}

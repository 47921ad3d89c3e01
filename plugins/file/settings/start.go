// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

// StartKind identifies the kind of a Start.
type StartKind uint8

// The kinds of start position. StartDefault selects the subscription's default.
const (
	StartDefault   StartKind = iota
	StartBeginning           // the first record of the oldest file
	StartEnd                 // new records only
	StartSequence            // the record with the given sequence
	StartTime                // the first record strictly later than the given time
)

// Start is where a subscription begins. In settings it is a string: "beginning",
// "end", "sequence 7", "timestamp 2026-11-30T00:00:00Z", or a timestamp in
// milliseconds since 1970.
//
// "longshore sub" passes "auto", which is the beginning for a replay or a group, and
// the end otherwise. Its kind is StartDefault.
type Start struct {
	kind     StartKind
	auto     bool
	sequence uint64
	millis   int64
}

// Beginning starts at the first record.
func Beginning() Start { return Start{kind: StartBeginning} }

// End starts after the last record.
func End() Start { return Start{kind: StartEnd} }

// Sequence starts at record n, inclusive, and requires a subscription to a
// single key. Both 0 and 1 mean the beginning. If n is one past the last record, the
// subscription waits for the next record. A higher n is an error.
func Sequence(n uint64) Start { return Start{kind: StartSequence, sequence: n} }

// After starts at the first record that is strictly later than t, in whole
// milliseconds.
func After(t time.Time) Start { return Start{kind: StartTime, millis: t.UnixMilli()} }

// Kind returns the kind of s.
func (s Start) Kind() StartKind { return s.kind }

// Number returns the sequence number, if the kind is StartSequence.
func (s Start) Number() uint64 { return s.sequence }

// Millis returns the time in milliseconds since 1970, if the kind is StartTime.
func (s Start) Millis() int64 { return s.millis }

// String returns s in settings syntax, or "" for the zero value.
func (s Start) String() string {
	if s.auto {
		return wordAuto
	}
	switch s.kind {
	case StartBeginning:
		return wordBeginning
	case StartEnd:
		return wordEnd
	case StartSequence:
		return wordSequence + " " + strconv.FormatUint(s.sequence, 10)
	case StartTime:
		t := time.UnixMilli(s.millis).UTC()
		if t.Year() > maxYear {
			return wordTimestamp + " " + strconv.FormatInt(s.millis, 10)
		}
		return wordTimestamp + " " + t.Format(time.RFC3339Nano)
	default:
		return ""
	}
}

// maxYear is the last year that RFC 3339 can represent.
const maxYear = 9999

// Keywords of the start position syntax.
const (
	wordAuto      = "auto"
	wordBeginning = "beginning"
	wordEnd       = "end"
	wordSequence  = "sequence"
	wordTimestamp = "timestamp"
)

// MarshalText encodes s as String does.
func (s Start) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText decodes text as ParseStart does.
func (s *Start) UnmarshalText(text []byte) error {
	got, err := ParseStart(string(text))
	if err == nil {
		*s = got
	}
	return err
}

// ParseStart parses the syntax described at [Start]. Errors are of type
// *core.Fault and include a fix.
func ParseStart(text string) (Start, error) {
	word, value, hasValue := strings.Cut(text, " ")
	switch {
	case word == wordAuto && !hasValue:
		return Start{auto: true}, nil
	case word == wordBeginning && !hasValue:
		return Beginning(), nil
	case word == wordEnd && !hasValue:
		return End(), nil
	case word == wordSequence && hasValue:
		n, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			return Start{}, invalidStart(fmt.Sprintf("%q is not a sequence number", value), "give a whole number, as in %q", wordSequence+" 7")
		}
		return Sequence(n), nil
	case word == wordTimestamp && hasValue:
		return parseTimestamp(value)
	}
	return Start{}, invalidStart(fmt.Sprintf("%q is not a valid start position", text), "give %s, %s, %q or %q",
		wordBeginning, wordEnd, wordSequence+" 7", wordTimestamp+" 2026-11-30T00:00:00Z")
}

// Timestamps in [minSeconds, maxSeconds) are rejected, because the user probably gave
// seconds instead of milliseconds. As seconds they cover the years 2001 to 5138. As
// milliseconds they fall in the early 1970s, before any stream file existed.
const (
	minSeconds = 1_000_000_000
	maxSeconds = 100_000_000_000
)

// parseTimestamp parses an RFC 3339 time or milliseconds since 1970.
func parseTimestamp(value string) (Start, error) {
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && n >= 0 {
		if n >= minSeconds && n < maxSeconds {
			return Start{}, invalidStart(fmt.Sprintf("%q looks like a time in seconds", value),
				"give milliseconds, as in %q, or a time as in 2026-11-30T00:00:00Z", wordTimestamp+" "+value+"000")
		}
		return Start{kind: StartTime, millis: n}, nil
	}
	t, err := time.Parse(time.RFC3339, value)
	if err == nil && t.UnixMilli() >= 0 {
		return After(t), nil
	}
	for _, layout := range []string{"2006-01-02T15:04:05", time.DateTime, "2006-01-02T15:04", "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.Parse(layout, value); err == nil {
			return Start{}, invalidStart(fmt.Sprintf("%q has no time zone", value), "add one, as in %q; an offset such as +02:00 can replace the Z",
				wordTimestamp+" "+t.Format(time.RFC3339))
		}
	}
	return Start{}, invalidStart(fmt.Sprintf("%q is not a valid time since 1970", value), "give it as in 2026-11-30T00:00:00Z, or in milliseconds")
}

// invalidStart returns the fault for an unparsable start position.
func invalidStart(message, fix string, args ...any) *core.Fault {
	return &core.Fault{
		Code: core.FaultInvalid, Message: "parse start position",
		Diagnostics: []core.Diagnostic{{Message: message, Fix: fmt.Sprintf(fix, args...)}},
	}
}

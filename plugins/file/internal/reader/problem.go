// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"errors"
	"fmt"
)

// ErrClosed is returned by the calls of a closed cursor or reader.
var ErrClosed = errors.New("the reader of the file is closed")

// Kind classifies a [Problem].
type Kind int

// The kinds of problems.
const (
	_ Kind = iota
	// Damage is corrupt data. If only a payload is corrupt, the cursor skips that
	// record. Otherwise it skips to the next readable index entry ([format.Beacon]).
	Damage
	// TornTail is an incomplete last record that is no longer being written.
	TornTail
	// Shrunk means that the file was truncated to before the read position.
	Shrunk
	// Replaced means that the file was replaced or rewritten.
	Replaced
	// Gone means that one of the stream's files was removed while it was still needed.
	Gone
)

// String returns the kind as a word for messages.
func (k Kind) String() string {
	switch k {
	case Damage:
		return "damaged"
	case TornTail:
		return "torn tail"
	case Shrunk:
		return "shrunk"
	case Replaced:
		return "replaced"
	case Gone:
		return "gone"
	default:
		return "unknown"
	}
}

// Problem describes a defect in a stream's files. It does not stop the cursor, which
// skips the defect or waits.
type Problem struct {
	Kind     Kind
	Path     string
	Offset   int64
	Key      string // key of the affected record, if known
	Sequence uint64 // sequence of the affected record, or 0 if unknown
	Skipped  int64  // bytes skipped; 0 if none or not yet known
	Reason   string // describes the defect and says where reading continues
}

// Error implements error.
func (p *Problem) Error() string {
	s := fmt.Sprintf("%s: %v at offset %d", p.Path, p.Kind, p.Offset)
	if p.Key != "" {
		s += fmt.Sprintf(", key %q", p.Key)
	}
	if p.Sequence != 0 {
		s += fmt.Sprintf(", sequence %d", p.Sequence)
	}
	s += ": " + p.Reason
	if p.Skipped > 0 {
		s += fmt.Sprintf("; %d bytes skipped", p.Skipped)
	}
	return s
}

// PositionError reports a start position that is past the end or otherwise unusable.
type PositionError struct {
	Path     string
	Key      string // the subscription's key or pattern
	Sequence uint64 // requested sequence, or 0 if a Place was requested
	Last     uint64 // the key's latest sequence, or 0 if it has no records
	Offset   int64  // requested offset, if a [Place] was requested
	Size     int64  // size of the file, if a [Place] was requested
	Reason   string // if set, replaces the default explanation
}

// Error implements error.
func (e *PositionError) Error() string {
	switch {
	case e.Reason != "":
		return fmt.Sprintf("%s: start of %q: %s", e.Path, e.Key, e.Reason)
	case e.Sequence != 0:
		return fmt.Sprintf("%s: sequence %d of %q is beyond the end: the last one is %d; start at most at %d", e.Path, e.Sequence, e.Key, e.Last, e.Last+1)
	default:
		return fmt.Sprintf("%s: offset %d is beyond the end of the file at %d", e.Path, e.Offset, e.Size)
	}
}

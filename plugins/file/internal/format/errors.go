// SPDX-License-Identifier: Apache-2.0

package format

import (
	"fmt"
	"io"
	"strconv"
)

// ShortError reports that the input ends inside a record or beacon that is valid so
// far. It wraps io.ErrUnexpectedEOF.
type ShortError struct {
	// Need is the minimum input length. It comes from unverified length fields, so
	// compare it with the file size before allocating.
	Need int
}

// Error implements error.
func (e *ShortError) Error() string { return fmt.Sprintf("%d bytes are needed", e.Need) }

// Unwrap returns io.ErrUnexpectedEOF.
func (e *ShortError) Unwrap() error { return io.ErrUnexpectedEOF }

// DamageError reports a corrupt record or beacon.
type DamageError struct {
	Offset   int64  // file offset of the record or beacon
	Key      string // record key, if readable
	Sequence uint64 // record sequence, or 0 if unknown
	Reason   string
	// Resume is the index in the parser's input at which parsing can continue. It is
	// set only if just the payload is corrupt, so that the record's length can be
	// trusted. Otherwise it is 0, and callers find the next record with
	// [Parser.BoundaryAfterBeacon].
	Resume int
}

// Error implements error.
func (e *DamageError) Error() string {
	if e.Key == "" {
		return fmt.Sprintf("damaged at offset %d: %s", e.Offset, e.Reason)
	}
	return fmt.Sprintf("damaged at offset %d, record %d of %q: %s", e.Offset, e.Sequence, e.Key, e.Reason)
}

// quote quotes untrusted bytes for an error message, truncating long input.
func quote(b []byte) string {
	const limit = 40
	if len(b) > limit {
		return strconv.Quote(string(b[:limit])) + "..."
	}
	return strconv.Quote(string(b))
}

// SPDX-License-Identifier: Apache-2.0

package reader

// Place is the location of a record. It identifies one of the stream's files by its
// creation time, because rotation renames files, and gives an offset in that file.
type Place struct {
	Created int64 // the file's creation time, in ms since the epoch
	Offset  int64
}

// StartKind selects which field of a [Start] applies.
type StartKind int

// The kinds of start position.
const (
	// Beginning starts at the first record of the stream's oldest file.
	Beginning StartKind = iota
	// End starts at the current end of the stream's newest file.
	End
	// Sequence is the key's first record with a sequence of at least Start.Sequence. 0
	// and 1 mean the beginning. If Start.Sequence is one past the key's last sequence,
	// the cursor waits for the next record.
	Sequence
	// Time is the first record strictly later than Start.Time.
	Time
	// At is the record at Start.At.
	At
)

// Start is where a cursor begins.
type Start struct {
	Kind     StartKind
	Sequence uint64
	Time     int64 // the start time, in ms since the epoch
	At       Place
}

// Record is a record returned by a cursor. Payload is the payload as stored, so it
// still includes any encoded headers. It stays valid until the caller releases it with
// [Cursor.ReleaseBatch] or [Loan.Release].
type Record struct {
	Key      string
	Sequence uint64
	Time     int64 // the record's timestamp, in ms since the epoch
	Payload  []byte
	At       Place
}

// Batch is the result of [Cursor.Next]. The next call reuses its slices.
type Batch struct {
	Records  []Record
	Problems []*Problem // defects that follow Records in the file
	// CaughtUp means that a replay, a cursor that does not wait for new records, has
	// reached the end of the stream.
	CaughtUp bool
	// Ended means that a cursor that waits for new records has reached the
	// end-of-stream record, and nothing follows it.
	Ended bool
}

// empty reports whether the batch has no records, problems or flags.
func (b *Batch) empty() bool {
	return len(b.Records) == 0 && len(b.Problems) == 0 && !b.CaughtUp && !b.Ended
}

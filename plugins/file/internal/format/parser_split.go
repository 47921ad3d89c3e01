// SPDX-License-Identifier: Apache-2.0

package format

// span is the range, in the parser's input, of one fragment of a record. A record has
// several fragments if a [Beacon] splits it.
type span struct{ from, to int }

// findSpans locates the first wantLen bytes of the record that starts at b[begin],
// leaving out each [Beacon] among them. It stores the fragments in p.spans and returns
// the index after the last one.
//
// recordLen is the record's length, or 0 if unknown. If a beacon's Remaining field
// contradicts recordLen, findSpans returns a *DamageError, even if b is too short for
// the whole record.
func (p *Parser) findSpans(b []byte, off int64, begin, wantLen, recordLen int, rec *Record) (int, error) {
	p.spans = p.spans[:0]
	at, got := begin, 0
	for {
		part := int(min(int64(wantLen-got), p.bytesToBeacon(off+int64(at))))
		if at+part > len(b) {
			// Estimate the missing bytes as if all beacons had the minimum length. A
			// beacon fills at most half an interval, so the caller needs only a few
			// retries to read enough.
			beacons := (wantLen - got - part + int(p.Interval) - 1) / int(p.Interval)
			return 0, &ShortError{Need: at + wantLen - got + beacons*minBeaconLen}
		}
		p.spans = append(p.spans, span{at, at + part})
		at += part
		got += part
		if got == wantLen {
			return at, nil
		}
		size, remaining, err := p.MeasureBeacon(b[at:])
		switch err := err.(type) { //nolint:errorlint // MeasureBeacon does not wrap errors
		case nil:
		case *ShortError:
			return 0, &ShortError{Need: at + err.Need + wantLen - got}
		default:
			return 0, newRecordDamageError(rec, off+int64(begin), "%v at offset %d, within the record", err, off+int64(at))
		}
		if recordLen > 0 && int64(remaining) != int64(recordLen-got) {
			return 0, newRecordDamageError(rec, off+int64(begin), "of its %d bytes %d follow the beacon at offset %d, which says %d",
				recordLen, recordLen-got, off+int64(at), remaining)
		}
		at += size
	}
}

// joinSpans copies the fragments listed in p.spans from b to p.Spill, and returns the
// reassembled record.
func (p *Parser) joinSpans(b []byte, total int) []byte {
	if cap(p.Spill)-len(p.Spill) < total {
		p.Spill = make([]byte, 0, max(total, minSpillCapacity))
	}
	begin := len(p.Spill)
	for _, s := range p.spans {
		p.Spill = append(p.Spill, b[s.from:s.to]...)
	}
	return p.Spill[begin:len(p.Spill):len(p.Spill)]
}

// minSpillCapacity is the minimum capacity of Parser.Spill, so that small records share
// an array.
const minSpillCapacity = 4 << 10

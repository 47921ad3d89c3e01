// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
)

// ReceiptEncoder encodes receipts as one or more PublishResponses. Call Reset, then
// Size and Append each time Next returns true.
type ReceiptEncoder struct {
	splitter    splitter[Receipt]
	receipts    []Receipt // the receipts of the current PublishResponse
	contentSize int
}

// Reset starts encoding rs, which must not change until the last Append. It rejects the
// whole batch if a receipt is too large.
func (e *ReceiptEncoder) Reset(rs []Receipt) *core.Fault {
	*e = ReceiptEncoder{splitter: newSplitter(rs, MaxEntries, sizeReceipt)}
	if !e.splitter.allWithinWireLimit() {
		return entryTooLarge("a receipt")
	}
	return nil
}

// Next moves to the next wire message and reports whether there is one.
func (e *ReceiptEncoder) Next() bool {
	e.receipts, e.contentSize = e.splitter.next()
	return len(e.receipts) > 0
}

// Size is the size of the wire message.
func (e *ReceiptEncoder) Size() int { return e.contentSize }

// Append appends the wire message.
func (e *ReceiptEncoder) Append(b []byte) []byte {
	for i := range e.receipts {
		r := &e.receipts[i]
		b = appendLength(b, 1, sizeReceipt(r))
		b = appendUint(b, 1, r.ID)
		b = appendUint(b, 2, uint64(r.Status))
		b = appendFault(b, 3, r.Fault)
		b = appendBool(b, 4, r.Unrouted)
		b = appendBytes(b, 5, r.Position)
	}
	return b
}

func sizeReceipt(r *Receipt) int {
	return sizeUint(r.ID) + sizeUint(uint64(r.Status)) + sizeFaultField(r.Fault) + sizeBool(r.Unrouted) +
		sizeBytes(len(r.Position))
}

// DecodeReceipts appends the receipts in b to rs. The result does not reference b. On
// error, it returns rs unchanged.
func DecodeReceipts(b []byte, rs []Receipt) ([]Receipt, error) {
	before := len(rs)
	var positions []byte // one allocation for all positions in the frame
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err == nil && tag != 1<<3|wireBytes {
			err = m.skip(tag)
		} else if err == nil {
			rs, positions, err = readReceipt(&m, rs, positions, before)
		}
		if err != nil {
			return rs[:before], fmt.Errorf("decode PublishResponse: %w", err)
		}
	}
	return rs, nil
}

func readReceipt(m *reader, rs []Receipt, positions []byte, before int) ([]Receipt, []byte, error) {
	if len(rs)-before == MaxEntries {
		return rs, positions, errTooMany
	}
	b, err := m.bytes()
	if err != nil {
		return rs, positions, err
	}
	remaining := len(m.b) - m.i + len(b) // upper bound for the size of the remaining positions
	rs = append(rs, Receipt{})
	r := &rs[len(rs)-1]
	for f := (reader{b: b}); f.more(); {
		tag, err := f.tag()
		if err != nil {
			return rs, positions, err
		}
		var n uint64
		switch tag {
		case 1<<3 | wireVarint:
			r.ID, err = f.varint()
		case 2<<3 | wireVarint:
			s, e := f.enum(uint8(ReceiptUnknown))
			r.Status, err = ReceiptStatus(s), e
		case 3<<3 | wireBytes:
			r.Fault, err = f.fault(r.Fault)
		case 4<<3 | wireVarint:
			n, err = f.varint()
			r.Unrouted = n != 0
		case 5<<3 | wireBytes:
			var p []byte
			p, err = f.bytes()
			if positions == nil && len(p) > 0 {
				positions = make([]byte, 0, remaining)
			}
			from := len(positions)
			positions = append(positions, p...)
			r.Position = slices.Clip(positions[from:])
		default:
			err = f.skip(tag)
		}
		if err != nil {
			return rs, positions, err
		}
	}
	return rs, positions, nil
}

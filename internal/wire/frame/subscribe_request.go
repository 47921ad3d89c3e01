// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// SubscribeRequestEncoder encodes a SubscribeRequest as one or more wire messages. Call
// Reset, then Size and Append each time Next returns true.
type SubscribeRequestEncoder struct {
	settle              splitter[VerdictRun]
	runs                []VerdictRun // the verdicts of the current wire message
	contentSize         int          // encoded size of runs
	controlMessage      []byte       // the whole encoded request, if it carries no verdicts
	controlMessagesLeft int          // 1 while controlMessage has yet to be sent
}

// Reset starts encoding r, which must not change until the last Append. It returns a
// fault if any part of r is invalid or too large.
func (e *SubscribeRequestEncoder) Reset(r *SubscribeRequest) (refused *core.Fault) {
	*e = SubscribeRequestEncoder{controlMessage: e.controlMessage[:0], controlMessagesLeft: 1}
	switch {
	case len(r.Settle) > 0:
		e.controlMessagesLeft = 0
		e.settle = newSplitter(r.Settle, MaxEntries, sizeVerdictRun)
		if !e.settle.allWithinWireLimit() {
			return entryTooLarge("a reject reason")
		}
	case r.Credit != nil:
		e.controlMessage = appendLength(e.controlMessage, 2, sizeUint(r.Credit.Messages)+sizeUint(r.Credit.Bytes))
		e.controlMessage = appendUint(e.controlMessage, 1, r.Credit.Messages)
		e.controlMessage = appendUint(e.controlMessage, 2, r.Credit.Bytes)
	case r.Start != nil:
		e.controlMessage, refused = appendGenerated(e.controlMessage, 1, r.Start, MaxWireSize)
	case r.Seek != nil:
		e.controlMessage, refused = appendGenerated(e.controlMessage, 4, r.Seek, MaxWireSize)
	case r.Stop != nil:
		e.controlMessage, refused = appendGenerated(e.controlMessage, 5, r.Stop, MaxWireSize)
	case r.ConfirmOwnership:
		e.controlMessage = appendLength(e.controlMessage, 6, 0)
	default:
		e.controlMessagesLeft = 0
	}
	return refused
}

// Next moves to the next wire message and reports whether there is one.
func (e *SubscribeRequestEncoder) Next() bool {
	if e.settle.nextCount > 0 {
		e.runs, e.contentSize = e.settle.next()
		return true
	}
	e.controlMessagesLeft--
	return e.controlMessagesLeft == 0
}

// Size is the size of the wire message.
func (e *SubscribeRequestEncoder) Size() int {
	if len(e.runs) > 0 {
		return sizeMessage(e.contentSize)
	}
	return len(e.controlMessage)
}

// Append appends the wire message.
func (e *SubscribeRequestEncoder) Append(b []byte) []byte {
	if len(e.runs) == 0 {
		return append(b, e.controlMessage...)
	}
	b = appendLength(b, 3, e.contentSize)
	for i := range e.runs {
		b = appendVerdictRun(b, &e.runs[i])
	}
	return b
}

func sizeVerdictRun(v *VerdictRun) int {
	return sizeUint(v.First) + sizeUint(v.Count) + sizeUint(uint64(v.Kind)) + sizeUint(uint64(v.Delay)) +
		sizeUint(uint64(v.Hold)) + sizeBytes(len(v.Reason)) + sizeBool(v.WantResult) + sizeBool(v.Refund) +
		sizeBytes(len(v.LastError))
}

func appendVerdictRun(b []byte, v *VerdictRun) []byte {
	b = appendLength(b, 1, sizeVerdictRun(v))
	b = appendUint(b, 1, v.First)
	b = appendUint(b, 2, v.Count)
	b = appendUint(b, 3, uint64(v.Kind))
	b = appendUint(b, 4, uint64(v.Delay))
	b = appendUint(b, 5, uint64(v.Hold))
	b = appendString(b, 6, v.Reason)
	b = appendBool(b, 7, v.WantResult)
	b = appendBool(b, 8, v.Refund)
	return appendString(b, 9, v.LastError)
}

// SubscribeRequestDecoder decodes SubscribeRequests, reusing its memory between calls.
type SubscribeRequestDecoder struct {
	runs   []VerdictRun
	credit Credit
}

// Decode decodes b into r. The result does not reference b and is valid until the next
// Decode.
func (d *SubscribeRequestDecoder) Decode(b []byte, r *SubscribeRequest) error {
	*r = SubscribeRequest{}
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return fmt.Errorf("decode SubscribeRequest: %w", err)
		}
		if err := d.decodeOneofField(tag, &m, r); err != nil {
			return fmt.Errorf("decode SubscribeRequest: %w", err)
		}
	}
	return nil
}

// decodeOneofField decodes one field of the oneof. As in protobuf, it merges with an earlier
// value of the same field and replaces any other.
func (d *SubscribeRequestDecoder) decodeOneofField(tag uint64, m *reader, r *SubscribeRequest) error {
	if n := tag >> 3; n < 1 || n > 6 || tag&7 != wireBytes {
		return m.skip(tag)
	}
	b, err := m.bytes()
	if err != nil {
		return err
	}
	switch tag >> 3 {
	case 1:
		*r = SubscribeRequest{Start: orNew(r.Start)}
		return merge(b, r.Start)
	case 2:
		if r.Credit == nil {
			d.credit = Credit{}
		}
		*r = SubscribeRequest{Credit: &d.credit}
		return readCredit(b, r.Credit)
	case 3:
		if r.Settle == nil {
			d.runs = d.runs[:0]
		}
		d.runs, err = readEntries(b, d.runs, readVerdictRun)
		*r = SubscribeRequest{Settle: d.runs}
		return err
	case 4:
		*r = SubscribeRequest{Seek: orNew(r.Seek)}
		return merge(b, r.Seek)
	case 5:
		*r = SubscribeRequest{Stop: orNew(r.Stop)}
		return merge(b, r.Stop)
	default:
		*r = SubscribeRequest{ConfirmOwnership: true}
		return merge(b, &transportpb.ConfirmOwnership{})
	}
}

func orNew[T any](m *T) *T {
	if m == nil {
		return new(T)
	}
	return m
}

// merge decodes b into m using generated code.
func merge(b []byte, m proto.Message) error {
	return proto.UnmarshalOptions{Merge: true, DiscardUnknown: true}.Unmarshal(b, m)
}

func readCredit(b []byte, c *Credit) error {
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		switch tag {
		case 1<<3 | wireVarint:
			c.Messages, err = m.varint()
		case 2<<3 | wireVarint:
			c.Bytes, err = m.varint()
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func readVerdictRun(b []byte, v *VerdictRun) error {
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		var n uint64
		switch tag {
		case 1<<3 | wireVarint:
			v.First, err = m.varint()
		case 2<<3 | wireVarint:
			v.Count, err = m.varint()
		case 3<<3 | wireVarint:
			k, e := m.enum(uint8(core.VerdictExtend))
			v.Kind, err = core.VerdictKind(k), e
		case 4<<3 | wireVarint:
			n, err = m.varint()
			v.Delay = time.Duration(n)
		case 5<<3 | wireVarint:
			n, err = m.varint()
			v.Hold = time.Duration(n)
		case 6<<3 | wireBytes:
			v.Reason, err = m.copiedString()
		case 7<<3 | wireVarint:
			n, err = m.varint()
			v.WantResult = n != 0
		case 8<<3 | wireVarint:
			n, err = m.varint()
			v.Refund = n != 0
		case 9<<3 | wireBytes:
			v.LastError, err = m.copiedString()
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

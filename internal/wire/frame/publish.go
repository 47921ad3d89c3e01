// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// PublishEncoder encodes messages as one or more PublishRequests. Call Reset, then Size
// and Append each time Next returns true.
type PublishEncoder struct {
	splitter    splitter[Outgoing]
	items       []Outgoing // the messages of the current PublishRequest
	contentSize int
}

// Reset starts encoding items, which must not change until the last Append. It rejects
// the whole batch if an item is too large.
func (e *PublishEncoder) Reset(items []Outgoing) *core.Fault {
	*e = PublishEncoder{splitter: newSplitter(items, MaxItems, sizeOutgoing)}
	if e.splitter.fitsOneFrame() {
		return nil
	}
	for i := range items {
		if f := checkSize(&items[i].Message, sizeOutgoing(&items[i])); f != nil {
			return f
		}
	}
	return nil
}

// Next moves to the next wire message and reports whether there is one.
func (e *PublishEncoder) Next() bool {
	e.items, e.contentSize = e.splitter.next()
	return len(e.items) > 0
}

// Size is the size of the wire message.
func (e *PublishEncoder) Size() int { return e.contentSize }

// Append appends the wire message.
func (e *PublishEncoder) Append(b []byte) []byte {
	for i := range e.items {
		b = appendOutgoing(b, &e.items[i])
	}
	return b
}

func sizeOutgoing(o *Outgoing) int {
	return sizeUint(o.ID) + sizeBytes(len(o.Message.Name)) + sizeHeaders(o.Message.Headers) +
		sizeBytes(len(o.Message.Payload)) + sizeUint(uint64(o.Purpose)) + sizeBytes(len(o.Carry)) +
		sizeUint(uint64(o.DeliverAfter)) + sizeBytes(len(o.DedupID)) + sizeBytes(len(o.Options)) +
		sizeUint(o.Chain) + sizeUint(o.ChainIndex)
}

func appendOutgoing(b []byte, o *Outgoing) []byte {
	b = appendLength(b, 1, sizeOutgoing(o))
	b = appendUint(b, 1, o.ID)
	b = appendString(b, 2, o.Message.Name)
	b = appendHeaders(b, 3, o.Message.Headers)
	b = appendBytes(b, 4, o.Message.Payload)
	b = appendUint(b, 5, uint64(o.Purpose))
	b = appendBytes(b, 6, o.Carry)
	b = appendUint(b, 7, uint64(o.DeliverAfter))
	b = appendString(b, 8, o.DedupID)
	b = appendBytes(b, 9, o.Options)
	b = appendUint(b, 10, o.Chain)
	return appendUint(b, 11, o.ChainIndex)
}

// DecodePublishes decodes slab and takes ownership of it. The slab must come from Pool,
// and returns there when the frame is released.
func DecodePublishes(slab *[]byte) (*Publishes, error) {
	p := PublishesOf(countField(*slab, 1))
	p.storage.slab = slab
	in, _ := interners.Get().(*interner)
	defer interners.Put(in)
	for m := (reader{b: *slab}); m.more(); {
		if err := readPublish(&m, p, in); err != nil {
			p.Release()
			return nil, fmt.Errorf("decode PublishRequest: %w", err)
		}
	}
	return p, nil
}

// readPublish reads one field of a PublishRequest.
func readPublish(m *reader, p *Publishes, in *interner) error {
	tag, err := m.tag()
	if err != nil {
		return err
	}
	if tag != 1<<3|wireBytes {
		return m.skip(tag)
	}
	if len(p.Items) == MaxItems {
		return errTooMany
	}
	v, err := m.bytes()
	if err != nil {
		return err
	}
	p.Items = append(p.Items, Outgoing{})
	return readOutgoing(v, &p.Items[len(p.Items)-1], &p.storage, in)
}

func readOutgoing(b []byte, o *Outgoing, s *storage, in *interner) error {
	in.beginMessage()
	first := len(s.headers)
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		var n uint64
		switch tag {
		case 1<<3 | wireVarint:
			o.ID, err = m.varint()
		case 2<<3 | wireBytes:
			o.Message.Name, err = m.internedString(in)
		case 3<<3 | wireBytes:
			err = s.readHeader(&m, in)
		case 4<<3 | wireBytes:
			o.Message.Payload, err = m.bytes()
		case 5<<3 | wireVarint:
			o.Purpose, err = m.enum(uint8(transportpb.Purpose_PURPOSE_REPLY))
		case 6<<3 | wireBytes:
			o.Carry, err = m.bytes()
		case 7<<3 | wireVarint:
			n, err = m.varint()
			o.DeliverAfter = time.Duration(n)
		case 8<<3 | wireBytes:
			o.DedupID, err = m.copiedString() // unique per message, so not interned
		case 9<<3 | wireBytes:
			o.Options, err = m.bytes()
		case 10<<3 | wireVarint:
			o.Chain, err = m.varint()
		case 11<<3 | wireVarint:
			o.ChainIndex, err = m.varint()
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return err
		}
	}
	o.Message.Headers = s.headersFrom(first)
	return nil
}

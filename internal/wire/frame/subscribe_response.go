// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// SubscribeResponseEncoder encodes a SubscribeResponse as one or more wire messages.
// Call Reset, then Size and Append each time Next returns true.
type SubscribeResponseEncoder struct {
	deliveries          splitter[Delivery]
	settled             splitter[SettleResult]
	items               []Delivery     // the deliveries of the current wire message
	results             []SettleResult // the results of the current wire message
	contentSize         int            // encoded size of items or results
	controlMessage      []byte         // the whole encoded response, if it carries no deliveries or results
	controlMessagesLeft int            // 1 while controlMessage has yet to be sent
}

// Reset starts encoding r, which must not change until the last Append. It returns a
// fault if any part of r is invalid or too large.
func (e *SubscribeResponseEncoder) Reset(r *SubscribeResponse) (refused *core.Fault) {
	*e = SubscribeResponseEncoder{controlMessage: e.controlMessage[:0]}
	switch {
	case r.Deliveries != nil:
		e.deliveries = newSplitter(r.Deliveries.Items, MaxItems, sizeDelivery)
		if e.deliveries.fitsOneFrame() {
			return nil
		}
		for i := range r.Deliveries.Items {
			if f := r.Deliveries.Items[i].CheckSize(); f != nil {
				return f
			}
		}
	case len(r.Settled) > 0:
		e.settled = newSplitter(r.Settled, MaxEntries, sizeResult)
		if !e.settled.allWithinWireLimit() {
			return entryTooLarge("a settlement result")
		}
	case r.CaughtUp:
		e.controlMessage, e.controlMessagesLeft = appendLength(e.controlMessage, 6, 0), 1
	default:
		if field, m := r.generatedField(); m != nil {
			e.controlMessagesLeft = 1
			e.controlMessage, refused = appendGenerated(e.controlMessage, field, m, MaxControl)
		}
	}
	return refused
}

// generatedField returns the number and value of the field that is set in r, if that
// field uses a generated protobuf type. Otherwise the value is nil.
func (r *SubscribeResponse) generatedField() (byte, proto.Message) {
	switch {
	case r.Started != nil:
		return 1, r.Started
	case r.Void != nil:
		return 4, r.Void
	case r.Sought != nil:
		return 5, r.Sought
	case r.Report != nil:
		return 7, r.Report
	case r.Ended != nil:
		return 8, r.Ended
	case r.Handover != nil:
		return 9, r.Handover
	case r.Ownership != nil:
		return 10, r.Ownership
	}
	return 0, nil
}

// CheckSize returns a fault if r's control message exceeds MaxControl. It does not
// check deliveries or results.
func (r *SubscribeResponse) CheckSize() *core.Fault {
	_, m := r.generatedField()
	if m == nil {
		return nil
	}
	return checkGeneratedSize(m, proto.Size(m), MaxControl)
}

// Next moves to the next wire message and reports whether there is one.
func (e *SubscribeResponseEncoder) Next() bool {
	switch {
	case e.deliveries.nextCount > 0:
		e.items, e.contentSize = e.deliveries.next()
		return true
	case e.settled.nextCount > 0:
		e.results, e.contentSize = e.settled.next()
		return true
	}
	e.controlMessagesLeft--
	return e.controlMessagesLeft == 0
}

// Size is the size of the wire message.
func (e *SubscribeResponseEncoder) Size() int {
	if len(e.items) > 0 || len(e.results) > 0 {
		return sizeMessage(e.contentSize)
	}
	return len(e.controlMessage)
}

// Append appends the wire message.
func (e *SubscribeResponseEncoder) Append(b []byte) []byte {
	switch {
	case len(e.items) > 0:
		b = appendLength(b, 2, e.contentSize)
		for i := range e.items {
			b = appendDelivery(b, &e.items[i])
		}
		return b
	case len(e.results) > 0:
		b = appendLength(b, 3, e.contentSize)
		for i := range e.results {
			b = appendResult(b, &e.results[i])
		}
		return b
	}
	return append(b, e.controlMessage...)
}

func sizeResult(r *SettleResult) int {
	return sizeUint(r.First) + sizeUint(r.Count) + sizeUint(uint64(r.Status)) + sizeFaultField(r.Fault)
}

func appendResult(b []byte, r *SettleResult) []byte {
	b = appendLength(b, 1, sizeResult(r))
	b = appendUint(b, 1, r.First)
	b = appendUint(b, 2, r.Count)
	b = appendUint(b, 3, uint64(r.Status))
	return appendFault(b, 4, r.Fault)
}

// DecodeSubscribeResponse decodes slab into r and takes ownership of slab, which must
// come from Pool. r.Deliveries keeps the slab until it is released. No other field
// references it.
func DecodeSubscribeResponse(slab *[]byte, r *SubscribeResponse) error {
	*r = SubscribeResponse{}
	err := decodeSubscribeResponse(*slab, r)
	if r.Deliveries == nil {
		Pool{}.Put(slab)
	} else {
		r.Deliveries.storage.slab = slab
	}
	if err == nil {
		return nil
	}
	r.replace(SubscribeResponse{})
	return fmt.Errorf("decode SubscribeResponse: %w", err)
}

func decodeSubscribeResponse(b []byte, r *SubscribeResponse) error {
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		if n := tag >> 3; n > 10 || tag&7 != wireBytes {
			if err := m.skip(tag); err != nil {
				return err
			}
			continue
		}
		v, err := m.bytes()
		if err != nil {
			return err
		}
		if field := tag >> 3; field != 2 && field != 3 && len(b) > MaxControl {
			// The limit applies to the whole message, because a field can occur many
			// times and its values are merged.
			return errControlTooLarge
		}
		if err := r.decodeOneofField(tag>>3, v); err != nil {
			return err
		}
	}
	return nil
}

// decodeOneofField decodes one field of the oneof. As in protobuf, it merges with an earlier
// value of the same field and replaces any other.
func (r *SubscribeResponse) decodeOneofField(field uint64, b []byte) error {
	switch field {
	case 1:
		r.replace(SubscribeResponse{Started: orNew(r.Started)})
		return merge(b, r.Started)
	case 2:
		d := r.Deliveries
		if d == nil {
			d = DeliveriesOf(countField(b, 1))
		}
		r.replace(SubscribeResponse{Deliveries: d})
		return readDeliveries(b, d)
	case 3:
		results, err := readEntries(b, r.Settled, readResult)
		r.replace(SubscribeResponse{Settled: results})
		return err
	case 4:
		r.replace(SubscribeResponse{Void: orNew(r.Void)})
		return merge(b, r.Void)
	case 5:
		r.replace(SubscribeResponse{Sought: orNew(r.Sought)})
		return merge(b, r.Sought)
	case 6:
		r.replace(SubscribeResponse{CaughtUp: true})
		return merge(b, &transportpb.CaughtUp{})
	case 7:
		r.replace(SubscribeResponse{Report: orNew(r.Report)})
		return merge(b, r.Report)
	case 8:
		r.replace(SubscribeResponse{Ended: orNew(r.Ended)})
		return merge(b, r.Ended)
	case 9:
		r.replace(SubscribeResponse{Handover: orNew(r.Handover)})
		return merge(b, r.Handover)
	default:
		r.replace(SubscribeResponse{Ownership: orNew(r.Ownership)})
		return merge(b, r.Ownership)
	}
}

// replace overwrites r with next. It releases r's deliveries unless next keeps them.
func (r *SubscribeResponse) replace(next SubscribeResponse) {
	if r.Deliveries != nil && next.Deliveries == nil {
		r.Deliveries.Release()
	}
	*r = next
}

func readResult(b []byte, r *SettleResult) error {
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		switch tag {
		case 1<<3 | wireVarint:
			r.First, err = m.varint()
		case 2<<3 | wireVarint:
			r.Count, err = m.varint()
		case 3<<3 | wireVarint:
			s, e := m.enum(uint8(SettleFailed))
			r.Status, err = SettleStatus(s), e
		case 4<<3 | wireBytes:
			r.Fault, err = m.fault(r.Fault)
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi/internal/ledger"
)

// maxMetadataBytes limits a message's size apart from its payload and headers, so that
// a message of the maximum size still fits in a frame (one protocol message to the
// host).
const maxMetadataBytes = 512 << 10

// itemOverhead is the approximate encoding overhead of one message in a frame, in
// bytes.
const itemOverhead = 48

// deliver sends as many deliveries as the window allows and buffers the rest. Buffered
// deliveries still use the batch's [Memory]. In that case the memory is never released
// for reuse, and the garbage collector frees it.
func (r *receiver) deliver(ds []Delivery, memory Memory) {
	for i := range ds {
		if f := r.validateDelivery(&ds[i]); f != nil {
			ds = ds[:i]
			r.ending, r.fault = true, f
			break
		}
	}
	if len(r.pending) > 0 {
		r.pending = append(r.pending, ds...)
		return
	}
	var ref *memoryRef
	if memory != nil && r.sub.sendCopiesData {
		ref = &memoryRef{memory: memory}
		ref.count.Add(1)
	}
	if sent := r.sendWithinWindow(ds, ref); sent < len(ds) {
		r.pending = append(r.pending, ds[sent:]...)
		return
	}
	r.sub.releaseMemory(ref)
}

func (r *receiver) sendPending() {
	sent := r.sendWithinWindow(r.pending, nil)
	rest := copy(r.pending, r.pending[sent:])
	clear(r.pending[rest:])
	r.pending = r.pending[:rest]
	if rest == 0 {
		r.pending = nil
	}
}

// validateDelivery returns a fault if d violates the transport contract. A problem with
// the message itself is not a fault: sanitize marks the message as undecodable.
func (r *receiver) validateDelivery(d *Delivery) *core.Fault {
	sub := r.sub
	if int64(d.Profile) >= int64(len(sub.profiles)) {
		return contractFault(sub.label, "deliveries.profile",
			fmt.Sprintf("is %d: there are %d profiles", d.Profile, len(sub.profiles)), "use an index into Profiles")
	}
	if !utf8.ValidString(d.Scope) {
		return contractFault(sub.label, "deliveries.scope", fmt.Sprintf("%q is not UTF-8", d.Scope), "use a UTF-8 string")
	}
	metadata := len(d.Message.Name) + len(d.Scope) + len(d.Identity) + len(d.Position) + len(d.Carry)
	if metadata > maxMetadataBytes {
		return contractFault(sub.label, "deliveries",
			fmt.Sprintf("include one with %d bytes of name, scope, identity, position and carry: the limit is %d", metadata, maxMetadataBytes),
			"keep them short")
	}
	switch counts := sub.profiles[d.Profile].Counts == core.CountNative; {
	case !counts:
		d.Attempt = 0
	case d.Attempt == 0: // without a delivery count, the attempt limit would never be reached
		return contractFault(sub.label, "deliveries.attempt",
			fmt.Sprintf("is 0, but profile %d declares a delivery count", d.Profile),
			"set Attempt, starting at 1, or leave Counts at CountNone")
	}
	r.sanitize(d)
	return nil
}

// sanitize marks a message as undecodable if it is too large or has a name that is not
// UTF-8, and strips or repairs the invalid part. The host's policy then settles that
// message, and the subscription continues.
func (r *receiver) sanitize(d *Delivery) {
	m := &d.Message
	d.Undecodable = truncateFault(d.Undecodable)
	d.LastError = convert.LastError(d.LastError)
	switch size := frame.Weight(m); {
	case size > frame.MaxPayload:
		d.Undecodable = frame.TooLarge("payload and headers of a message", size, frame.MaxPayload)
		m.Payload, m.Headers = nil, nil
	case len(m.Headers) > frame.MaxHeaders:
		d.Undecodable = newFault(core.FaultTooLarge, "message has %d headers, the limit is %d", len(m.Headers), frame.MaxHeaders)
		m.Headers = nil
	}
	if !utf8.ValidString(m.Name) {
		d.Undecodable = newFault(core.FaultInvalid, "the message's name %q is not UTF-8", m.Name)
		m.Name = strings.ToValidUTF8(m.Name, "\uFFFD")
	}
	for i := range m.Headers {
		if r.validHeaderName(i, m.Headers[i].Name) {
			continue
		}
		d.Undecodable = newFault(core.FaultInvalid, "the header name %q is not UTF-8", m.Headers[i].Name)
		m.Headers = slices.Clone(m.Headers)
		m.Headers[i].Name = strings.ToValidUTF8(m.Headers[i].Name, "\uFFFD")
	}
}

// maxCachedNameLen is the length of the longest header name that validHeaderName
// caches.
const maxCachedNameLen = 128

// validHeaderName reports whether the name of header i is UTF-8. It caches the name,
// because consecutive messages usually have the same headers.
func (r *receiver) validHeaderName(i int, name string) bool {
	if i >= len(r.validNames) {
		return utf8.ValidString(name)
	}
	if r.validNames[i] == name {
		return true // accept a cached name; an unused slot matches only "", which is valid too
	}
	if !utf8.ValidString(name) {
		return false
	}
	if len(name) <= maxCachedNameLen {
		r.validNames[i] = name
	}
	return true
}

// sendWithinWindow adds deliveries to frames while the window has room, and returns how
// many it added. It sends full frames itself and leaves a partial frame to the sender
// goroutine.
func (r *receiver) sendWithinWindow(ds []Delivery, ref *memoryRef) int {
	sent := 0
	for {
		n, full := r.fillFrame(ds[sent:], ref)
		sent += n
		if !full {
			break
		}
		r.sub.flush()
	}
	if sent > 0 {
		monitor.Signal(r.sub.wakeSender)
	}
	return sent
}

// fillFrame assigns ids to deliveries and adds them to the current frame until the
// frame or the window is full. It returns the number added and whether the frame must
// be sent before more can be added.
func (r *receiver) fillFrame(ds []Delivery, ref *memoryRef) (n int, full bool) {
	sub := r.sub
	sub.mu.Lock()
	defer sub.mu.Unlock()
	for i := range ds {
		if sub.hasEnded || !r.fits(&ds[i]) {
			return i, false
		}
		d := &ds[i]
		bytes := int64(frame.Weight(&d.Message))
		size := bytes + itemOverhead + int64(len(d.Message.Name)+len(d.Scope)+len(d.Identity)+len(d.Position)+len(d.Carry)+len(d.LastError))
		if !sub.frameBuilder.hasRoom(size) {
			return i, true
		}
		id := sub.ledger.Add(ledger.Entry{Handle: d.Handle, Scope: d.Scope, Bytes: bytes, Profile: d.Profile})
		item := frame.Delivery{
			ID: id, Message: d.Message, Attempt: d.Attempt, Profile: d.Profile, Scope: d.Scope,
			Identity: d.Identity, Position: d.Position, Carry: d.Carry, Undecodable: d.Undecodable, LastError: d.LastError,
		}
		if !d.PublishedAt.IsZero() {
			item.PublishedAt = d.PublishedAt.UnixNano()
		}
		sub.frameBuilder.add(&item, size, len(ds)-i-1)
		sub.frameBuilder.retain(ref)
	}
	return len(ds), sub.frameBuilder.full()
}

// fits reports whether d may be sent now. If the window has shrunk since Receive was called, a delivery
// with an extendable lease may still use the old window. The host then extends the lease, which would
// otherwise expire during a pause. The caller holds sub.mu.
func (r *receiver) fits(d *Delivery) bool {
	sub := r.sub
	return sub.room().Messages > 0 || sub.profiles[d.Profile].Extend && sub.roomIn(r.receiveWindow).Messages > 0
}

// applyVoid removes voided deliveries from the window and sends their ids to the host.
// Voided deliveries that are still buffered are discarded.
func (r *receiver) applyVoid(v *Void) {
	match, f := voidMatcher(r.sub.label, v)
	if f != nil {
		r.ending, r.fault = true, f
		return
	}
	if len(r.pending) > 0 {
		kept := r.pending[:0]
		for _, d := range r.pending {
			if !match(d.Handle, d.Scope) {
				kept = append(kept, d)
			}
		}
		clear(r.pending[len(kept):])
		r.pending = kept
	}
	sub := r.sub
	var deferred []frame.SettleResult // "stale" results for voided deliveries whose requeue was still over Held's limit
	sub.mu.Lock()
	all := sub.ledger.AppendAll(r.ids[:0])
	r.ids = all[:0]
	for _, id := range all {
		e := sub.ledger.Find(id)
		if !match(e.Handle, e.Scope) {
			continue
		}
		switch {
		case e.Deferred:
			deferred = append(deferred, frame.SettleResult{First: id, Count: 1, Status: frame.SettleStale})
		case !e.Settling:
			sub.lateAcks.add(id, e.Handle)
		}
		sub.ledger.Remove(id)
		r.ids = append(r.ids, id)
	}
	sub.wakeHandovers()
	sub.mu.Unlock()
	r.sendVoid(r.ids, v)
	if len(deferred) > 0 {
		r.sub.sendOrFail(&frame.SubscribeResponse{Settled: deferred})
	}
}

// sendVoid tells the host that the deliveries with these ascending ids are void, in one
// message for each range of consecutive ids. It does not send a scope instead, because
// that could include deliveries whose verdict was already accepted.
func (r *receiver) sendVoid(ids []uint64, v *Void) {
	for len(ids) > 0 {
		n := 1
		for n < len(ids) && ids[n] == ids[0]+uint64(n) {
			n++
		}
		void := &transportpb.Void{First: ids[0], Count: uint64(n), Returns: v.Returns, Reassigned: v.Reassigned}
		r.sub.sendOrFail(&frame.SubscribeResponse{Void: void})
		ids = ids[n:]
	}
}

// voidMatcher returns a function that reports whether v selects a delivery.
func voidMatcher(subject string, v *Void) (func(handle any, scope string) bool, *core.Fault) {
	switch {
	case v.All:
		return func(any, string) bool { return true }, nil
	case len(v.Handles) == 0:
		return func(_ any, scope string) bool { return scope == v.Scope }, nil
	}
	set := make(map[any]struct{}, len(v.Handles))
	for _, h := range v.Handles {
		if !reflect.ValueOf(h).Comparable() {
			return nil, contractFault(subject, "voids.handles", fmt.Sprintf("holds a %T, which cannot be compared", h),
				"use pointers, numbers or strings as handles, or void by scope")
		}
		set[h] = struct{}{}
	}
	return func(handle any, _ string) bool {
		if !reflect.ValueOf(handle).Comparable() {
			return false
		}
		_, ok := set[handle]
		return ok
	}, nil
}

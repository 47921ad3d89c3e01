// SPDX-License-Identifier: Apache-2.0

package local

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// maxOrderKey is the longest ordering key, in bytes, that is stored unchanged. The journal
// indexes the keys, so they must be short.
const maxOrderKey = 256

// StoredKey returns an ordering key as the journal stores it. A long key is shortened and gets a
// hash of the whole.
func StoredKey(key string) string {
	if len(key) <= maxOrderKey {
		return key
	}
	return fmt.Sprintf("%s...%x", strings.ToValidUTF8(key[:maxOrderKey/2], ""), sha256.Sum256([]byte(key)))
}

// NewEntry returns the journal entry for a delivery. The entry shares no memory with d. key is
// the delivery's ordering key, or "" if order is not kept.
func NewEntry(d *frame.Delivery, past *stream.Past, key string, delay time.Duration) localretry.Entry {
	m := d.Message
	m.Headers = m.Headers.Without(core.JournalHeader)
	e := localretry.Entry{Message: m.Clone(), OrderKey: StoredKey(key), Due: time.Now().Add(delay)}
	setPast(&e, d, past)
	return e
}

// setPast records a delivery's attempts and metadata in its entry. Entry.State is a stored
// format: two varints, followed by length-prefixed fields. Add new fields at the end.
func setPast(e *localretry.Entry, d *frame.Delivery, past *stream.Past) {
	var firstFailure int64
	if !past.FirstFailure.IsZero() {
		firstFailure = past.FirstFailure.UnixNano()
	}
	var undecodable string
	if d.Undecodable != nil {
		undecodable = "!" + d.Undecodable.Message
	}
	const roomForLengths = 32
	b := make([]byte, 0, roomForLengths+len(d.Identity)+len(d.Position)+len(d.Carry)+len(d.Scope)+len(past.Span))
	b = protowire.AppendVarint(protowire.AppendVarint(b, uint64(d.PublishedAt)), uint64(firstFailure))
	for _, field := range [...][]byte{d.Identity, d.Position, d.Carry} {
		b = protowire.AppendBytes(b, field)
	}
	for _, field := range [...]string{d.Scope, past.Span, undecodable} {
		b = protowire.AppendString(b, field)
	}
	if len(past.Publishes) > 0 { // a release that does not know this field runs the handler again
		b = protowire.AppendBytes(b, past.Publishes)
	}
	e.Attempts, e.History, e.State = past.Attempts, past.History, b
	if !past.Due.IsZero() {
		e.Due = past.Due
	}
}

// restore rebuilds the delivery that NewEntry stored. Fields that State lacks are left empty.
func restore(e *localretry.Entry) (frame.Delivery, *stream.Past) {
	rest := e.State
	number := func() int64 {
		v, n := protowire.ConsumeVarint(rest)
		rest = rest[max(n, 0):]
		return int64(v)
	}
	field := func() []byte {
		v, n := protowire.ConsumeBytes(rest)
		rest = rest[max(n, 0):]
		if len(v) == 0 {
			return nil
		}
		return v[:len(v):len(v)]
	}
	d := frame.Delivery{Message: e.Message, Attempt: uint32(min(e.Attempts, math.MaxUint32-1)) + 1, PublishedAt: number()}
	past := &stream.Past{Attempts: e.Attempts, History: e.History}
	if at := number(); at != 0 {
		past.FirstFailure = time.Unix(0, at)
	}
	d.Identity, d.Position, d.Carry = field(), field(), field()
	d.Scope, past.Span = string(field()), string(field())
	if reason, ok := bytes.CutPrefix(field(), []byte("!")); ok {
		d.Undecodable = &core.Fault{Code: core.FaultInvalid, Message: string(reason)}
	}
	past.Publishes = field()
	return d, past
}

// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"bytes"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/longshore-go/longshore/core"
)

// HostData is what a host keeps with a local retry, in localretry.Entry.State.
type HostData struct {
	PublishedAt               int64 // the publish time, in the same format as frame.Delivery.PublishedAt
	FirstFailure              time.Time
	Identity, Position, Carry []byte
	Scope, Span               string
	Undecodable               *core.Fault // the decoding error, if any; only its text is stored
	// Publishes holds the handler's unsent messages. If there are any, the handler has succeeded and is not rerun.
	Publishes Publishes
	// KeyWhenDue is the ordering key of a delayed message, which must not hold that key until it is due.
	KeyWhenDue string
	// Backlog means that a shutdown or an outage stored the message, which should run before newer ones.
	Backlog bool
}

// Encode returns a stored format: two varints, followed by length-prefixed fields. Add new fields at
// the end, where earlier releases ignore them.
func (d *HostData) Encode() []byte {
	var undecodable string
	if d.Undecodable != nil {
		undecodable = "!" + d.Undecodable.Message
	}
	const roomForLengths = 32
	b := make([]byte, 0, roomForLengths+len(d.Identity)+len(d.Position)+len(d.Carry)+len(d.Scope)+len(d.Span))
	b = appendTime(protowire.AppendVarint(b, uint64(d.PublishedAt)), d.FirstFailure)
	for _, field := range [...][]byte{d.Identity, d.Position, d.Carry} {
		b = protowire.AppendBytes(b, field)
	}
	for _, field := range [...]string{d.Scope, d.Span, undecodable} {
		b = protowire.AppendString(b, field)
	}
	if d.Publishes.Empty() && d.KeyWhenDue == "" && !d.Backlog {
		return b
	}
	// A release that cannot read the publishes ignores them, and runs the handler again.
	b = protowire.AppendBytes(b, d.Publishes.encoded)
	b = protowire.AppendBytes(b, appendTime(nil, d.Publishes.delaysFrom))
	b = protowire.AppendString(b, d.KeyWhenDue)
	b = protowire.AppendBytes(b, d.Publishes.waits)
	return protowire.AppendBytes(b, protowire.AppendVarint(nil, protowire.EncodeBool(d.Backlog)))
}

func appendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return protowire.AppendVarint(b, 0)
	}
	return protowire.AppendVarint(b, uint64(t.UnixNano()))
}

// DecodeHostData reverses Encode. Fields that b lacks are left empty. The result shares memory with b.
func DecodeHostData(b []byte) HostData {
	r := wireReader{rest: b}
	d := HostData{PublishedAt: int64(r.number()), FirstFailure: r.time()}
	d.Identity, d.Position, d.Carry = r.optional(), r.optional(), r.optional()
	d.Scope, d.Span = string(r.field()), string(r.field())
	if reason, ok := bytes.CutPrefix(r.field(), []byte("!")); ok {
		d.Undecodable = &core.Fault{Code: core.FaultInvalid, Message: string(reason)}
	}
	encoded := r.field()
	delaysFrom := wireReader{rest: r.field()}
	d.KeyWhenDue = string(r.field())
	waits := r.field()
	if len(encoded) > 0 {
		d.Publishes = Publishes{encoded, delaysFrom.time(), waits}
	}
	backlog := wireReader{rest: r.field()}
	d.Backlog = protowire.DecodeBool(backlog.number())
	return d
}

// wireReader reads protobuf's varints and length-prefixed fields. After a failure it returns zero values.
type wireReader struct {
	rest   []byte
	failed bool
}

func (r *wireReader) number() uint64 {
	v, n := protowire.ConsumeVarint(r.rest)
	r.skip(n)
	return v
}

func (r *wireReader) time() time.Time {
	if nanos := int64(r.number()); nanos != 0 {
		return time.Unix(0, nanos)
	}
	return time.Time{}
}

func (r *wireReader) field() []byte {
	v, n := protowire.ConsumeBytes(r.rest)
	r.skip(n)
	return v[:len(v):len(v)]
}

// optional reads a field that is nil if it is empty.
func (r *wireReader) optional() []byte {
	if v := r.field(); len(v) > 0 {
		return v
	}
	return nil
}

// flagged reads a field that appendFlagged wrote.
func (r *wireReader) flagged() []byte {
	null, v := r.number() != 0, r.field()
	if null {
		return nil
	}
	return v
}

func (r *wireReader) skip(n int) {
	if n < 0 {
		*r = wireReader{failed: true}
		return
	}
	r.rest = r.rest[n:]
}

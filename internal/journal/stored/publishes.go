// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"cmp"
	"errors"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

var errDamagedPublishes = errors.New("the publishes that waited in the journal are damaged")

// Publishes are the messages that a handler has published and that a destination has not accepted
// yet. They wait in the local retry of the handler's message.
type Publishes struct {
	// encoded is a stored format. Each publish has four varints (purpose, carry, delay and the number
	// of headers), five length-prefixed fields, and two more fields for each header.
	encoded []byte
	// delaysFrom is when the delays began. It is zero in entries of earlier releases, whose delays begin on sending.
	delaysFrom time.Time
	// waits has three varints for each publish: Chosen, Tries.Suspicion and Tries.Flight. Earlier releases
	// leave it out, and store only publishes to fixed topics.
	waits []byte
}

// Tries describes the unconfirmed attempts to send a publish.
type Tries struct {
	Suspicion uint8  // grows with each attempt that may have broken the connection
	Flight    uint64 // the sending process's ID for the attempt in flight; 0 if there is none
}

// EncodePublishes encodes all into new memory. It stores only whether each message has a Carry,
// because the retry already stores the value.
func EncodePublishes(all []Outgoing) Publishes {
	now := time.Now()
	var b, waits []byte
	for i := range all {
		c, delay := &all[i].Copy, max(all[i].Due.Sub(now), 0)
		for _, n := range [...]uint64{uint64(c.Purpose), protowire.EncodeBool(len(c.Carry) > 0), uint64(delay), uint64(len(c.Message.Headers))} {
			b = protowire.AppendVarint(b, n)
		}
		for _, text := range [...]string{c.To.Endpoint, c.To.Name, c.DedupID} {
			b = protowire.AppendString(b, text)
		}
		b = protowire.AppendBytes(b, c.Options)
		b = appendFlagged(b, c.Message.Payload)
		for _, h := range c.Message.Headers {
			b = appendFlagged(protowire.AppendString(b, h.Name), h.Value)
		}
		for _, n := range [...]uint64{protowire.EncodeBool(all[i].Chosen), uint64(all[i].Tries.Suspicion), all[i].Tries.Flight} {
			waits = protowire.AppendVarint(waits, n)
		}
	}
	return Publishes{b, now, waits}
}

// appendFlagged appends v with a flag that distinguishes nil from empty. On Kafka, a nil payload is a tombstone.
func appendFlagged(b, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendVarint(b, protowire.EncodeBool(v == nil)), v)
}

// Empty reports whether there are no publishes.
func (p Publishes) Empty() bool { return len(p.encoded) == 0 }

// wait reads one publish's part of Publishes.waits.
func (r *wireReader) wait() (chosen bool, _ Tries) {
	chosen = r.number() != 0
	return chosen, Tries{Suspicion: uint8(r.number()), Flight: r.number()}
}

// Decode reverses EncodePublishes, given the retry's Carry. The result shares memory with p.
func (p Publishes) Decode(carry []byte) (all []Outgoing, _ error) {
	r, waits := wireReader{rest: p.encoded}, wireReader{rest: p.waits}
	for len(r.rest) > 0 {
		var o Outgoing
		c := &o.Copy
		c.Purpose = pluginapi.Purpose(r.number())
		if r.number() != 0 {
			c.Carry = carry
		}
		if delay := time.Duration(r.number()); delay > 0 {
			o.Due = cmp.Or(p.delaysFrom, time.Now()).Add(delay)
		}
		headers := r.number()
		c.To.Endpoint, c.To.Name, c.DedupID = string(r.field()), string(r.field()), string(r.field())
		c.Options, c.Message.Name, c.Message.Payload = r.optional(), c.To.Name, r.flagged()
		for ; headers > 0 && !r.failed; headers-- {
			c.Message.Headers = append(c.Message.Headers, core.Header{Name: string(r.field()), Value: r.flagged()})
		}
		o.Chosen, o.Tries = waits.wait()
		all = append(all, o)
	}
	if r.failed {
		return nil, errDamagedPublishes
	}
	return all, nil
}

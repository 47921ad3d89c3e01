// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// newCopy builds the retry copy or dead letter of a step. It shares no memory with the
// delivery.
func (p planner) newCopy(step *core.Step, firstFailure time.Time) *copies.Record {
	e, route, m := p.e, p.decision.route(), p.Delivery.Message
	purpose := transportpb.Purpose_PURPOSE_RETRY
	if step.To == core.TargetDead {
		purpose = transportpb.Purpose_PURPOSE_DEAD_LETTER
		var cause *core.DeadLetter
		if h := route.Caps.Headers; h == core.HeadersNativeText || h == core.HeadersNativeBytes || e.o.Causes {
			cause = p.newCause(firstFailure)
		} else if e.o.MaxElapsed > 0 {
			// Remove this old time, or a consumer of the dead letter would count it against its own MaxElapsed.
			m.Headers = m.Headers.Without(core.FirstFailureHeader)
		}
		m.Headers = m.Headers.ForDeadLetter(step.Count, cause, route.Caps, len(m.Payload))
	} else {
		m.Headers = m.Headers.ForCopy(make(core.Headers, 0, len(m.Headers)+1), step.Count)
		if !firstFailure.IsZero() {
			m.Headers = m.Headers.WithFirstFailure(firstFailure)
		}
		if reference, ok := m.Headers.Get(core.SchemaHeader); ok { // keep the schema header only if it fits the destination's limits
			m.Headers = m.Headers.Without(core.SchemaHeader)
			AddIfFits(&m, route.Caps, core.Header{Name: core.SchemaHeader, Value: reference})
		}
	}
	if p.Delivery.Message.Headers.Has(core.SchemaHeader) && !m.Headers.Has(core.SchemaHeader) {
		e.log.droppedSchema(&p.Delivery, route.To)
	}
	m.Name = route.To.Name
	r := &copies.Record{
		Sender: e.Sender, Endpoint: route.To.Endpoint, Retains: route.Caps.Retains,
		Out:        frame.Outgoing{Message: m.Clone(), Purpose: uint8(purpose), Carry: bytes.Clone(p.item.Delivery().Carry)},
		Generation: p.run.generation, Delivery: p.run.id, Attempt: p.Delivery.Number,
	}
	if route.Caps.Dedups {
		r.Out.DedupID = e.ids.next(&p.Delivery, step.To, route.To)
	}
	if e.o.Copies.Offloads() {
		r.Key = p.journalKey(r.Destination(), r.Out.Message.Payload)
	}
	return r
}

// journalKey returns the value for copies.Record.Key, or "" if a redelivery cannot be recognised. The key
// includes a hash of the payload, because a recreated stream can reuse identities.
func (a *attempt) journalKey(to core.Destination, payload []byte) string {
	var identity string
	switch {
	case a.ticket != nil:
		identity = a.ticket.Row()
	case len(a.Delivery.Identity) > 0 && a.item.Returns():
		identity = string(a.Delivery.Identity)
	default:
		return ""
	}
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%q %q %q %q %d ", a.e.Sender.Endpoint, a.e.Sender.Subscription, identity, to, a.Delivery.Attempt.Copies) // hashes do not fail
	h.Write(payload)
	// Start the key with the identity. Identities tend to ascend, so a batch then touches few index pages.
	return fmt.Sprintf("%.32x-%.12x", identity, h.Sum(nil))
}

func (p planner) newCause(firstFailure time.Time) *core.DeadLetter {
	d := &core.DeadLetter{
		Endpoint: p.e.Sender.Endpoint, Subscription: p.e.Sender.Subscription, Type: p.Delivery.Type,
		Attempts: p.Delivery.Number, Time: time.Now(), Stack: p.run.result.Stack, FirstFailure: firstFailure,
	}
	if err := p.run.result.Err; err != nil {
		d.Error, d.Reason = errtext.TypeName(err), err.Error()
	}
	return d
}

// dedupIDs generates the IDs of copies for destinations that discard duplicates.
type dedupIDs struct {
	prefix string // unique to this subscription and run
	count  atomic.Uint64
}

// next returns the id of a copy. If the message has an identity, a redelivery of the
// same attempt in this run gets the same id. Another run gets another id, because it may
// belong to another consumer group, whose dead letter is no duplicate.
func (d *dedupIDs) next(of *Delivery, kind core.Target, to core.Destination) string {
	if len(of.Identity) == 0 {
		return d.prefix + "-" + strconv.FormatUint(d.count.Add(1), 36)
	}
	h := fnv.New128a()
	for _, part := range []string{d.prefix, string(of.Identity), kind.String(), to.String(), strconv.FormatUint(of.Attempt.Copies+1, 10)} {
		_, _ = fmt.Fprintf(h, "%d:%s", len(part), part) // hashes do not fail
	}
	return hex.EncodeToString(h.Sum(nil))
}

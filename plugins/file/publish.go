// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"errors"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// publish appends messages in order.
func (o *output) publish(ctx context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	if err := o.lock(ctx); err != nil {
		refuseAll(len(msgs), faultOf("publish", err), done)
		return
	}
	defer o.unlock()
	if err := o.open(ctx); err != nil {
		f := faultOf("publish", err)
		if f.Code == core.FaultInvalid {
			f.Code = core.FaultConflict // the file is at fault, not the messages
		}
		refuseAll(len(msgs), f, done)
		return
	}
	o.entries = o.entries[:0]
	var msgIndexes []int // each entry's index in msgs; nil until a message is refused, as they match until then
	for i := range msgs {
		if f := checkOutgoing(&msgs[i]); f != nil {
			if msgIndexes == nil {
				msgIndexes = make([]int, 0, len(msgs))
				for k := range i {
					msgIndexes = append(msgIndexes, k)
				}
			}
			done(i, pluginapi.Refused(f))
			continue
		}
		if msgIndexes != nil {
			msgIndexes = append(msgIndexes, i)
		}
		if msgs[i].Purpose == pluginapi.PurposeRetry {
			o.copyPublished.Store(true)
		}
		o.entries = append(o.entries, entryOf(&msgs[i]))
	}
	o.writer.Append(o.entries, func(k int, sequence uint64, err error) {
		if msgIndexes != nil {
			k = msgIndexes[k]
		}
		done(k, receiptOf(sequence, err))
	})
	clear(o.entries)
}

func refuseAll(n int, f *core.Fault, done func(int, pluginapi.Receipt)) {
	for i := range n {
		done(i, pluginapi.Refused(f))
	}
}

// checkOutgoing returns a fault if m cannot be published.
func checkOutgoing(m *pluginapi.Outgoing) *core.Fault {
	name := m.Message.Name
	if message, fix := checkKey(name); message != "" {
		return keyFault("publish", message, fix)
	}
	switch n := m.Message.Size(); {
	case m.DeliverAfter > 0:
		return fault.Permanent(core.FaultUnsupported, "publish to %s: a stream file cannot delay messages", name)
	case len(m.Message.Headers) > MaxPublishHeaders:
		return fault.Permanent(core.FaultTooLarge, "publish to %s: %d headers, the limit is %d", name, len(m.Message.Headers), MaxPublishHeaders)
	case n > MaxPublish:
		return fault.Permanent(core.FaultTooLarge, "publish to %s: payload and headers of %d bytes, the limit is %d", name, n, MaxPublish)
	}
	return nil
}

// entryOf converts a message to a writer entry. It strips the sequence number header
// from application messages, because the reader adds a new one. A message with no other
// headers can then be stored as a bare payload. Copies and dead letters keep the
// header, as they do in RustStream.
func entryOf(m *pluginapi.Outgoing) writer.Entry {
	e := writer.Entry{Key: m.Message.Name, Headers: m.Message.Headers, Payload: m.Message.Payload}
	if m.Purpose == pluginapi.PurposeApplication {
		e.Headers = envelope.WithoutSequence(e.Headers)
	}
	return e
}

// receiptOf converts the writer's result to a receipt.
func receiptOf(sequence uint64, err error) pluginapi.Receipt {
	if err != nil {
		f := faultOf("publish", err)
		if e, ok := errors.AsType[*writer.SyncError](err); ok && e.Unknown {
			return pluginapi.Unknown(f)
		}
		if e, ok := errors.AsType[*writer.BrokenError](err); ok && e.Unknown {
			return pluginapi.Unknown(f)
		}
		if e, ok := errors.AsType[*writer.WriteError](err); ok {
			f.Transient = e.Transient
		}
		return pluginapi.Refused(f)
	}
	r := pluginapi.Confirmed()
	const prefix = "sequence " // same syntax as the start option, so Seek accepts the receipt's position
	r.Position = strconv.AppendUint(append(make([]byte, 0, len(prefix)+envelope.MaxDigits), prefix...), sequence, 10)
	return r
}

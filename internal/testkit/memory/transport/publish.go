// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
)

// The limits of one Publish frame. A larger message is sent in a frame of its own.
const (
	maxPublishItems = 256
	maxPublishBytes = 4 << 20
)

// pendingPublish is a publish that awaits its receipt.
type pendingPublish struct {
	once sync.Once
	done func(pluginapi.Receipt)
}

func (p *pendingPublish) finish(r pluginapi.Receipt) { p.once.Do(func() { p.done(r) }) }

// Publish sends messages in order. The destination's Confirms setting determines when
// each receipt is reported.
func (c *conn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	c.link.panicIfRequested(memory.PanicPublish)
	batch := &publishBatch{link: c.link}
	for i := range msgs {
		m := &msgs[i]
		c.endpoint.transport.onPublish(m.Message.Name)
		p, _ := c.endpoint.settings.Destination(m.Message.Name).Publishing("")
		report := func(r pluginapi.Receipt) { done(i, r) }
		headers, f := checkMessage(m, p)
		if f != nil {
			report(pluginapi.Refused(f))
			continue
		}
		batch.add(m, headers, p, report)
	}
	batch.send()
}

// AbortPublishes closes the connection, and the link then reconnects.
func (c *conn) AbortPublishes(context.Context) error {
	c.link.mu.Lock()
	defer c.link.mu.Unlock()
	if c.link.conn != nil {
		_ = c.link.conn.Close() // fails if it is already closed
	}
	return nil
}

// checkMessage returns the headers to send, or a fault if the destination refuses the
// message. A destination without header support refuses messages that have headers.
// Dead letters must not fail for that reason, so their headers are dropped instead.
func checkMessage(m *pluginapi.Outgoing, p core.Publishing) (core.Headers, *core.Fault) {
	headers, bytes := m.Message.Headers, int64(len(m.Message.Payload))
	if p.Headers == core.HeadersNone && m.Purpose == pluginapi.PurposeDeadLetter {
		headers = nil
	}
	seen := map[string]bool{}
	for _, h := range headers {
		bytes += int64(len(h.Name) + len(h.Value))
		name := strings.ToLower(h.Name)
		switch {
		case p.Headers == core.HeadersNone:
			return nil, refusal(core.FaultUnsupported, "%s does not support headers", m.Message.Name)
		case p.Headers == core.HeadersNativeText && (!utf8.Valid(h.Value) || strings.ContainsAny(string(h.Value), "\r\n\x00")):
			return nil, refusal(core.FaultInvalid, "header %s is not one line of text", h.Name)
		case !p.Repeats && seen[name]:
			return nil, refusal(core.FaultInvalid, "header %s is repeated", h.Name)
		}
		seen[name] = true
	}
	switch {
	case p.MaxBytes > 0 && bytes > p.MaxBytes:
		return nil, refusal(core.FaultTooLarge, "message of %d bytes, the limit is %d", bytes, p.MaxBytes)
	case p.MaxHeaders > 0 && len(headers) > p.MaxHeaders:
		return nil, refusal(core.FaultTooLarge, "message with %d headers, the limit is %d", len(headers), p.MaxHeaders)
	case m.DeliverAfter > 0 && m.DeliverAfter >= p.MaxDelay:
		return nil, refusal(core.FaultUnsupported, "delivery after %v, the limit is %v", m.DeliverAfter, p.MaxDelay)
	}
	return headers, nil
}

func refusal(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: "publish: " + fmt.Sprintf(format, args...)}
}

type publishBatch struct {
	link     *link
	frame    wire.Frame
	pending  []*pendingPublish
	confirms []core.Confirm
	size     int
}

func (b *publishBatch) add(m *pluginapi.Outgoing, headers core.Headers, p core.Publishing, report func(pluginapi.Receipt)) {
	it := wire.Item{
		Kind: uint8(m.Purpose), Name: m.Message.Name, Headers: headers, Payload: m.Message.Payload,
		Carry: m.Carry, Text: m.DedupID, Dedup: p.Dedups, Dur: m.DeliverAfter, Retain: uint8(p.Retains),
		Link: wire.Link{Chain: m.Chain, Index: m.ChainIndex},
	}
	if !m.Options.IsEmpty() {
		it.Options = m.Options.JSON()
	}
	if n := it.Size(); len(b.pending) > 0 && (b.size+n > maxPublishBytes || len(b.pending) == maxPublishItems) {
		b.send()
	}
	o := &pendingPublish{done: report}
	b.link.mu.Lock()
	b.link.lastPublishID++
	it.ID = b.link.lastPublishID
	b.link.mu.Unlock()
	b.pending, b.confirms = append(b.pending, o), append(b.confirms, p.Confirms)
	b.frame.Items = append(b.frame.Items, it)
	b.size += it.Size()
}

func (b *publishBatch) send() {
	if len(b.pending) == 0 {
		return
	}
	l := b.link
	b.frame.Kind = wire.Publish
	l.mu.Lock()
	conn := l.conn
	if conn != nil {
		for i, o := range b.pending {
			if b.confirms[i] == core.ConfirmStored {
				l.publishes[b.frame.Items[i].ID] = o
			}
		}
	}
	l.mu.Unlock()
	for i, o := range b.pending {
		switch {
		case b.confirms[i] <= core.ConfirmQueued:
			defer o.finish(pluginapi.Confirmed())
		case conn == nil:
			o.finish(pluginapi.Receipt{Status: pluginapi.ReceiptRefused, Fault: unavailable("publish", errDown)})
		}
	}
	if conn != nil {
		err := conn.Write(&b.frame)
		for i, o := range b.pending {
			switch {
			case err != nil:
				o.finish(pluginapi.Receipt{Status: pluginapi.ReceiptUnknown, Fault: unavailable("publish", err)})
			case b.confirms[i] == core.ConfirmHandedOver:
				o.finish(pluginapi.Confirmed())
			}
		}
	}
	b.frame, b.pending, b.confirms, b.size = wire.Frame{}, nil, nil, 0
	l.wakeFlush()
}

// flush waits until all pending publishes have their receipts.
func (l *link) flush(ctx context.Context) {
	for {
		l.mu.Lock()
		missing, down := len(l.publishes), l.connClosed
		if l.conn == nil {
			missing = 0
		}
		if missing > 0 && l.flushed == nil {
			l.flushed = make(chan struct{})
		}
		flushed := l.flushed
		l.mu.Unlock()
		if missing == 0 {
			return
		}
		select {
		case <-flushed:
		case <-down:
		case <-ctx.Done():
			return
		}
	}
}

func (l *link) wakeFlush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.publishes) == 0 && l.flushed != nil {
		close(l.flushed)
		l.flushed = nil
	}
}

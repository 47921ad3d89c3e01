// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// Limits on messages that are waiting for a receipt. Further messages are refused with
// FaultExhausted. The limits are far above the host's publish window (1024 messages, 8
// MiB), so only a host without flow control reaches them.
const (
	maxInFlight      = 1 << 16
	maxInFlightBytes = 256 << 20
)

// publisher serves the endpoint's publish stream with three goroutines:
//
//   - The method read validates and queues frames (batches of messages from the host). It
//     never waits for the transport.
//   - The method dispatch passes them to Conn.Publish in order.
//   - The method writeReceipts sends receipts as they arrive.
type publisher struct {
	server *server
	log    *slog.Logger
	spec   *Spec
	conn   Conn
	stream link.ServerPublishStream

	mu               sync.Mutex
	queue            []*publishCall            // calls that have not been passed to the transport yet
	dispatching      bool                      // Conn.Publish is running
	lastID           uint64                    // the ID of the latest message read from the host
	dispatchFrom     uint64                    // the first ID in the latest call of Conn.Publish
	dispatchedCalls  map[*publishCall]struct{} // calls passed to the transport that still lack receipts
	freeCalls        []*publishCall
	inFlight         int // messages without a receipt, queued ones included
	inFlightBytes    int64
	receipts         []frame.Receipt // receipts that are waiting to be sent to the host
	writing          bool            // writeReceipts is sending a batch
	readEnded        bool            // the host has half-closed the stream, or reading failed
	closed           bool            // the endpoint is closing, so new messages are refused
	streamLost       bool            // the stream has ended, so receipts are discarded
	invalidDoneCalls int             // number of times the transport reported a receipt twice or for an invalid index

	wakeDispatcher chan struct{}
	wakeWriter     chan struct{}
	sendErr        chan error    // capacity 1; the error from sending receipts
	changed        chan struct{} // capacity 1; makes await recheck its condition
}

// Publish serves the endpoint's publish stream.
func (s *server) Publish(stream link.ServerPublishStream) error {
	d, conn, err := s.requireConn("publish")
	if err != nil {
		return err
	}
	p := &publisher{
		server: s, log: s.log, spec: &d.spec, conn: conn, stream: stream,
		dispatchedCalls: make(map[*publishCall]struct{}),
		wakeDispatcher:  make(chan struct{}, 1),
		wakeWriter:      make(chan struct{}, 1),
		sendErr:         make(chan error, 1),
		changed:         make(chan struct{}, 1),
	}
	s.mu.Lock()
	if s.closed || s.publisher != nil {
		closed := s.closed
		s.mu.Unlock()
		if closed {
			return closedFault("publish")
		}
		return outOfOrderFault("publish", "the endpoint's publish stream is already open")
	}
	s.publisher = p
	s.mu.Unlock()
	err = p.run()
	s.mu.Lock()
	s.publisher = nil
	s.mu.Unlock()
	return err
}

// run serves the stream until the host has half-closed it and all receipts are sent, or
// until the stream fails.
func (p *publisher) run() error {
	written, dispatched := make(chan struct{}), make(chan struct{})
	go func() { defer close(written); p.writeReceipts() }()
	go func() { defer close(dispatched); p.dispatch() }()
	err := p.readUntilSendFails(p.read)
	halfClosed := errors.Is(err, io.EOF)
	p.mu.Lock()
	p.readEnded = true
	p.streamLost = !halfClosed
	p.mu.Unlock()
	monitor.Signal(p.wakeDispatcher)
	monitor.Signal(p.wakeWriter)
	<-written
	p.mu.Lock()
	p.streamLost = true
	invalidDones := p.invalidDoneCalls
	p.mu.Unlock()
	// Wait for accepted messages to reach the transport, even if the host has exited.
	if !monitor.AwaitFor(context.Background(), dispatched, p.server.options.AbandonTimeout) {
		p.log.Error("transport did not return from Publish; abandoning the call")
	}
	if invalidDones > 0 {
		p.log.Warn("transport called done more than once for a message", "calls", invalidDones)
	}
	if halfClosed {
		return p.stream.Context().Err()
	}
	return err
}

// readUntilSendFails calls the function read on a new goroutine, and returns its error or an
// earlier send error. The goroutine exits when the stream ends.
func (p *publisher) readUntilSendFails(read func() error) error {
	done := make(chan error, 1)
	go func() { done <- read() }()
	select {
	case err := <-done:
		return err
	case err := <-p.sendErr:
		return err
	}
}

// read receives frames until the host half-closes the stream (io.EOF) or the stream
// fails.
func (p *publisher) read() error {
	for {
		f, err := p.stream.Recv()
		if err != nil {
			return err
		}
		if len(f.Items) > frame.MaxItems {
			n := len(f.Items)
			f.Release()
			return newFault(core.FaultInvalid, "publish: a frame has %d messages: the limit is %d", n, frame.MaxItems)
		}
		p.accept(f)
	}
}

// accept refuses the invalid messages of a frame and queues the rest for one call of
// Conn.Publish.
func (p *publisher) accept(f *frame.Publishes) {
	validator := p.newValidator()
	p.mu.Lock()
	call := p.newCall(f)
	for i := range f.Items {
		m := &f.Items[i]
		p.lastID = m.ID
		size := int64(frame.Weight(&m.Message))
		if fault := p.checkMessage(validator, m, size); fault != nil {
			p.queueReceipt(frame.Receipt{ID: m.ID, Status: frame.ReceiptRefused, Fault: fault})
			continue
		}
		p.inFlight++
		p.inFlightBytes += size
		call.add(m, size)
	}
	if call.remaining > 0 {
		p.queue = append(p.queue, call)
	} else {
		p.recycle(call)
	}
	p.mu.Unlock()
	monitor.Signal(p.wakeDispatcher)
	monitor.Signal(p.wakeWriter)
}

// checkMessage returns the reason to refuse m, or nil to accept it. The caller holds
// p.mu.
func (p *publisher) checkMessage(validator publishValidator, m *frame.Outgoing, size int64) *core.Fault {
	switch fault := validator.validate(m, size); {
	case p.closed:
		return closedFault("publish")
	case fault != nil:
		return fault
	case p.inFlight >= maxInFlight || p.inFlightBytes+size > maxInFlightBytes && p.inFlight > 0:
		fault = newFault(core.FaultExhausted, "publish: %d messages have no receipt yet", p.inFlight)
		fault.Transient = true
		return fault
	}
	return nil
}

// publishValidator checks messages against the destination's limits and the options
// schema before the transport sees them.
type publishValidator struct {
	spec         *Spec
	validOptions *frame.OptionCache // cache of options that passed validation
	targets      map[string]core.Publishing
}

func (p *publisher) newValidator() publishValidator {
	c := publishValidator{spec: p.spec, validOptions: &p.server.validOptions}
	p.server.mu.Lock()
	if inspected := p.server.inspected; inspected != nil {
		c.targets = inspected.targets
	}
	p.server.mu.Unlock()
	return c
}

func (v *publishValidator) validate(m *frame.Outgoing, size int64) *core.Fault {
	publishing, ok := v.targets[m.Message.Name]
	if !ok {
		publishing = v.spec.Publishing
	}
	limit := int64(frame.MaxPayload)
	if publishing.MaxBytes > 0 && !publishing.Compresses {
		limit = min(limit, publishing.MaxBytes)
	}
	switch {
	case size > limit:
		return newFault(core.FaultTooLarge, "publish to %q: %d bytes of payload and headers, the limit is %d",
			m.Message.Name, size, limit)
	case publishing.MaxHeaders > 0 && len(m.Message.Headers) > publishing.MaxHeaders:
		return newFault(core.FaultTooLarge, "publish to %q: %d headers, the limit is %d",
			m.Message.Name, len(m.Message.Headers), publishing.MaxHeaders)
	case m.DeliverAfter < 0, m.DeliverAfter > 0 && m.DeliverAfter >= publishing.MaxDelay:
		return newFault(core.FaultUnsupported, "publish to %q after %v: the destination's limit is %v",
			m.Message.Name, m.DeliverAfter, publishing.MaxDelay)
	case len(m.Options) == 0, v.validOptions.Has(m.Options):
		return nil
	}
	if _, diags := v.spec.Publish.parseOptions(m.Options); len(diags) > 0 {
		return &core.Fault{
			Code: core.FaultInvalid, Message: "options of a message to " + m.Message.Name, Diagnostics: diags,
		}
	}
	v.validOptions.Add(m.Options)
	return nil
}

// dispatch passes queued calls to the transport in order. It returns when the stream
// has ended and the queue is empty.
func (p *publisher) dispatch() {
	for {
		p.mu.Lock()
		p.dispatching = false
		if len(p.queue) == 0 {
			end := p.readEnded
			p.mu.Unlock()
			monitor.Signal(p.changed)
			if end {
				return
			}
			<-p.wakeDispatcher
			continue
		}
		call := p.queue[0]
		p.queue[0] = nil
		p.queue = p.queue[1:]
		p.dispatching, p.dispatchFrom = true, call.pending[0].id
		done, epoch, messages := p.startCall(call), call.epoch, call.messages
		p.mu.Unlock()
		fault := guard.Transport(p.log, "Publish", func() { p.conn.Publish(p.server.ctx, messages, done) })
		if fault != nil {
			p.abort(call, epoch, fault)
		}
	}
}

// writeReceipts sends receipts until the host has half-closed the stream and none are
// outstanding, or until the stream fails.
func (p *publisher) writeReceipts() {
	var out []frame.Receipt
	streamDone := p.stream.Context().Done()
	for {
		p.mu.Lock()
		out, p.receipts = p.receipts, out[:0]
		p.writing = len(out) > 0
		end := p.streamLost || len(out) == 0 && p.readEnded && p.inFlight == 0
		p.mu.Unlock()
		if end {
			return
		}
		if len(out) == 0 {
			monitor.Signal(p.changed)
			select {
			case <-p.wakeWriter:
			case <-streamDone:
				return
			}
			continue
		}
		for rest := out; len(rest) > 0; {
			n := min(len(rest), frame.MaxItems)
			if err := p.stream.Send(rest[:n]); err != nil {
				p.sendErr <- err // the method run receives this and ends the stream
				return
			}
			rest = rest[n:]
		}
		clear(out)
	}
}

// await blocks until the ready function returns true or the cancel channel is closed.
// It calls ready with p.mu held.
func (p *publisher) await(ready func() bool, cancel <-chan struct{}) {
	for {
		p.mu.Lock()
		ok := ready()
		p.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-p.changed:
		case <-cancel:
			return
		}
	}
}

// allDispatched reports whether every accepted message has been passed to the
// transport.
func (p *publisher) allDispatched() bool { return len(p.queue) == 0 && !p.dispatching }

func (p *publisher) allReceiptsSent() bool {
	return p.streamLost || len(p.receipts) == 0 && !p.writing && p.inFlight == 0
}

func (p *publisher) stopAccepting() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
}

// failOutstanding gives a receipt to every message that still has none after the
// transport has closed. Queued messages are refused, and dispatched ones get an unknown
// receipt.
func (p *publisher) failOutstanding() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, call := range p.queue {
		p.failRemaining(call, frame.ReceiptRefused, closedFault("publish"))
		p.recycle(call)
	}
	p.queue = nil
	for call := range p.dispatchedCalls {
		// Do not recycle the call: the transport may still be reading its messages.
		p.failRemaining(call, frame.ReceiptUnknown, newFault(core.FaultClosed, "publish: the transport closed without a receipt"))
		delete(p.dispatchedCalls, call)
	}
	monitor.Signal(p.wakeWriter)
}

// queueReceipt queues r for writeReceipts. The caller holds p.mu.
func (p *publisher) queueReceipt(r frame.Receipt) {
	if !p.streamLost {
		p.receipts = append(p.receipts, r)
	}
}

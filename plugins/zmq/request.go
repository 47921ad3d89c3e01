// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Request sends a request to one peer and waits for the reply until ctx ends. It is
// safe for concurrent use, with up to 1024 pending requests.
//
// It fails with FaultNotFound if no peer connects within peer_wait, in which case
// nothing was sent. It fails at once with FaultUnavailable if the peer disconnects
// after the send, and with FaultTimeout or FaultCanceled when ctx ends.
func (c *conn) Request(ctx context.Context, m pluginapi.Outgoing) (core.Message, error) {
	op := "request to " + displayName(m.Message.Name)
	s := c.socketForSend()
	f := c.checkSocket(s, op)
	if f == nil {
		f = s.checkRequest(&m)
	}
	if f != nil {
		return core.Message{}, f
	}
	out, f := c.endpoint.prepare(&m, routeRequest)
	if f != nil {
		return core.Message{}, requestFault(m.Message.Name, f)
	}
	reply, f := s.dealer.request(ctx, out)
	if f != nil {
		return core.Message{}, requestFault(m.Message.Name, f)
	}
	return reply, nil
}

// checkRequest returns a fault if this socket cannot send m as a request.
func (s *socket) checkRequest(m *pluginapi.Outgoing) *core.Fault {
	e := s.endpoint
	op := "request to " + displayName(m.Message.Name)
	switch {
	case e.settings.Pattern != settings.PatternRPC:
		return fault.Permanent(core.FaultUnsupported, "%s: endpoint %s has the pattern %s, and only rpc has requests", op, e.name, e.settings.Pattern)
	case s.dealer == nil:
		return fault.Permanent(core.FaultUnsupported, "%s: endpoint %s answers requests, for subscription %s; send them from another endpoint",
			op, e.name, displayName(s.subName))
	}
	if refused := checkName(m.Message.Name); refused != nil {
		return refused.fault(op)
	}
	return nil
}

// requestFault rewords a publish fault as the fault of a request.
func requestFault(name string, f *core.Fault) *core.Fault {
	c := *f
	c.Message = strings.TrimPrefix(f.Message, fault.PublishTo(name)+": ")
	return wrapFault("request to "+displayName(name), &c)
}

// request sends m and waits for its reply.
func (d *dealer) request(ctx context.Context, m *core.Message) (core.Message, *core.Fault) {
	id, out := d.withCorrelationID(m)
	r, f := d.register(id)
	if f != nil {
		return core.Message{}, f
	}
	defer d.unregister(id, r)
	for {
		writeFailed, f := d.send(ctx, r, out)
		if f != nil {
			return core.Message{}, f
		}
		reply, resend, f := d.await(ctx, r, writeFailed)
		if !resend {
			return reply, f
		}
	}
}

// withCorrelationID returns m's correlation id and the message to send. It generates an
// id if m has none.
func (d *dealer) withCorrelationID(m *core.Message) (string, *core.Message) {
	if id, ok := m.Headers.Get(headerCorrelation); ok && len(id) > 0 {
		return string(id), m
	}
	const digits = 16
	id := fmt.Sprintf("%s%0*x", d.idPrefix, digits, d.lastID.Add(1))
	out := *m
	// Without a header frame, send the id as the request's envelope, which responders
	// echo (RFC 28).
	if d.endpoint.framing.Plain() {
		out.Headers = append(core.Headers{{Value: []byte(id)}, {}}, m.Headers...)
		return id, &out
	}
	out.Headers = append(m.Headers.Without(headerCorrelation), core.Header{Name: headerCorrelation, Value: []byte(id)})
	return id, &out
}

// send queues a request for a peer. The returned channel gets a receipt only if the
// write fails.
func (d *dealer) send(ctx context.Context, r *request, m *core.Message) (<-chan pluginapi.Receipt, *core.Fault) {
	ctx, cancel := sendContext(ctx)
	defer cancel()
	writeFailed := make(chan pluginapi.Receipt, 1)
	p, f := d.push.Send(ctx, m, sendqueue.Ticket{Done: func(_ int, r pluginapi.Receipt) {
		if r.Status != pluginapi.ReceiptConfirmed {
			writeFailed <- r
		}
	}})
	if f != nil {
		return nil, d.unsentFault(f)
	}
	d.assign(r, p)
	return writeFailed, nil
}

// sendReserve is how long before a request's deadline we stop looking for a peer. The margin lets us report
// that the request was not sent. After a plain timeout, the caller could not rule out that it was sent.
const sendReserve = 100 * time.Millisecond

// sendContext returns the context for finding a peer. It ends before ctx, by
// sendReserve or a tenth of the remaining time, whichever is less.
func sendContext(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline.Add(-min(time.Until(deadline)/10, sendReserve)))
}

// await waits for the reply. The resend result is true if the peer disconnected before the request
// was fully written.
func (d *dealer) await(ctx context.Context, r *request, writeFailed <-chan pluginapi.Receipt) (_ core.Message, resend bool, f *core.Fault) {
	select {
	case m := <-r.reply:
		return m, false, nil
	case receipt := <-writeFailed:
		resend, f = d.handleUnsent(r, receipt)
	case f = <-r.failure:
		select {
		case receipt := <-writeFailed: // prefer the failed write's receipt, which shows whether the request can be resent
			resend, f = d.handleUnsent(r, receipt)
		default:
		}
	case <-ctx.Done():
		f = contextFault(ctx)
	}
	select {
	case m := <-r.reply: // a reply takes precedence over any failure
		return m, false, nil
	default:
	}
	return core.Message{}, resend, f
}

// handleUnsent handles the receipt of a request that was not fully written. It reports
// whether to resend the request, and otherwise returns the fault.
func (d *dealer) handleUnsent(r *request, receipt pluginapi.Receipt) (resend bool, _ *core.Fault) {
	if receipt.Status == pluginapi.ReceiptRefused && receipt.Fault.Transient {
		d.unassign(r)
		return true, nil
	}
	return false, receipt.Fault
}

// contextFault returns the fault for a request whose context ended while it waited for
// the reply.
func contextFault(ctx context.Context) *core.Fault {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fault.Transient(core.FaultTimeout, "raise the timeout, or start more responders", "timed out waiting for the reply")
	}
	return fault.Permanent(core.FaultCanceled, "canceled while waiting for the reply")
}

// unsentFault returns the fault for a request that was not sent. If no peer is
// connected, the fault says so, whether peer_wait or the request's own timeout expired
// first.
func (d *dealer) unsentFault(f *core.Fault) *core.Fault {
	d.mu.Lock()
	noPeers := len(d.peers) == 0 && !d.closed
	d.mu.Unlock()
	if !noPeers || f.Code == core.FaultClosed || f.Code == core.FaultCanceled {
		return f
	}
	return fault.Transient(core.FaultNotFound, "start the responder, or correct the address",
		"no responder is connected at %s, and the request was not sent", d.address())
}

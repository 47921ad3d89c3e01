// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// catalog validates subscriptions and destinations, and returns their capabilities.
type catalog interface {
	source(r pluginapi.Registration) (Source, error)
	destination(name string) (core.Publishing, error)
}

// conn implements pluginapi.Conn. It stays the same while its link replaces failed
// sessions.
type conn struct {
	catalog catalog
	link    *link
	lost    *pluginapi.LossCounter
	resume  []byte // the resume state, which holds Endpoint.InstanceID

	retriesReads bool // a copy of Driver.RetriesReads

	reading     context.Context //nolint:containedctx // canceled by Close, which ends every Read
	stopReading context.CancelFunc
	mu          sync.Mutex // keeps a new reader from starting during Close
	readers     sync.WaitGroup
}

func newConn(catalog catalog, link *link, lost *pluginapi.LossCounter, resume []byte) *conn {
	c := &conn{catalog: catalog, link: link, lost: lost, resume: resume}
	c.reading, c.stopReading = context.WithCancel(context.Background())
	return c
}

func (c *conn) ReportLink(report func(pluginapi.LinkState)) {
	c.link.health.reportTo(func(problem error) { report(linkState(problem)) })
}

func (c *conn) ReportResume(keep func([]byte)) { keep(c.resume) }

func (c *conn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	source, err := c.catalog.source(r)
	if err != nil {
		return nil, err
	}
	reader := newReader(c.reading, c.link, r, source.Capabilities)
	reader.retries = c.retriesReads
	reader.hostSilent = func() bool { return pluginapi.HostSilent(ctx) }
	c.mu.Lock()
	if c.reading.Err() != nil {
		c.mu.Unlock()
		return nil, errClosed
	}
	c.readers.Go(reader.run)
	c.mu.Unlock()
	select {
	case err = <-reader.opened:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		reader.stop()
		return nil, toFault(err)
	}
	stream := &stream{reader: reader, lost: c.lost}
	var sub pluginapi.Subscription = stream
	switch {
	case reader.buffer.ledger.locksKeys:
		sub = keyedStream{leasedStream{stream}}
	case reader.leased():
		sub = leasedStream{stream}
	case reader.confirms:
		sub = confirmingStream{stream}
	}
	switch {
	case reader.buffer.caps.Ack == core.AckCumulative:
		sub = pluginapi.Cumulative(sub)
	case reader.buffer.caps.Requeue == core.RequeueNow:
		sub = pluginapi.Held(sub, 0)
	}
	return sub, nil
}

// Publish refuses invalid messages individually, and sends each run of valid messages as one batch.
func (c *conn) Publish(ctx context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	var (
		caps    core.Publishing
		badName error
		first   int // index of the first message that is neither sent nor refused
	)
	for i := range msgs {
		m := &msgs[i].Message
		if i == 0 || m.Name != msgs[i-1].Message.Name {
			caps, badName = c.catalog.destination(m.Name)
		}
		err := badName
		if err == nil {
			err = checkMessage(m, &caps)
		}
		if err != nil {
			c.send(ctx, msgs[first:i], first, done)
			done(i, Receipt(err))
			first = i + 1
		}
	}
	c.send(ctx, msgs[first:], first, done)
}

// send passes messages to the session. offset is the index of msgs[0] in the slice that was passed to Publish.
func (c *conn) send(ctx context.Context, msgs []pluginapi.Outgoing, offset int, done func(int, pluginapi.Receipt)) {
	if len(msgs) == 0 {
		return
	}
	s, err := c.link.acquireSoon(ctx)
	if err != nil {
		for i := range msgs {
			done(offset+i, Receipt(err))
		}
		return
	}
	defer s.release()
	s.send(msgs, func(i int, r pluginapi.Receipt) { done(offset+i, r) })
}

func (c *conn) Request(ctx context.Context, m pluginapi.Outgoing) (core.Message, error) {
	caps, err := c.catalog.destination(m.Message.Name)
	if err == nil {
		err = checkMessage(&m.Message, &caps)
	}
	if err != nil {
		return core.Message{}, err
	}
	s, err := c.link.acquireSoon(ctx)
	if err != nil {
		return core.Message{}, err
	}
	defer s.release()
	requester, ok := s.Session.(pluginapi.Requester)
	if !ok {
		return core.Message{}, &core.Fault{Code: core.FaultInternal, Message: "the session has no Request method: add one, or leave Driver.Requests false"}
	}
	reply, err := requester.Request(ctx, m)
	if err != nil && !isFault(err) && ctx.Err() == nil {
		s.fail(err)
		err = toFault(err)
	}
	return reply, err
}

func (c *conn) FindDestination(ctx context.Context, to pluginapi.Target) error {
	if _, err := c.catalog.destination(to.Name); err != nil {
		return err
	}
	return ask(ctx, c.link, "look for destinations", func(ctx context.Context, f pluginapi.DestinationFinder) error { return f.FindDestination(ctx, to) })
}

func (c *conn) FindSource(ctx context.Context, source pluginapi.Registration) error {
	return ask(ctx, c.link, "look for sources", func(ctx context.Context, f pluginapi.SourceFinder) error { return f.FindSource(ctx, source) })
}

// ask calls f with the current session, if the session implements the interface Optional. An error never
// causes a reconnect, because a check or an operator's request must not disturb the service.
func ask[Optional any](ctx context.Context, l *link, what string, f func(context.Context, Optional) error) error {
	s, err := l.acquire()
	if err != nil {
		return toFault(errors.New(err.Error())) // drop the fault code, or NotFound from Dial would look like this request's answer
	}
	defer s.release()
	optional, ok := s.Session.(Optional)
	if !ok {
		return &core.Fault{Code: core.FaultUnsupported, Message: "the transport cannot " + what}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	return f(ctx, optional)
}

// AbortPublishes uses the latest session even if it has failed, because its socket may still be open.
func (c *conn) AbortPublishes(ctx context.Context) error {
	aborter, ok := c.link.latestSession().(pluginapi.PublishAborter)
	if !ok {
		return &core.Fault{Code: core.FaultUnsupported, Message: "the transport cannot abort publishes"}
	}
	return aborter.AbortPublishes(ctx)
}

// Close lets every Read finish while the connection is still open, so that it can commit and
// leave its group.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	c.mu.Lock()
	c.stopReading()
	c.mu.Unlock()
	_ = monitor.Join(ctx, c.readers.Wait)
	return c.resume, c.link.close(ctx)
}

// checkMessage returns a fault if the destination cannot represent m.
func checkMessage(m *core.Message, caps *core.Publishing) error {
	refuse := func(code core.FaultCode, format string, args ...any) error {
		return &core.Fault{Code: code, Message: fmt.Sprintf("publish to %.80q: ", m.Name) + fmt.Sprintf(format, args...)}
	}
	switch {
	case caps.MaxBytes > 0 && !caps.Compresses && int64(m.Size()) > caps.MaxBytes:
		return refuse(core.FaultTooLarge, "%d bytes of payload and headers, the limit is %d", m.Size(), caps.MaxBytes)
	case caps.MaxHeaders > 0 && len(m.Headers) > caps.MaxHeaders:
		return refuse(core.FaultTooLarge, "%d headers, the limit is %d", len(m.Headers), caps.MaxHeaders)
	case caps.Headers == core.HeadersNone && len(m.Headers) > 0:
		return refuse(core.FaultUnsupported, "the destination does not support headers; remove them")
	}
	seen := make(map[string]bool)
	for _, h := range m.Headers {
		if caps.Headers == core.HeadersNativeText && !utf8.Valid(h.Value) {
			return refuse(core.FaultInvalid, "the value of header %.80q is not UTF-8; encode it as text", h.Name)
		}
		if caps.Repeats {
			continue
		}
		name := strings.ToLower(h.Name)
		if seen[name] {
			return refuse(core.FaultInvalid, "header %.80q repeats, which the destination does not support; set it once", h.Name)
		}
		seen[name] = true
	}
	return nil
}

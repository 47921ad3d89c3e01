// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Link is one connection. Its methods are safe for concurrent use and never wait
// for the network. The methods that send packets report false once the link is closing.
type Link struct {
	number  uint64
	request *paho.Connect
	handler Handler
	times   times
	present bool
	limits  Limits

	socket socket
	paho   *paho.Client
	pinger paho.Pinger
	in     *reader
	out    *writer

	ready   chan struct{} // closed when Handler.Up has returned
	closed  chan struct{} // closed when the socket is closed
	once    sync.Once
	cause   atomic.Pointer[error] // the first error that ended the link
	pahoErr chan error
	aborted atomic.Bool // the link was aborted, so further input is ignored
	writing sync.WaitGroup
}

func newLink(number uint64, s socket, request *paho.Connect, h Handler, t times) *Link {
	l := &Link{
		number: number, request: request, handler: h, times: t, socket: s, pinger: paho.NewDefaultPinger(),
		ready: make(chan struct{}), closed: make(chan struct{}), pahoErr: make(chan error, 1),
	}
	l.in, l.out = newReader(l), newWriter(request.WillProperties)
	l.paho = newPaho(l)
	l.writing.Go(l.writeLoop)
	return l
}

// Number returns the link's sequence number. A client's first link is 1.
func (l *Link) Number() uint64 { return l.number }

// Present reports whether the broker resumed the session.
func (l *Link) Present() bool { return l.present }

// Server returns the broker's limits.
func (l *Link) Server() Limits { return l.limits }

// Publish buffers p until the next Flush. It returns the offset at which the packet ends in the output. The
// operating system has the whole packet once [Link.Written] reaches that offset. Calls must not overlap.
func (l *Link) Publish(p *packets.Publish) (mark uint64, ok bool) {
	before := l.out.publishEnd.Load()
	_, err := l.paho.PublishWithOptions(noWait, paho.PublishFromPacketPublish(p), paho.PublishOptions{Method: paho.PublishMethod_AsyncSend})
	if err != nil {
		l.Abort(err)
	}
	mark = l.out.publishEnd.Load()
	return mark, mark > before
}

// Ack buffers an ack packet until the next Flush.
func (l *Link) Ack(a packet.Ack) bool {
	_, _ = a.Packet().WriteTo(l.out) // the writer never fails
	return !l.out.closing.Load()
}

// Subscribe sends s with packet identifier id. The Handler receives the SUBACK.
func (l *Link) Subscribe(id uint16, s *paho.Subscribe) bool {
	_, err := l.paho.Subscribe(withPacketID(id), s)
	return l.sent(err)
}

// Unsubscribe sends an UNSUBSCRIBE. The Handler receives the UNSUBACK.
func (l *Link) Unsubscribe(id uint16, filter string) bool {
	_, err := l.paho.Unsubscribe(withPacketID(id), &paho.Unsubscribe{Topics: []string{filter}})
	return l.sent(err)
}

// sent reports whether a Paho call made with noWait has buffered its packet.
func (l *Link) sent(err error) bool {
	if !errors.Is(err, context.Canceled) {
		l.Abort(err)
	}
	return !l.out.closing.Load()
}

// Flush starts writing the buffered packets.
func (l *Link) Flush() { l.out.flush() }

// Written returns how many bytes the operating system has accepted.
func (l *Link) Written() uint64 { return l.out.written.Load() }

// Waiting returns how many bytes are still buffered.
func (l *Link) Waiting() int { return l.out.buffered() }

// handshake sends CONNECT and waits for CONNACK, or until the link is cut.
func (l *Link) handshake() error {
	// Record a sent packet, or Paho would ping immediately after connecting.
	l.pinger.PacketSent()
	l.pinger.PacketReceived()
	connack, err := l.paho.Connect(context.Background(), l.request)
	if err != nil {
		l.cut(err)
		l.writing.Wait()
		err = *l.cause.Load()
		if _, ok := errors.AsType[*packet.ProtocolError](err); ok {
			return &handshakeError{err}
		}
		return err
	}
	l.present = connack.SessionPresent
	l.limits = limitsOf(connack.Properties, valueOr(l.request.Properties.SessionExpiryInterval, 0))
	return nil
}

// wait blocks until the link has ended, and returns the reason.
func (l *Link) wait() error {
	l.setCause(<-l.pahoErr) // Paho sends its error after its goroutines have stopped
	l.writing.Wait()
	return *l.cause.Load()
}

func (l *Link) writeLoop() {
	err := l.out.run(l.socket, l.times.stall, l.closed, func() { l.handler.Progress(l) })
	l.out.closing.Store(true)
	if err != nil {
		// Delay the close, because the reader may still find a clearer cause, such as a DISCONNECT or a TLS alert.
		l.cutAfter(l.times.abort, err)
		return
	}
	// Let the broker close first. Closing with unread input resets the connection,
	// which can discard our last acks and the DISCONNECT.
	if c, ok := l.socket.stream.(interface{ CloseWrite() error }); ok {
		_ = c.CloseWrite()
	}
	l.cutAfter(l.times.linger, ErrClosed)
}

// disconnect sends DISCONNECT after the buffered packets. It avoids
// paho.Client.Disconnect, which closes the socket without waiting for the broker.
func (l *Link) disconnect(cause error, code byte) {
	l.setCause(cause)
	_, _ = (&packets.Disconnect{ReasonCode: code}).WriteTo(l.out) // the writer never fails
}

// Abort disconnects because of a protocol violation.
func (l *Link) Abort(err error) {
	code := packet.CodeProtocolError
	if p, ok := errors.AsType[*packet.ProtocolError](err); ok {
		code = p.Code
	}
	if !l.aborted.Swap(true) {
		l.disconnect(err, code)
		go l.cutAfter(l.times.linger, err)
	}
}

// cutAfter waits up to d for the link to close, and then cuts it.
func (l *Link) cutAfter(d time.Duration, cause error) {
	if !monitor.AwaitFor(context.Background(), l.closed, d) {
		l.cut(cause)
	}
}

func (l *Link) cut(cause error) {
	l.setCause(cause)
	l.close()
}

func (l *Link) close() {
	l.once.Do(func() {
		l.out.closing.Store(true)
		close(l.closed)
		l.socket.close()
	})
}

func (l *Link) setCause(err error) { l.cause.CompareAndSwap(nil, &err) }

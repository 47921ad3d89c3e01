// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/plugins/internal/coalesce"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

const (
	readBuffer = 64 << 10
	// maxControl limits the size in bytes of packets other than PUBLISH.
	maxControl = 64 << 10
	// maxUnsent limits the buffered output, in case a broker keeps sending but never reads our acks. It
	// exceeds the largest message that we publish.
	maxUnsent = 80 << 20
	// smallRead is the size in bytes below which a read cannot have been a full TCP segment, on any network.
	smallRead = 1200
	// yieldEvery is how many QoS 0 messages are read between pauses. It is 1/4 of the host's largest default window.
	yieldEvery = 256
)

// reader passes packets to Paho after checking them.
type reader struct {
	link      *Link
	buffer    *bufio.Reader
	limit     int
	unread    []byte // the part of the current packet that Paho has not read yet
	connected bool   // CONNACK has been read

	// routing counts the QoS 0 messages that are queued in Paho's router.
	routing sync.WaitGroup
	qos0    uint64 // the number of QoS 0 messages read so far
	// identifiers holds the current PUBLISH's subscription identifiers if Paho would drop some of them.
	// It changes only while Paho's router is idle.
	identifiers []uint32
}

func newReader(l *Link) *reader {
	limit := valueOr(l.request.Properties.MaximumPacketSize, packet.MaxSize)
	from := &source{link: l, pacer: coalesce.Pacer{Pause: l.times.readPause}}
	return &reader{link: l, limit: int(limit), buffer: bufio.NewReaderSize(from, readBuffer)}
}

func (r *reader) Read(b []byte) (int, error) {
	if len(r.unread) == 0 {
		r.unread = nil // do not pin a large packet while idle
		f, err := r.next()
		if err != nil {
			return 0, r.fail(err)
		}
		r.unread = f
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *reader) next() (packet.Frame, error) {
	l := r.link
	if r.connected {
		<-l.ready
	}
	if l.aborted.Load() {
		return nil, *l.cause.Load()
	}
	f, err := packet.ReadFrame(r.buffer, r.limit)
	if err != nil {
		return nil, err
	}
	switch typ := f.Type(); {
	case l.Waiting() > maxUnsent:
		return nil, &packet.ProtocolError{Code: packet.CodeQuota, Type: typ, Reason: "the broker keeps sending but does not read"}
	case r.connected && typ >= packets.PUBACK && typ <= packets.PUBCOMP && len(f) > maxControl:
		// The mochi broker echoes a message's user properties in its ack. Keep only the packet
		// identifier and the reason code.
		return append(packet.Frame{f[0], 3}, f.Body()[:3]...), nil
	case typ != packets.PUBLISH && len(f) > maxControl:
		return nil, &packet.ProtocolError{Code: packet.CodeTooLarge, Type: typ, Reason: fmt.Sprintf("%d bytes", len(f))}
	case typ == packets.DISCONNECT:
		return nil, disconnectError(f)
	case typ == packets.CONNACK && !r.connected:
		err := checkConnack(f, l.request.CleanStart)
		r.connected = err == nil
		return f, err
	case !r.connected || !expected(typ):
		return nil, &packet.ProtocolError{Code: packet.CodeProtocolError, Type: typ, Reason: "unexpected packet"}
	case typ == packets.PUBLISH:
		return r.scan(f)
	}
	return f, nil
}

func expected(typ byte) bool {
	return typ >= packets.PUBLISH && typ <= packets.PUBCOMP || typ == packets.SUBACK || typ == packets.UNSUBACK || typ == packets.PINGRESP
}

func (r *reader) scan(f packet.Frame) (packet.Frame, error) {
	checked, ids, err := packet.ScanPublish(f, make([]uint32, 0, 1))
	if err != nil {
		return nil, err
	}
	dropped := len(ids) > 1 || len(checked) < len(f)
	// Wait for Paho's router before changing r.identifiers. Also wait before a large message, to bound
	// the bytes in the router's queue.
	if dropped || r.identifiers != nil || len(f) > readBuffer {
		r.routing.Wait()
		r.identifiers = nil
		if dropped {
			r.identifiers = append(r.identifiers, ids...)
		}
	}
	if f.QoS() == 0 {
		r.qos0++
		if r.qos0%yieldEvery == 0 && runtime.GOMAXPROCS(0) == 1 {
			r.yield()
		}
		r.routing.Add(1)
	}
	return checked, nil
}

// yield pauses reading so that queued messages can reach the host. On one core, Paho's goroutines would
// otherwise keep the processor until the QoS 0 queue overflows.
func (r *reader) yield() {
	r.routing.Wait()
	runtime.Gosched()
	time.Sleep(100 * time.Microsecond) // the Go runtime polls the host's connection promptly only when it is idle
}

// identifiersOf returns all subscription identifiers of the message being dispatched.
func (r *reader) identifiersOf(p *packets.Publish) []uint32 {
	if id := p.Properties.SubscriptionIdentifier; id != nil && r.identifiers == nil {
		return []uint32{uint32(*id)}
	}
	return r.identifiers
}

// fail records why reading stopped.
func (r *reader) fail(err error) error {
	l := r.link
	_, violation := errors.AsType[*packet.ProtocolError](err)
	switch {
	case r.connected && (violation || l.aborted.Load()):
		l.Abort(err)
		_, _ = io.Copy(io.Discard, l.socket.stream) // keep reading until the broker closes in response to our DISCONNECT
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = fmt.Errorf("the broker closed the connection within a packet: %w", err)
	case errors.Is(err, io.EOF):
		err = ErrLost
	}
	select {
	case <-l.closed:
		// If no cause is set yet, Paho closed the socket during the read. It does that when a ping
		// times out.
		err = errPingTimeout
	default:
	}
	l.setCause(err)
	return err
}

// checkConnack returns an error if the CONNACK refuses the connection, or has values that Paho mishandles.
func checkConnack(f packet.Frame, cleanStart bool) error {
	if len(f.Body()) == 2 {
		return &packet.ProtocolError{Code: packet.CodeVersion, Type: packets.CONNACK, Reason: "MQTT 3.1.1 or older"}
	}
	props := new(packets.Properties)
	c := packets.Connack{Properties: props}
	if err := f.Unpack(&c); err != nil {
		return err
	}
	var reason string
	switch {
	case c.ReasonCode != packet.CodeSuccess:
		return &ReasonError{packets.CONNACK, c.ReasonCode, props.ReasonString, props.ServerReference}
	case c.SessionPresent && cleanStart:
		reason = "session resumed after a clean start"
	case valueOr(props.ReceiveMaximum, 1) == 0:
		reason = "receive maximum 0"
	case props.AuthMethod != "": // Paho would panic on an unrequested authentication method
		reason = "unrequested authentication method"
	default:
		return nil
	}
	return &packet.ProtocolError{Code: packet.CodeProtocolError, Type: packets.CONNACK, Reason: reason}
}

// disconnectError converts a DISCONNECT to an error. Paho's client would reject an empty DISCONNECT, which
// is valid, and a DISCONNECT that arrives in place of CONNACK.
func disconnectError(f packet.Frame) error {
	d := packets.Disconnect{Properties: new(packets.Properties)}
	if len(f.Body()) > 0 {
		if err := f.Unpack(&d); err != nil {
			return err
		}
	}
	return &ReasonError{packets.DISCONNECT, d.ReasonCode, d.Properties.ReasonString, d.Properties.ServerReference}
}

// source fills the read buffer from the socket. Before each read, it calls Handler.Progress and may pause.
type source struct {
	link  *Link
	pacer coalesce.Pacer
	last  int    // size of the previous read
	other uint64 // QoS 0 messages read plus the last PUBLISH's end offset; a change suspends the pauses
}

func (s *source) Read(b []byte) (n int, err error) {
	l := s.link
	l.handler.Progress(l)
	// A broker that uses Nagle's algorithm, as Mosquitto does, holds its next small
	// packet until our TCP ack arrives. That takes 40ms unless we write something.
	if s.last < smallRead && l.socket.raw != nil && l.Waiting() == 0 {
		quickAck(l.socket.raw)
	}
	s.pace()
	s.last, err = l.socket.stream.Read(b)
	if s.last > 0 {
		s.pacer.Record(s.last, time.Now())
		// Treat any data as a ping response, because the real PINGRESP may be stuck behind a backlog.
		l.pinger.PingResp()
	}
	return s.last, err
}

// pace pauses between reads, but only on a plain TCP connection that just receives QoS 1 and 2 messages.
// With other traffic, a pause would delay publish acks and replies without the pacer noticing.
// TLS and WebSocket are excluded because they return only one record per read.
func (s *source) pace() {
	l := s.link
	if other := l.in.qos0 + l.out.publishEnd.Load(); other != s.other || l.socket.stream != l.socket.tcp {
		s.other = other
		s.pacer.Suspend(time.Now())
	}
	s.pacer.Wait()
}

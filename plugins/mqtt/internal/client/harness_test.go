// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// received is a message that the handler has received.
type received struct {
	body        string
	identifiers []uint32
}

// recorder is a Handler that sends its events to channels.
type recorder struct {
	ups       chan *Link
	packets   chan received
	downs     chan error
	fatals    chan *core.Fault
	retries   chan *core.Fault
	onUp      func(l *Link)
	onMessage func(l *Link) error
}

func newRecorder() *recorder {
	return &recorder{
		ups: make(chan *Link, 100), packets: make(chan received, 10_000),
		downs: make(chan error, 100), fatals: make(chan *core.Fault, 10), retries: make(chan *core.Fault, 1),
	}
}

func (r *recorder) Up(l *Link) {
	if r.onUp != nil {
		r.onUp(l)
	}
	select {
	case r.ups <- l:
	default: // the channel is full in tests that never read it
	}
}

func (r *recorder) Packet(*Link, packets.Packet) error { return nil }

func (r *recorder) Message(l *Link, p *packets.Publish, identifiers []uint32) error {
	r.packets <- received{string(p.Payload), slices.Clone(identifiers)}
	if r.onMessage != nil {
		return r.onMessage(l)
	}
	return nil
}

func (r *recorder) Progress(*Link) {}
func (r *recorder) Down(_ *Link, err error) {
	select {
	case r.downs <- err:
	default:
	}
}

func (r *recorder) Retrying(f *core.Fault) {
	select {
	case r.retries <- f:
	default:
	}
}

// awaitRetry waits for a failed reconnect whose fault contains text, and for its warning.
func (s *subject) awaitRetry(t *testing.T, text string) {
	t.Helper()
	var f *core.Fault
	for f == nil || !strings.Contains(f.Error(), text) {
		f = waittest.Receive(t, s.retries)
	}
	if !f.Transient {
		t.Errorf("not transient: %v", f)
	}
	waittest.Until(t, "the fix is logged", func() bool { return strings.Contains(s.log.String(), f.Diagnostics[0].Fix) })
}

func (r *recorder) Fatal(f *core.Fault) { r.fatals <- f }

// subject is a client under test.
type subject struct {
	*Client
	*recorder
	log *logtest.Log
}

// newSubject returns a client with short reconnect delays. It is closed when the test ends.
func newSubject(t *testing.T, c Config, tune ...func(*Client)) *subject {
	t.Helper()
	s := &subject{recorder: newRecorder(), log: &logtest.Log{}}
	if c.Connect.ClientID == "" {
		c.Connect.ClientID = "subject"
	}
	if c.Handler == nil {
		c.Handler = s.recorder
	}
	c.Log = slog.New(slog.NewTextHandler(s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	if c.Addresses == nil {
		c.Addresses = []Address{{}} // a placeholder, because these tests connect through c.Dial
	}
	s.Client = New(c)
	s.times.backoffFirst, s.times.backoffLast = 5*time.Millisecond, 20*time.Millisecond
	for _, f := range tune {
		f(s.Client)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), waittest.Timeout)
		defer cancel()
		_ = s.Close(ctx)
	})
	return s
}

// start runs Start in a goroutine, and returns a channel for its result.
func (s *subject) start(t *testing.T) <-chan error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	result := make(chan error, 1)
	go func() {
		defer cancel()
		result <- s.Start(ctx)
	}()
	return result
}

// mustClose closes the client and expects no error.
func (s *subject) mustClose(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	if err := s.Close(ctx); err != nil {
		t.Errorf("close: %v", err)
	}
}

// server is a fake MQTT server whose connections the test scripts by hand.
type server struct {
	t  *testing.T
	ln net.Listener
}

func serve(t *testing.T) *server {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return &server{t, ln}
}

func (s *server) address() Address { return addressOf(s.ln.Addr()) }

func addressOf(a net.Addr) Address {
	tcp := a.(*net.TCPAddr)
	return Address{Host: tcp.IP.String(), Port: uint16(tcp.Port)}
}

// accept waits for the next connection.
func (s *server) accept() *peer {
	s.t.Helper()
	_ = s.ln.(*net.TCPListener).SetDeadline(time.Now().Add(waittest.Timeout))
	nc, err := s.ln.Accept()
	if err != nil {
		s.t.Fatalf("the client did not connect: %v", err)
	}
	return peerOf(s.t, nc)
}

// expectNoConnection fails the test if the client has connected. It opens a probe connection and checks
// that the server accepts the probe first, since connections are accepted in order.
func (s *server) expectNoConnection() {
	s.t.Helper()
	own, err := net.Dial("tcp", s.ln.Addr().String())
	if err != nil {
		s.t.Fatal(err)
	}
	defer own.Close()
	if p := s.accept(); p.nc.RemoteAddr().String() != own.LocalAddr().String() {
		s.t.Fatal("the client connected unexpectedly")
	}
}

// welcome accepts a connection and answers its CONNECT with a successful CONNACK.
func (s *server) welcome() *peer {
	s.t.Helper()
	p := s.accept()
	p.expect(packets.CONNECT)
	p.writeRaw(connack)
	return p
}

// peer is the server's end of a connection.
type peer struct {
	t  *testing.T
	nc net.Conn
	r  *bufio.Reader
}

func peerOf(t *testing.T, nc net.Conn) *peer {
	t.Cleanup(func() { nc.Close() })
	return &peer{t, nc, bufio.NewReader(nc)}
}

// Encoded packets that the fake server sends.
const (
	connack  = "\x20\x03\x00\x00\x00"
	resumed  = "\x20\x03\x01\x00\x00"
	pingresp = "\xd0\x00"
	publish  = "\x30\x06\x00\x01t\x00hi"
)

// refusal encodes a CONNACK with the given reason code, and disconnectPacket a DISCONNECT.
func refusal(code byte) string          { return string([]byte{0x20, 3, 0, code, 0}) }
func disconnectPacket(code byte) string { return string([]byte{0xe0, 1, code}) }

func (p *peer) writeRaw(s string) {
	p.t.Helper()
	if _, err := io.WriteString(p.nc, s); err != nil {
		p.t.Errorf("server: %v", err)
	}
}

// next returns the next packet, or false if the connection has ended.
func (p *peer) next() (packet.Frame, bool) {
	p.t.Helper()
	_ = p.nc.SetReadDeadline(time.Now().Add(waittest.Timeout))
	q, err := packet.ReadFrame(p.r, packet.MaxSize)
	if errors.Is(err, os.ErrDeadlineExceeded) || is[*packet.ProtocolError](err) {
		p.t.Fatalf("server: %v", err)
	}
	return bytes.Clone(q), err == nil
}

// expect returns the next packet, and fails the test unless it has the type typ.
func (p *peer) expect(typ byte) packet.Frame {
	p.t.Helper()
	q, ok := p.next()
	if !ok || q.Type() != typ {
		p.t.Fatalf("server: got %x, want %s", q, packet.Name(typ))
	}
	return q
}

// expectDisconnect expects a DISCONNECT with the given code, and then the end of the connection.
func (p *peer) expectDisconnect(code byte) {
	p.t.Helper()
	q := p.expect(packets.DISCONNECT)
	if got := append(q.Body(), 0)[0]; got != code {
		p.t.Errorf("the client disconnected with %s, want %s", packet.Describe(got), packet.Describe(code))
	}
	if q, ok := p.next(); ok {
		p.t.Errorf("got %s after the DISCONNECT", packet.Name(q.Type()))
	}
}

// expectFault fails the test unless err is a fault with the given code that mentions all words.
func expectFault(t *testing.T, err error, code core.FaultCode, words ...string) {
	t.Helper()
	f, ok := errors.AsType[*core.Fault](err)
	if !ok {
		t.Fatalf("no fault: %v", err)
	}
	if f.Code != code {
		t.Errorf("got fault code %v, want %v: %v", f.Code, code, f)
	}
	text := f.Error() + fmt.Sprint(f.Diagnostics)
	for _, w := range words {
		if !strings.Contains(text, w) {
			t.Errorf("%q is missing in: %s", w, text)
		}
	}
}

var puback = packet.Ack{Type: packets.PUBACK, ID: 1}

// outgoing returns a QoS 0 message for the topic "n".
func outgoing(payload []byte) *packets.Publish {
	return &packets.Publish{Topic: "n", Payload: payload, Properties: &packets.Properties{}}
}

// noSuchFile returns the system's text for a missing file.
func noSuchFile() string { return syscall.ENOENT.Error() }

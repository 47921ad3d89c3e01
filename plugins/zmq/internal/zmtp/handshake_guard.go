// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/base/syserr"
)

// The layout of the greeting (RFC 23, "The Greeting"): a 10-byte signature, a 2-byte
// version, a 20-byte mechanism name, the as-server flag and padding.
const (
	greetingLen     = 64
	signatureLen    = 10
	signatureFirst  = 0xff
	signatureLast   = 0x7f
	majorOffset     = 10
	minorOffset     = 11
	mechanismOffset = 12
	mechanismEnd    = 32
	asServerOffset  = 32
	versionMajor    = 3
)

// handshakeGuard wraps the connection while zmq4 performs the handshake. It validates
// the peer's bytes before zmq4 sees them, never reads past the handshake, and batches
// zmq4's small writes.
type handshakeGuard struct {
	net.Conn
	localType zmq4.SocketType
	stage     Stage
	violation error // why the peer was rejected

	ctx      context.Context //nolint:containedctx // scoped to one call of Open
	accepted bool            // the peer dialed us
	sendAll  bool            // stop holding back output to let the peer speak first
	sent     int             // bytes written to the connection

	out          []byte       // output that zmq4 has written and that is not sent yet
	validated    []byte       // validated input that zmq4 has not read yet
	ready        readyCommand // the peer's READY
	acceptsPongs bool         // the peer's version is 3.1 or later
}

// Write buffers p until the next Read.
func (g *handshakeGuard) Write(p []byte) (int, error) {
	g.out = append(g.out, p...)
	return len(p), nil
}

// Read flushes buffered output and returns validated input.
func (g *handshakeGuard) Read(p []byte) (int, error) {
	if err := g.flush(); err != nil {
		return 0, err
	}
	if len(g.validated) == 0 {
		if err := g.readStage(); err != nil {
			return 0, err
		}
	}
	n := copy(p, g.validated)
	g.validated = g.validated[n:]
	return n, nil
}

// peerFirstTimeout is how long we delay output so that the peer can speak first. No
// known peer waits for us to speak first, but RFC 23 allows it, so the wait must end.
const peerFirstTimeout = 200 * time.Millisecond

// flush sends as much buffered output as the current stage allows.
//
// The accepting side stays one step behind the peer. It first sends only its signature
// and major version (RFC 23, "The Greeting"), and libzmq answers with its whole
// greeting. It then sends the rest of its greeting, and libzmq answers with its READY.
// We thus detect a mismatched mechanism or socket type first, and can report it. libzmq
// would just disconnect without a reason.
func (g *handshakeGuard) flush() error {
	limit := len(g.out)
	switch {
	case !g.accepted || g.sendAll:
	case g.stage == StageGreeting:
		limit = min(limit, mechanismOffset-1-g.sent)
	case g.stage == StageReady:
		limit = min(limit, greetingLen-g.sent)
	}
	if limit == 0 {
		return nil
	}
	n, err := g.Conn.Write(g.out[:limit])
	g.out, g.sent = g.out[n:], g.sent+n
	return err
}

// flushAll sends all buffered output, whatever the stage.
func (g *handshakeGuard) flushAll() error {
	g.sendAll = true
	return g.flush()
}

// peerReader reads from the peer. If the peer is silent for peerFirstTimeout, it sends
// the delayed output, in case the peer is waiting for it.
type peerReader struct{ *handshakeGuard }

// Read implements io.Reader.
func (g peerReader) Read(b []byte) (int, error) {
	if len(g.out) == 0 {
		return g.Conn.Read(b)
	}
	_ = g.SetReadDeadline(time.Now().Add(peerFirstTimeout))
	n, err := g.Conn.Read(b)
	deadline, _ := g.ctx.Deadline() // the zero time clears the deadline
	_ = g.SetReadDeadline(deadline)
	if g.ctx.Err() != nil {
		return n, context.Cause(g.ctx)
	}
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		return 0, g.flushAll()
	}
	return n, err
}

// readStage reads the peer's input for the current stage: the greeting, then READY.
func (g *handshakeGuard) readStage() error {
	switch g.stage {
	case StageGreeting:
		return g.readGreeting()
	case StageReady:
		return g.readReady()
	default:
		return io.ErrUnexpectedEOF
	}
}

// refuse records a violation by the peer and returns it as an error.
func (g *handshakeGuard) refuse(stage Stage, format string, args ...any) error {
	g.stage, g.violation = stage, fmt.Errorf(format, args...)
	return g.violation
}

// readGreeting reads the greeting and validates it after every read. Peers with another
// protocol or an older version send less than a whole greeting and then wait.
func (g *handshakeGuard) readGreeting() error {
	b := make([]byte, greetingLen)
	got := 0
	for got < greetingLen {
		n, err := peerReader{g}.Read(b[got:])
		got += n
		if fault := g.checkGreetingPrefix(b[:got]); fault != nil {
			return fault
		}
		switch {
		case err == nil || got == greetingLen:
		case errors.Is(err, io.EOF), syserr.Is(err, syscall.ECONNRESET):
			// On a mechanism mismatch, libzmq disconnects after sending at most its
			// signature.
			stage := StageMechanism
			if got == 0 {
				stage = StageGreeting // the peer sent nothing, so it is probably a port probe
			}
			return g.refuse(stage, "the peer hung up during the greeting: it does not speak ZMTP, or requires a mechanism other than NULL (PLAIN, CURVE), which is not supported: %w", io.EOF)
		default:
			return err
		}
	}
	if name := mechanismName(b); name != string(zmq4.NullSecurity) {
		return g.refuse(StageMechanism, "the peer requires mechanism %q: only NULL is supported", name)
	}
	if b[asServerOffset] > 1 {
		return g.refuse(StageGreeting, "as-server is %d: the peer does not speak ZMTP", b[asServerOffset])
	}
	g.stage, g.validated = StageReady, b
	g.acceptsPongs = b[majorOffset] > versionMajor || b[minorOffset] > 0
	return nil
}

// checkGreetingPrefix returns an error if b cannot be the start of a ZMTP 3 greeting.
func (g *handshakeGuard) checkGreetingPrefix(b []byte) error {
	switch {
	case len(b) > 0 && b[0] != signatureFirst && looksLikeHTTP(b):
		return g.refuse(StageGreeting, "the peer speaks HTTP, not ZMTP: it began with %q", b)
	case len(b) >= 2 && b[0] == 1 && b[1] <= 1, len(b) >= signatureLen && b[0] == signatureFirst && b[signatureLen-1]&1 == 0:
		// ZMTP 1 starts with an identity frame: a length, then flags with the MORE bit
		// clear (RFC 13).
		return g.refuse(StageGreeting, "the peer speaks ZMTP 1: version 3 is needed, ZeroMQ 4.0 or later")
	case len(b) > 0 && b[0] != signatureFirst, len(b) >= signatureLen && b[signatureLen-1] != signatureLast:
		return g.refuse(StageGreeting, "the peer does not speak ZMTP: it began with %q", b)
	case len(b) > majorOffset && b[majorOffset] < versionMajor:
		return g.refuse(StageGreeting, "the peer speaks ZMTP 2 or older (revision %d): version 3 is needed, ZeroMQ 4.0 or later", b[majorOffset])
	}
	return nil
}

// looksLikeHTTP reports whether b starts like an HTTP request or response.
func looksLikeHTTP(b []byte) bool {
	for _, word := range []string{"GET ", "POST ", "PUT ", "HEAD ", "OPTIONS ", "DELETE ", "CONNECT ", "PATCH ", "PRI ", "HTTP/"} {
		if bytes.HasPrefix(b, []byte(word)) {
			return true
		}
	}
	return false
}

// mechanismName returns the greeting's mechanism without its zero padding.
func mechanismName(greeting []byte) string {
	name, _, _ := bytes.Cut(greeting[mechanismOffset:mechanismEnd], []byte{0})
	return string(name)
}

// maxReadySize limits the size of the peer's READY. It leaves room for the socket type, the
// identity and a few Resource and X- properties.
const maxReadySize = 4 << 10

// readReady reads and validates the peer's READY. zmq4 gets a re-encoded copy with only
// the socket type and identity.
func (g *handshakeGuard) readReady() error {
	body, err := g.readCommandFrame()
	if err != nil {
		return err
	}
	name, rest, ok := cutShortField(body)
	switch {
	case !ok:
		return g.refuse(StageReady, "a command without a name")
	case string(name) == commandError:
		reason, _, _ := cutShortField(rest)
		return g.refuse(StageReady, "the peer rejected the handshake: %q", reason)
	case string(name) != commandReady:
		return g.refuse(StageReady, "the peer sent %q, not READY", name)
	}
	if g.ready, err = parseReady(rest); err != nil {
		return g.refuse(StageReady, "%w", err)
	}
	if !isKnownType(g.ready.socketType) || !g.ready.socketType.IsCompatible(g.localType) {
		_ = g.flushAll() // send our READY, so that the peer can report the mismatch too
		return g.refuse(StageType, "the peer is a %q socket, which is incompatible with our %s; it must be %s", g.ready.socketType, g.localType, compatibleTypes(g.localType))
	}
	g.validated = g.ready.encode()
	return nil
}

func (g *handshakeGuard) readCommandFrame() ([]byte, error) {
	var head [longHeadLen]byte
	if _, err := io.ReadFull(peerReader{g}, head[:shortHeadLen]); err != nil {
		return nil, err
	}
	size := uint64(head[1])
	switch head[0] {
	case flagCommand:
	case flagCommand | flagLong:
		if _, err := io.ReadFull(peerReader{g}, head[shortHeadLen:]); err != nil {
			return nil, err
		}
		size = binary.BigEndian.Uint64(head[1:])
	default:
		return nil, g.refuse(StageReady, "a frame with the flags %#02x where a command was expected", head[0])
	}
	if size > maxReadySize {
		return nil, g.refuse(StageReady, "a command of %d bytes: the limit is %d", size, maxReadySize)
	}
	body := make([]byte, size)
	_, err := io.ReadFull(peerReader{g}, body)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return body, err
}

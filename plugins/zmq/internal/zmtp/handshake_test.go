// SPDX-License-Identifier: Apache-2.0

package zmtp_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Two ends that both use this package complete a handshake. One has an identity and the other has none.
func TestHandshake(t *testing.T) {
	for own, other := range socketTypes {
		t.Run(string(own), func(t *testing.T) {
			a, b := openPair(t, zmtp.Options{Type: own, Identity: []byte("me\x00")}, zmtp.Options{Type: other})
			if a.PeerType() != other || b.PeerType() != own {
				t.Errorf("types %s and %s", a.PeerType(), b.PeerType())
			}
			if got := string(b.PeerIdentity()); got != "me\x00" || len(a.PeerIdentity()) != 0 {
				t.Errorf("identities %q and %q", got, a.PeerIdentity())
			}
			if _, err := a.NetConn().Write(zmtp.AppendFrame(zmtp.AppendFrame(nil, []byte("a"), true), []byte("b"), false)); err != nil {
				t.Fatal(err)
			}
			var f zmtp.Frames
			if err := next(b.Reader(), &f); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([][]byte{[]byte("a"), []byte("b")}, f.List); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A bad greeting, a bad READY or an incompatible socket type fails the handshake with the stage and reason.
func TestHandshakeRefuses(t *testing.T) {
	pull := zmtp.Options{Type: zmq4.Pull}
	long := strings.Repeat("x", 5000)
	for name, tt := range map[string]struct {
		send  []byte
		stage zmtp.Stage
		want  string
	}{
		"HTTP":                     {[]byte("GET / HTTP/1.1\r\n\r\n"), zmtp.StageGreeting, "HTTP"},
		"TLS":                      {[]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"), zmtp.StageGreeting, "not speak ZMTP"},
		"zeros":                    {make([]byte, 64), zmtp.StageGreeting, "not speak ZMTP"},
		"signature without end":    {append([]byte{0xff}, make([]byte, 8)...), zmtp.StageMechanism, "hung up"},
		"signature with bad end":   {append([]byte{0xff}, "12345678\x81"...), zmtp.StageGreeting, "not speak ZMTP"},
		"ZMTP 1":                   {[]byte{1, 0}, zmtp.StageGreeting, "ZMTP 1"},
		"ZMTP 1, long identity":    {append([]byte{0xff, 0, 0, 0, 0, 0, 0, 1, 1, 0}, "id"...), zmtp.StageGreeting, "ZMTP 1"},
		"ZMTP 2":                   {greeting(1, 0, "")[:12], zmtp.StageGreeting, "ZMTP 2"},
		"as-server":                {func() []byte { b := greeting(3, 0, "NULL"); b[32] = 2; return b }(), zmtp.StageGreeting, "as-server"},
		"PLAIN":                    {greeting(3, 0, "PLAIN"), zmtp.StageMechanism, `"PLAIN"`},
		"CURVE":                    {greeting(3, 1, "CURVE"), zmtp.StageMechanism, `"CURVE"`},
		"no mechanism":             {greeting(3, 1, ""), zmtp.StageMechanism, `""`},
		"a message for READY":      {append(greeting(3, 0, "NULL"), 0, 1, 'x'), zmtp.StageReady, "flags"},
		"READY with more":          {append(greeting(3, 0, "NULL"), 5, 1, 'x'), zmtp.StageReady, "flags"},
		"another command":          {append(greeting(3, 0, "NULL"), command("HELLO")...), zmtp.StageReady, `"HELLO"`},
		"ERROR":                    {append(greeting(3, 0, "NULL"), command("ERROR\x04nope")...), zmtp.StageReady, `rejected the handshake: "nope"`},
		"empty command":            {append(greeting(3, 0, "NULL"), 4, 0), zmtp.StageReady, "without a name"},
		"name cut off":             {append(greeting(3, 0, "NULL"), 4, 3, 5, 'R', 'E'), zmtp.StageReady, "without a name"},
		"READY of 5000 bytes":      {hello("Socket-Type", "PUSH", "X-A", long), zmtp.StageReady, "the limit is 4096"},
		"READY of 2^63-1 bytes":    {append(greeting(3, 0, "NULL"), 6, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff), zmtp.StageReady, "the limit is 4096"},
		"no metadata":              {hello(), zmtp.StageReady, "without Socket-Type"},
		"two types":                {hello("Socket-Type", "PUSH", "socket-type", "PUSH"), zmtp.StageReady, "two Socket-Type"},
		"two identities":           {hello("Socket-Type", "PUSH", "Identity", "a", "IDENTITY", "b"), zmtp.StageReady, "two Identity"},
		"identity of 256 bytes":    {hello("Socket-Type", "PUSH", "Identity", long[:256]), zmtp.StageReady, "256 bytes"},
		"unknown type":             {hello("Socket-Type", "TELEX"), zmtp.StageType, `"TELEX"`},
		"empty type":               {hello("Socket-Type", ""), zmtp.StageType, `""`},
		"type that does not match": {hello("Socket-Type", "PUB"), zmtp.StageType, `"PUB" socket, which is incompatible with our PULL; it must be PUSH`},
		"nothing":                  {nil, zmtp.StageGreeting, "hung up"},
		"signature alone":          {greeting(3, 1, "")[:10], zmtp.StageMechanism, "hung up"},
		"greeting alone":           {greeting(3, 0, "NULL"), zmtp.StageReady, "hung up"},
		"half a READY":             {hello("Socket-Type", "PUSH")[:80], zmtp.StageReady, "hung up"},
	} {
		t.Run(name, func(t *testing.T) {
			ends := tt.want == "hung up"
			_, _, err := openAgainst(t, tt.send, ends, pull)
			var fault *zmtp.HandshakeError
			if !errors.As(err, &fault) {
				t.Fatalf("error %v", err)
			}
			if fault.Stage != tt.stage || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %q of the stage %q", err, tt.want, tt.stage)
			}
			if ends != errors.Is(err, io.EOF) {
				t.Errorf("%v: errors.Is(io.EOF) has the wrong result", err)
			}
		})
	}
}

// zmq4 panics on wrong metadata lengths and on unknown socket types, so Open must reject them first.
func TestHandshakeMetadataThatPanicsTheLibrary(t *testing.T) {
	for name, body := range map[string]string{
		"name longer than the rest":    "READY\x7fSocket-Type",
		"no room for the value's size": "READY\x0bSocket-Type\x00\x00",
		"name alone":                   "READY\x0bSocket-Type",
		"value longer than the rest":   "READY\x0bSocket-Type\x00\x00\x00\x7fPUSH",
		"value of 4 GiB":               "READY\x0bSocket-Type\xff\xff\xff\xffPUSH",
		"a byte after the properties":  "READY" + metadata("Socket-Type", "PUSH") + "\x01",
		"empty name":                   "READY" + metadata("Socket-Type", "PUSH", "", "x"),
		"unknown type":                 "READY" + metadata("Socket-Type", "TELEX"),
		"a type in lower case":         "READY" + metadata("SOCKET-TYPE", "push"),
		"metadata without a type":      "READY" + metadata("Identity", "x"),
		"a type with a trailing NUL":   "READY" + metadata("Socket-Type", "PUSH\x00"),
	} {
		t.Run(name, func(t *testing.T) {
			send := append(greeting(3, 0, "NULL"), command(body)...)
			_, _, err := openAgainst(t, send, false, zmtp.Options{Type: zmq4.Pull})
			var fault *zmtp.HandshakeError
			if !errors.As(err, &fault) {
				t.Fatalf("error %v", err)
			}
			t.Log(err)
		})
	}
}

// Open accepts property names in any case, unknown properties, and later protocol versions.
func TestHandshakeTolerates(t *testing.T) {
	for name, tt := range map[string]struct {
		send     []byte
		identity string
	}{
		"lower case":       {hello("socket-type", "PUSH", "identity", "a"), "a"},
		"upper case":       {hello("IDENTITY", "b", "SOCKET-TYPE", "PUSH"), "b"},
		"other properties": {hello("X-A", "1", "Resource", "", "Socket-Type", "PUSH", "x-a", "2"), ""},
		"longest identity": {hello("Socket-Type", "PUSH", "Identity", strings.Repeat("i", 255)), strings.Repeat("i", 255)},
		"version 3.1":      {append(greeting(3, 1, "NULL"), hello("Socket-Type", "PUSH")[64:]...), ""},
		"version 4":        {append(greeting(4, 0, "NULL"), hello("Socket-Type", "PUSH")[64:]...), ""},
		"long READY":       {hello("Socket-Type", "PUSH", "X-A", strings.Repeat("x", 3000)), ""},
	} {
		t.Run(name, func(t *testing.T) {
			c, _, err := openAgainst(t, tt.send, true, zmtp.Options{Type: zmq4.Pull})
			if err != nil {
				t.Fatal(err)
			}
			if got := string(c.PeerIdentity()); got != tt.identity || c.PeerType() != zmq4.Push {
				t.Errorf("peer type %s, identity %q", c.PeerType(), got)
			}
		})
	}
}

// If the peer stalls during the handshake, Open fails at the deadline and closes the connection.
func TestHandshakeSilentPeer(t *testing.T) {
	for name, send := range map[string][]byte{"silent": nil, "half a greeting": greeting(3, 0, "NULL")[:30], "no READY": greeting(3, 0, "NULL")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ours, peer := zmqtest.Pipe(t)
				_, _ = peer.Write(send)
				go io.Copy(io.Discard, peer)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				start := time.Now()
				_, err := zmtp.Open(ctx, ours, zmtp.Options{Type: zmq4.Pull, MaxMessage: mib})
				var fault *zmtp.HandshakeError
				if !errors.As(err, &fault) || !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
					t.Errorf("got %v after %v, want a timeout after 1s", err, time.Since(start))
				}
				if _, err := ours.Write([]byte{0}); !errors.Is(err, io.ErrClosedPipe) {
					t.Errorf("the connection is still open: %v", err)
				}
			})
		})
	}
}

// Canceling the context ends a handshake, even if the context has no deadline.
func TestHandshakeCancelled(t *testing.T) {
	ours, peer := pair(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := zmtp.Open(ctx, ours, zmtp.Options{Type: zmq4.Pull, MaxMessage: mib})
		done <- err
	}()
	if _, err := io.ReadFull(peer, make([]byte, 64)); err != nil { // read Open's greeting; Open then waits for the peer's
		t.Fatal(err)
	}
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	if n, err := io.Copy(io.Discard, peer); n != 0 || err != nil {
		t.Errorf("the peer read %d more bytes, %v", n, err)
	}
}

func TestHandshakeClearsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, peer := zmqtest.Pipe(t)
		_, _ = peer.Write(hello("Socket-Type", "PUSH"))
		go io.Copy(io.Discard, peer)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c, err := zmtp.Open(ctx, ours, zmtp.Options{Type: zmq4.Pull, MaxMessage: mib})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		_, _ = peer.Write([]byte{0, 1, 'x'})
		var f zmtp.Frames
		if err := next(c.Reader(), &f); err != nil {
			t.Error(err)
		}
	})
}

// Open refuses options that would make zmq4 panic or truncate a value.
func TestHandshakeOptions(t *testing.T) {
	for name, o := range map[string]zmtp.Options{
		"no type":       {MaxMessage: 1},
		"unknown type":  {Type: "TELEX", MaxMessage: 1},
		"long identity": {Type: zmq4.Dealer, Identity: make([]byte, 256), MaxMessage: 1},
		"no limit":      {Type: zmq4.Pull},
	} {
		t.Run(name, func(t *testing.T) {
			ours, _ := pair(t)
			_, err := zmtp.Open(t.Context(), ours, o)
			var fault *zmtp.HandshakeError
			if !errors.As(err, &fault) || fault.Stage != zmtp.StageOptions {
				t.Errorf("error %v", err)
			}
			if _, err := ours.Write([]byte{0}); !errors.Is(err, net.ErrClosed) {
				t.Errorf("the connection is still open: %v", err)
			}
		})
	}
}

// This peer sends its greeting and its READY only after it has read ours. The accepting side normally
// lets the peer go first, so it must stop waiting after a moment.
func TestHandshakeWithPeersThatWait(t *testing.T) {
	ours, peer := pair(t)
	ready := make(chan error, 1)
	go func() {
		handshake := hello("Socket-Type", "PUSH")
		received := make([]byte, 64)
		_, err := io.ReadFull(peer, received)
		if err == nil {
			_, err = peer.Write(handshake[:64])
		}
		if err == nil {
			_, err = io.ReadFull(peer, received[:27]) // read the READY command that announces a PULL socket
		}
		if err == nil {
			_, err = peer.Write(handshake[64:])
		}
		ready <- err
	}()
	c, err := open(ours, zmtp.Options{Type: zmq4.Pull, Accepted: true})
	if err := <-ready; err != nil {
		t.Error(err)
	}
	if err != nil || c.PeerType() != zmq4.Push {
		t.Errorf("%v, %v", c, err)
	}
}

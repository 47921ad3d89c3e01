// SPDX-License-Identifier: Apache-2.0

package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// startConnected starts a client, and returns it with its first link and the server's end of that link.
func startConnected(t *testing.T, srv *server, c Config, tune ...func(*Client)) (*subject, *Link, *peer) {
	t.Helper()
	c.Addresses = []Address{srv.address()}
	s := newSubject(t, c, tune...)
	started := s.start(t)
	p := srv.welcome()
	if err := waittest.Receive(t, started); err != nil {
		t.Fatal(err)
	}
	return s, waittest.Receive(t, s.ups), p
}

// If the connection is cut inside a packet, earlier packets are still delivered and the client reconnects.
func TestConnectionCutInsideAPacket(t *testing.T) {
	srv := serve(t)
	s, _, p := startConnected(t, srv, Config{})
	big := "\x30\xc3\x13\x00\x01t" + strings.Repeat("x", 2496)
	for _, cut := range []int{0, 1, 2, 3, 6, 100, 2498} {
		p.writeRaw(publish + big[:cut])
		p.nc.Close()
		if q := waittest.Receive(t, s.packets); q.body != "hi" {
			t.Errorf("cut at %d: %+v", cut, q)
		}
		err := waittest.Receive(t, s.downs)
		if within := strings.Contains(err.Error(), "within a packet"); within != (cut > 0) {
			t.Errorf("cut at %d: %v", cut, err)
		}
		if errors.Is(err, io.ErrUnexpectedEOF) != (cut > 0) {
			t.Errorf("cut at %d: %v", cut, err)
		}
		p = srv.welcome()
		waittest.Receive(t, s.ups)
	}
	if n := strings.Count(s.log.String(), "connection lost"); n != 7 {
		t.Errorf("%d lines, want one for each lost connection:\n%s", n, s.log)
	}
}

// On a protocol error, the client sends DISCONNECT with the matching reason code and reconnects.
func TestProtocolErrors(t *testing.T) {
	for name, c := range map[string]struct {
		sends string
		code  byte
	}{
		"type 0":                     {"\x00\x00", packet.CodeMalformed},
		"a length of five bytes":     {"\x30\xff\xff\xff\xff\x01", packet.CodeMalformed},
		"a second CONNACK":           {connack, packet.CodeProtocolError},
		"CONNECT":                    {"\x10\x00", packet.CodeProtocolError},
		"SUBSCRIBE":                  {"\x82\x00", packet.CodeProtocolError},
		"UNSUBSCRIBE":                {"\xa2\x00", packet.CodeProtocolError},
		"PINGREQ":                    {"\xc0\x00", packet.CodeProtocolError},
		"AUTH":                       {"\xf0\x00", packet.CodeProtocolError},
		"wildcard in a topic":        {"\x30\x04\x00\x01#\x00", packet.CodeMalformed},
		"QoS 3":                      {"\x36\x00", packet.CodeMalformed},
		"packet identifier 0":        {"\x32\x06\x00\x01t\x00\x00\x00", packet.CodeMalformed},
		"truncated properties":       {"\x30\x06\x00\x01t\x09\x01\x01", packet.CodeMalformed},
		"topic alias":                {"\x30\x07\x00\x01t\x03\x23\x00\x01", packet.CodeMalformed},
		"DISCONNECT of broken shape": {"\xe0\x03\x8b\x7f\x00", packet.CodeMalformed},
		"more than allowed":          {"\x30\xff\xff\xff\x7f", packet.CodeTooLarge},
		"one byte too many":          {"\x30\xfc\x07" + strings.Repeat("x", 10), packet.CodeTooLarge}, // a packet of 3 + 1020 bytes; the limit is 1022
	} {
		t.Run(name, func(t *testing.T) {
			srv := serve(t)
			s, _, p := startConnected(t, srv, Config{Connect: paho.Connect{Properties: &paho.ConnectProperties{MaximumPacketSize: new(uint32(1022))}}})
			p.writeRaw(publish + c.sends + publish)
			p.expectDisconnect(c.code)
			p.nc.Close()
			bad, ok := errors.AsType[*packet.ProtocolError](waittest.Receive(t, s.downs))
			if !ok || bad.Code != c.code {
				t.Errorf("the link ended with %v", bad)
			}
			if n := len(s.packets); n != 1 {
				t.Errorf("%d packets were passed on, want only the one before the error", n)
			}
			srv.welcome()
			waittest.Receive(t, s.ups)
		})
	}
}

func TestAnnouncedPacketSizeAllocatesNoMemory(t *testing.T) {
	srv := serve(t)
	s, _, p := startConnected(t, srv, Config{Connect: paho.Connect{Properties: &paho.ConnectProperties{MaximumPacketSize: new(uint32(1 << 20))}}})
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for range 5 {
		p.writeRaw("\x30\xff\xff\xff\x7f\x00\x01t\x00" + strings.Repeat("x", 64<<10))
		p.expectDisconnect(packet.CodeTooLarge)
		p.nc.Close()
		waittest.Receive(t, s.downs)
		p = srv.welcome()
		waittest.Receive(t, s.ups)
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 64<<20 { // the five packets each announced 256 MiB
		t.Errorf("%d MiB were allocated", n>>20)
	}
	p.writeRaw(publish)
	waittest.Receive(t, s.packets)
}

// When the handler returns an error, its buffered acks are still sent, and no later packet reaches it.
func TestHandlerErrorEndsTheLink(t *testing.T) {
	srv := serve(t)
	s := newSubject(t, Config{Addresses: []Address{srv.address()}})
	cause := &packet.ProtocolError{Code: packet.CodeReceiveMaximum}
	s.onMessage = func(l *Link) error {
		l.Ack(puback)
		return cause
	}
	s.start(t)
	p := srv.welcome()
	l := waittest.Receive(t, s.ups)
	p.writeRaw(incoming(1, "", "x") + publish + strings.Repeat("\x30", 100_000)) // only the first packet may be processed
	p.expect(packets.PUBACK)
	p.expectDisconnect(packet.CodeReceiveMaximum)
	p.nc.Close()
	if err := waittest.Receive(t, s.downs); !errors.Is(err, cause) {
		t.Errorf("the link ended with %v", err)
	}
	waittest.Receive(t, l.closed)
	if n := len(s.packets); n != 1 {
		t.Errorf("%d packets were passed on", n)
	}
}

func TestReconnectsIfServerIgnoresDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, peers := piped(t, paho.Connect{}, func(c *Client) { c.times.linger = 30 * time.Millisecond })
		s.start(t)
		p := <-peers
		p.admit(connack)
		waittest.Receive(t, s.ups).Abort(errors.New("enough"))
		p.expect(packets.DISCONNECT)
		waittest.Receive(t, s.downs)
		waittest.Receive(t, peers).admit(connack)
		waittest.Receive(t, s.ups)
	})
}

// incoming encodes a PUBLISH with raw properties.
func incoming(qos byte, properties, payload string) string {
	sized := func(s string) string { return string(binary.AppendUvarint(nil, uint64(len(s)))) + s }
	return string([]byte{0x30 | qos<<1}) + sized("\x00\x01t"+strings.Repeat("\x00\x01", int(min(qos, 1)))+sized(properties)+payload)
}

// Paho by itself would reorder QoS 0 messages, and keep only one subscription identifier per message.
func TestMessagesKeepOrderAndAllSubscriptionIdentifiers(t *testing.T) {
	s, _, p := startConnected(t, serve(t), Config{})
	const n = 1000
	var all strings.Builder
	for i := range n {
		all.WriteString(incoming(byte(i%7/5), "\x0b\x01\x0b\x02\x0b\x03"[:i%4*2], fmt.Sprint(i)))
	}
	p.writeRaw(all.String())
	for i := range n {
		if m := waittest.Receive(t, s.packets); m.body != fmt.Sprint(i) || !slices.Equal(m.identifiers, []uint32{1, 2, 3}[:i%4]) {
			t.Fatalf("message %d: got %+v", i, m)
		}
	}
}

func TestExcessUserPropertiesAreNotDecoded(t *testing.T) {
	raw := incoming(0, strings.Repeat("\x26\x00\x00\x00\x00", 2*packet.MaxUserProperties)+"\x0b\x07", "hi")
	f, ids, err := packet.ScanPublish(packet.Frame(raw), nil)
	if err != nil {
		t.Fatal(err)
	}
	p := outgoing(nil)
	if err := f.Unpack(p); err != nil || len(p.Properties.User) != packet.MaxUserProperties+1 || string(p.Payload) != "hi" || !slices.Equal(ids, []uint32{7}) {
		t.Errorf("got %d properties, payload %q, identifiers %v, error %v", len(p.Properties.User), p.Payload, ids, err)
	}
}

func TestStalledWriteReportsWhichPublishesWereSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, peers := piped(t, paho.Connect{})
		s.start(t)
		p := <-peers
		p.admit(connack)
		l := <-s.ups
		first, _ := l.Publish(outgoing([]byte("first")))
		second, _ := l.Publish(outgoing([]byte("second")))
		l.Flush()
		io.CopyN(io.Discard, p.nc, 12) // read the first packet and one byte of the second
		if err := <-s.downs; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the link ended with %v", err)
		}
		if second != first+12 || l.Written() != first+1 {
			t.Errorf("got marks %d and %d with %d bytes written", first, second, l.Written())
		}
		if _, ok := l.Publish(outgoing(nil)); ok {
			t.Error("a closed link accepted a publish")
		}
	})
}

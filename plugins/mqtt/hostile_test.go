// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"encoding/binary"
	"io"
	"net"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// hostile is a server that misbehaves on its second connection and is correct on
// all others.
type hostile struct {
	t         *testing.T
	ln        net.Listener
	misbehave func(*serverConn)

	mu    sync.Mutex
	all   []net.Conn
	ended sync.WaitGroup
}

// serverConn is the server's end of one connection.
type serverConn struct {
	net.Conn
}

func newHostile(t *testing.T, misbehave func(*serverConn)) *hostile {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h := &hostile{t: t, ln: ln, misbehave: misbehave}
	h.ended.Go(h.accept)
	t.Cleanup(func() {
		ln.Close()
		h.mu.Lock()
		for _, nc := range h.all {
			nc.Close()
		}
		h.mu.Unlock()
		h.ended.Wait()
	})
	return h
}

func (h *hostile) accept() {
	for n := 1; ; n++ {
		nc, err := h.ln.Accept()
		if err != nil {
			return
		}
		h.mu.Lock()
		h.all = append(h.all, nc)
		h.mu.Unlock()
		h.ended.Go(func() {
			defer nc.Close()
			g := &serverConn{Conn: nc}
			if g.next() == nil {
				return
			}
			if n == 2 {
				h.misbehave(g)
				return
			}
			g.write("\x20\x03\x00\x00\x00")
			g.serveCorrectly(n == 1)
		})
	}
}

// next returns the next packet, or nil when the connection ends.
func (g *serverConn) next() *packets.ControlPacket {
	p, _ := packets.ReadPacket(g.Conn)
	return p
}

// ackPacket encodes an ack whose packet identifier is followed by rest.
func ackPacket(typ byte, id uint16, rest string) string {
	return framed(typ<<4|packets.NewControlPacket(typ).Flags, string(binary.BigEndian.AppendUint16(nil, id))+rest)
}

func (g *serverConn) write(s string) error {
	_, err := io.WriteString(g.Conn, s)
	return err
}

// drainBriefly discards input until the client disconnects, or has had 200 ms to process what was sent.
func (g *serverConn) drainBriefly() {
	_ = g.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	g.drain()
}

// drain discards input until the client disconnects.
func (g *serverConn) drain() { _, _ = io.Copy(io.Discard, g.Conn) }

// publishOf encodes a PUBLISH packet for the topic "t".
func publishOf(qos, flags byte, id uint16, payload, properties string) string {
	body := []byte("\x00\x01t")
	if qos > 0 {
		body = binary.BigEndian.AppendUint16(body, id)
	}
	body = append(body, varint(len(properties))...)
	body = append(body, properties...)
	body = append(body, payload...)
	return framed(packets.PUBLISH<<4|qos<<1|flags, string(body))
}

func framed(head byte, body string) string {
	return string(append(append([]byte{head}, varint(len(body))...), body...))
}

func varint(n int) []byte {
	var b []byte
	for {
		x := byte(n & 0x7F)
		n >>= 7
		if n == 0 {
			return append(b, x)
		}
		b = append(b, x|0x80)
	}
}

// serveCorrectly acts as a correct server. After a SUBACK, it publishes the payload "good". If the
// parameter first is true, it closes the connection instead.
func (g *serverConn) serveCorrectly(first bool) {
	for {
		p := g.next()
		if p == nil {
			return
		}
		switch p.Type {
		case packets.SUBSCRIBE:
			_ = g.write(ackPacket(packets.SUBACK, p.PacketID(), "\x00\x01"))
			if first {
				return
			}
			_ = g.write(publishOf(1, 0, 7, "good", ""))
		case packets.UNSUBSCRIBE:
			_ = g.write(ackPacket(packets.UNSUBACK, p.PacketID(), "\x00\x00"))
		case packets.PUBLISH:
			q := p.Content.(*packets.Publish)
			switch q.QoS {
			case 1:
				_ = g.write(ackPacket(packets.PUBACK, q.PacketID, ""))
			case 2:
				_ = g.write(ackPacket(packets.PUBREC, q.PacketID, ""))
			}
		case packets.PUBREL:
			_ = g.write(ackPacket(packets.PUBCOMP, p.PacketID(), ""))
		case packets.PINGREQ:
			_ = g.write("\xd0\x00")
		}
	}
}

const accepted = "\x20\x03\x00\x00\x00"

// misbehaviors returns the ways in which the server misbehaves. Malformed packets and handshakes are
// tested in package client.
func misbehaviors() map[string]func(*serverConn) {
	return map[string]func(*serverConn){
		"closes after CONNACK": func(g *serverConn) { _ = g.write(accepted) },
		"too few codes": func(g *serverConn) {
			_ = g.write(accepted)
			p := g.next()
			_ = g.write(ackPacket(packets.SUBACK, p.PacketID(), "\x00"))
			g.drain()
		},
		"too many codes": func(g *serverConn) {
			_ = g.write(accepted)
			p := g.next()
			_ = g.write(ackPacket(packets.SUBACK, p.PacketID(), "\x00\x01\x01"))
			g.drain()
		},
		"strange codes": func(g *serverConn) {
			_ = g.write(accepted)
			p := g.next()
			_ = g.write(ackPacket(packets.SUBACK, p.PacketID(), "\x00\x55"))
			g.drainBriefly()
		},
		"acks for unknown packets": func(g *serverConn) {
			_ = g.write(accepted)
			for id := uint16(1); id < 500; id++ {
				for _, typ := range []byte{packets.PUBACK, packets.PUBREC, packets.PUBCOMP} {
					_ = g.write(ackPacket(typ, id*100, ""))
				}
			}
			g.drainBriefly()
		},
		"flood of PUBREL": func(g *serverConn) {
			g.flood(func(i int) string { return ackPacket(packets.PUBREL, uint16(i)|1, "") })
		},
		"flood of DUP": func(g *serverConn) { g.flood(func(int) string { return publishOf(2, 8, 3, "dup", "") }) },
		"flood of PUBREC": func(g *serverConn) {
			g.flood(func(i int) string { return ackPacket(packets.PUBREC, uint16(i)|1, "") })
		},
		"flood of QoS 0": func(g *serverConn) { g.flood(func(int) string { return publishOf(0, 0, 0, "flood", "") }) },
		"flood of QoS 1": func(g *serverConn) { g.flood(func(i int) string { return publishOf(1, 0, uint16(i)|1, "flood", "") }) },
		"flood of large messages": func(g *serverConn) {
			g.flood(func(i int) string { return publishOf(1, 0, uint16(i)|1, strings.Repeat("x", 100<<10), "") })
		},
		"unknown subscription identifiers": func(g *serverConn) {
			_ = g.write(accepted + publishOf(1, 0, 1, "nobody's", "\x0b\x01\x0b\xff\xff\xff\x7f"+strings.Repeat("\x0b\x05", 100)))
			g.drainBriefly()
		},
		"many properties": func(g *serverConn) {
			_ = g.write(accepted + publishOf(1, 0, 1, "many", strings.Repeat("\x26\x00\x01n\x00\x01v", 100_000)))
			g.drainBriefly()
		},
		"unexpected session present": func(g *serverConn) { _ = g.write("\x20\x03\x01\x00\x00"); g.serveCorrectly(true) },
		"small limits": func(g *serverConn) {
			_ = g.write("\x20\x0d\x00\x00\x0a\x27\x00\x00\x00\x01\x21\x00\x01\x24\x00")
			g.serveCorrectly(true)
		},
		"receive maximum 0": func(g *serverConn) { _ = g.write("\x20\x06\x00\x00\x03\x21\x00\x00"); g.drain() },
	}
}

// flood spends half a second sending the packets that the next callback generates. It reads nothing meanwhile.
func (g *serverConn) flood(next func(i int) string) {
	_ = g.write(accepted)
	var b strings.Builder
	limit := time.Now().Add(time.Second / 2)
	for i := 0; time.Now().Before(limit); {
		b.Reset()
		for b.Len() < 64<<10 {
			i++
			b.WriteString(next(i))
		}
		_ = g.SetWriteDeadline(limit)
		if g.write(b.String()) != nil {
			return
		}
	}
}

// After any misbehavior, the endpoint recovers on the next connection, every publish gets a receipt,
// and memory stays bounded.
func TestHostileServers(t *testing.T) {
	t.Parallel()
	for name, misbehave := range misbehaviors() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHostile(t, misbehave)
			r := registration(t, "t", settings.SubscribeOptions{})
			set := settingsFor("mqtt://"+h.ln.Addr().String(), "svc")
			smallPackets(&set)
			d := opened(t, set, usage(r))
			s := d.subscribe(r)
			var receipts []pluginapi.Receipt
			var publishing sync.WaitGroup
			publishing.Go(func() { receipts = d.publish(servicetest.Message("out", "1"), servicetest.Message("out", "2")) })
			for good := false; !good; {
				b, err := s.Receive(d.ctx, pluginapi.Room{Messages: 100, Bytes: 1 << 20})
				if err != nil {
					t.Fatalf("%v\n%s", err, d.log)
				}
				for _, x := range b.Deliveries {
					good = good || string(x.Message.Payload) == "good"
				}
				if b.Memory != nil {
					b.Memory.Release()
				}
				if n := heapInUse(); n > maxHeap {
					t.Fatalf("%d MiB in use", n>>20)
				}
			}
			publishing.Wait()
			for _, x := range receipts {
				if x.Status != pluginapi.ReceiptConfirmed && name != "small limits" {
					t.Errorf("receipt %v %v", x.Status, x.Fault)
				}
			}
		})
	}
}

// maxHeap is the heap limit for all the parallel flood tests together.
const maxHeap = 512 << 20

func heapInUse() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// SPDX-License-Identifier: Apache-2.0

// Package proxy is a [tcpproxy.Proxy] that understands MQTT packets.
package proxy

import (
	"bufio"
	"errors"
	"io"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
)

// MQTT packet types [MQTT 5.0, 2.1.2].
const (
	Connect    = 1
	Connack    = 2
	Publish    = 3
	Puback     = 4
	Pubrec     = 5
	Pubrel     = 6
	Pubcomp    = 7
	Subscribe  = 8
	Suback     = 9
	Pingreq    = 12
	Pingresp   = 13
	Disconnect = 14
)

// Direction is the direction in which a packet travels.
type Direction = tcpproxy.Direction

// CutPoint says how much of a packet is forwarded before the connection is cut.
type CutPoint = tcpproxy.CutPoint

// Directions and cut points.
const (
	ToServer = tcpproxy.ToServer
	ToClient = tcpproxy.ToClient
	After    = tcpproxy.After
	Before   = tcpproxy.Before
	Inside   = tcpproxy.Inside
)

// Proxy is an MQTT proxy that stops with the test.
type Proxy struct{ *tcpproxy.Proxy }

// Start starts a proxy for the broker at target, a host and port.
func Start(tb testing.TB, target string) *Proxy {
	tb.Helper()
	return &Proxy{tcpproxy.Start(tb, target, readPacket)}
}

// URL returns the proxy's URL, without a user.
func (p *Proxy) URL() string { return "mqtt://" + p.Address() }

// readPacket reads one packet. Its fixed header is a type byte, then the remaining
// length as a varint of up to four bytes [MQTT 5.0, 2.1].
func readPacket(from *bufio.Reader, _ string) (packet []byte, kind int, err error) {
	first, err := from.ReadByte()
	if err != nil {
		return nil, 0, err
	}
	packet = []byte{first}
	length := 0
	for shift := 0; ; shift += 7 {
		b, err := from.ReadByte()
		if err != nil {
			return nil, 0, err
		}
		packet = append(packet, b)
		length |= int(b&0x7f) << shift
		if b&0x80 == 0 {
			break
		}
		if shift == 21 {
			return nil, 0, errors.New("a length of more than four bytes")
		}
	}
	head := len(packet)
	packet = append(packet, make([]byte, length)...)
	_, err = io.ReadFull(from, packet[head:])
	return packet, int(first >> 4), err
}

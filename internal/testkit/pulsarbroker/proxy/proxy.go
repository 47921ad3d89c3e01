// SPDX-License-Identifier: Apache-2.0

// Package proxy is a [tcpproxy.Proxy] that understands Pulsar frames. It rewrites
// lookup responses to point to itself, so that all of a client's connections go through
// it.
package proxy

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
)

// Types of commands [PulsarApi.proto, BaseCommand.Type].
const (
	Subscribe     = 4
	Send          = 6
	SendReceipt   = 7
	Message       = 9
	Ack           = 10
	Error         = 14
	CloseConsumer = 16
	LookupResult  = 24
	Seek          = 28
	ActiveChange  = 31 // ACTIVE_CONSUMER_CHANGE
)

// CutPoint says how much of a command is forwarded before the connection is cut.
type CutPoint = tcpproxy.CutPoint

// Directions and cut points.
const (
	ToServer = tcpproxy.ToServer
	ToClient = tcpproxy.ToClient
	After    = tcpproxy.After
	Before   = tcpproxy.Before
	Inside   = tcpproxy.Inside
)

// Proxy is a Pulsar proxy that stops with the test.
type Proxy struct{ *tcpproxy.Proxy }

// Start starts a proxy for the broker at target, a host and port without TLS.
func Start(tb testing.TB, target string) *Proxy {
	tb.Helper()
	return &Proxy{tcpproxy.Start(tb, target, readFrame)}
}

// StartChanging is like Start, but lets change edit each frame in place. change is
// called concurrently.
func StartChanging(tb testing.TB, target string, change func(kind int, frame []byte)) *Proxy {
	tb.Helper()
	return &Proxy{tcpproxy.Start(tb, target, func(from *bufio.Reader, proxyAddr string) ([]byte, int, error) {
		frame, kind, err := readFrame(from, proxyAddr)
		if err == nil {
			change(kind, frame)
		}
		return frame, kind, err
	})}
}

// URL returns the proxy's URL.
func (p *Proxy) URL() string { return "pulsar://" + p.Address() }

// Protobuf field numbers.
const (
	baseType         = 1 // BaseCommand.type
	baseLookupResult = 24
	brokerServiceURL = 1 // CommandLookupTopicResponse.brokerServiceUrl
)

// maxFrameSize exceeds any frame of a broker with default limits.
const maxFrameSize = 64 << 20

// readFrame reads one frame: the total size, the command size, the command, and an
// optional message with its own checksum [Pulsar binary protocol, framing].
func readFrame(from *bufio.Reader, proxyAddr string) (frame []byte, kind int, err error) {
	var head [8]byte
	if _, err := io.ReadFull(from, head[:]); err != nil {
		return nil, 0, err
	}
	total, size := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint32(head[4:])
	if total > maxFrameSize || total < 4 || size > total-4 {
		return nil, 0, errors.New("a frame of an impossible size")
	}
	frame = append(head[:], make([]byte, total-4)...)
	if _, err := io.ReadFull(from, frame[8:]); err != nil {
		return nil, 0, err
	}
	command := frame[8 : 8+size]
	kind = typeOf(command)
	if kind == LookupResult {
		frame = redirectLookup(command, proxyAddr)
	}
	return frame, kind, nil
}

// typeOf returns the type of a command, or 0 if it has none.
func typeOf(command []byte) int {
	for len(command) > 0 {
		field, wire, n := protowire.ConsumeTag(command)
		if n < 0 {
			return 0
		}
		command = command[n:]
		if field == baseType && wire == protowire.VarintType {
			kind, _ := protowire.ConsumeVarint(command)
			return int(kind) //nolint:gosec // an enum value fits in an int
		}
		n = protowire.ConsumeFieldValue(field, wire, command)
		if n < 0 {
			return 0
		}
		command = command[n:]
	}
	return 0
}

// redirectLookup returns a frame with the lookup response changed to point to
// proxyAddr. Appending a second response with only the URL is enough, because a
// protobuf parser merges the two and keeps the last value of each field.
func redirectLookup(command []byte, proxyAddr string) []byte {
	inner := protowire.AppendTag(nil, brokerServiceURL, protowire.BytesType)
	inner = protowire.AppendString(inner, "pulsar://"+proxyAddr)
	command = protowire.AppendTag(command[:len(command):len(command)], baseLookupResult, protowire.BytesType)
	command = protowire.AppendBytes(command, inner)
	frame := make([]byte, 8, 8+len(command))
	binary.BigEndian.PutUint32(frame, uint32(4+len(command)))   //nolint:gosec // bounded by maxFrameSize
	binary.BigEndian.PutUint32(frame[4:], uint32(len(command))) //nolint:gosec // bounded by maxFrameSize
	return append(frame, command...)
}

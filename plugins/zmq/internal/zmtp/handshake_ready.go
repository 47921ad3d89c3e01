// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/go-zeromq/zmq4"
)

// The READY properties that this package uses, spelled as zmq4 spells them.
const (
	propertyType     = "Socket-Type"
	propertyIdentity = "Identity"
)

// readyCommand holds the properties of a READY command.
type readyCommand struct {
	socketType zmq4.SocketType
	identity   []byte
}

// parseReady parses the properties of a READY command (RFC 23). Each has a name of 1 to
// 255 bytes and a value with a 4-byte length. Names are case-insensitive, and unknown
// properties are skipped.
func parseReady(b []byte) (readyCommand, error) {
	var r readyCommand
	hasType, hasIdentity := false, false
	for len(b) > 0 {
		name, rest, ok := cutShortField(b)
		if !ok || len(name) == 0 {
			return readyCommand{}, errors.New("metadata with a truncated or empty name")
		}
		value, rest, ok := cutLongField(rest)
		if !ok {
			return readyCommand{}, fmt.Errorf("metadata: the value of %q is truncated", name)
		}
		b = rest
		switch {
		case strings.EqualFold(string(name), propertyType):
			if hasType {
				return readyCommand{}, fmt.Errorf("metadata with two %s", propertyType)
			}
			hasType, r.socketType = true, zmq4.SocketType(value)
		case strings.EqualFold(string(name), propertyIdentity):
			if hasIdentity {
				return readyCommand{}, fmt.Errorf("metadata with two %s", propertyIdentity)
			}
			if len(value) > MaxIdentity {
				return readyCommand{}, fmt.Errorf("an identity of %d bytes: the limit is %d", len(value), MaxIdentity)
			}
			hasIdentity, r.identity = true, value
		}
	}
	if !hasType {
		return readyCommand{}, fmt.Errorf("metadata without %s", propertyType)
	}
	return r, nil
}

// encode returns r as a command frame.
func (r readyCommand) encode() []byte {
	body := append([]byte{byte(len(commandReady))}, commandReady...)
	body = appendProperty(body, propertyType, []byte(r.socketType))
	body = appendProperty(body, propertyIdentity, r.identity)
	return append(appendHead(nil, flagCommand, len(body)), body...)
}

func appendProperty(dst []byte, name string, value []byte) []byte {
	dst = append(dst, byte(len(name)))
	dst = append(dst, name...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(value)))
	return append(dst, value...)
}

// cutShortField splits a field with a 1-byte length from the start of b.
func cutShortField(b []byte) (part, rest []byte, ok bool) {
	if len(b) == 0 || int(b[0]) > len(b)-1 {
		return nil, nil, false
	}
	n := 1 + int(b[0])
	return b[1:n:n], b[n:], true
}

// cutLongField splits a field with a 4-byte length from the start of b.
func cutLongField(b []byte) (part, rest []byte, ok bool) {
	const size = 4
	if len(b) < size {
		return nil, nil, false
	}
	n := binary.BigEndian.Uint32(b)
	b = b[size:]
	if uint64(n) > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}

// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"encoding/binary"
	"time"
)

// Command names. ZMTP 3.1 (RFC 37) added PING and PONG, and SUBSCRIBE and CANCEL as a
// replacement for subscription messages. libzmq also sends PING and PONG to 3.0 peers.
const (
	commandReady     = "READY"
	commandError     = "ERROR"
	CommandPing      = "PING"
	CommandPong      = "PONG"
	CommandSubscribe = "SUBSCRIBE"
	CommandCancel    = "CANCEL"
	CommandError     = commandError
)

// A PING carries a time to live in tenths of a second, and a context of at most
// MaxContext bytes that the PONG echoes (RFC 37).
const (
	MaxContext = 16
	ttlLen     = 2
	ttlUnit    = 100 * time.Millisecond
)

// AppendPing appends a PING frame. The peer may close the connection if nothing else
// arrives within ttl; 0 means no timeout. ttl is rounded down to tenths of a second and
// limited to 6553.5 s.
func AppendPing(dst []byte, ttl time.Duration, context []byte) []byte {
	tenths := min(max(ttl/ttlUnit, 0), 1<<16-1)
	dst = appendCommandHead(dst, CommandPing, ttlLen+len(context))
	dst = binary.BigEndian.AppendUint16(dst, uint16(tenths))
	return append(dst, context...)
}

// AppendPong appends the PONG frame that answers a PING with this context.
func AppendPong(dst, context []byte) []byte {
	return append(appendCommandHead(dst, CommandPong, len(context)), context...)
}

// ParsePing parses the body of a PING. It reports false if the time to live is missing
// or the context is longer than MaxContext.
func ParsePing(body []byte) (ttl time.Duration, context []byte, ok bool) {
	if len(body) < ttlLen || len(body) > ttlLen+MaxContext {
		return 0, nil, false
	}
	return time.Duration(binary.BigEndian.Uint16(body)) * ttlUnit, body[ttlLen:], true
}

func appendCommandHead(dst []byte, name string, size int) []byte {
	dst = appendHead(dst, flagCommand, 1+len(name)+size)
	return append(append(dst, byte(len(name))), name...)
}

// A subscription message is one of these bytes followed by the prefix (RFC 23, "The
// Publish-Subscribe Pattern").
const (
	unsubscribeByte = 0
	subscribeByte   = 1
)

// AppendSubscribe appends a message that subscribes to prefix, or unsubscribes if the last argument is
// false. Both ZMTP 3.0 and 3.1 peers understand it.
func AppendSubscribe(dst []byte, prefix string, on bool) []byte {
	dst = AppendHead(dst, 1+len(prefix), false)
	if on {
		dst = append(dst, subscribeByte)
	} else {
		dst = append(dst, unsubscribeByte)
	}
	return append(dst, prefix...)
}

// ParseSubscription parses a subscribe or unsubscribe request, sent as a message or as
// a command. ok is false if f is neither. prefix points into the reader's buffer.
func ParseSubscription(f *Frames) (prefix []byte, on, ok bool) {
	switch f.Command {
	case CommandSubscribe:
		return f.Body, true, true
	case CommandCancel:
		return f.Body, false, true
	case "":
		if len(f.List) == 1 && len(f.List[0]) > 0 && f.List[0][0] <= subscribeByte {
			return f.List[0][1:], f.List[0][0] == subscribeByte, true
		}
	}
	return nil, false, false
}

// commandName converts b to a string, without allocating for known commands.
func commandName(b []byte) string {
	switch string(b) {
	case CommandPing:
		return CommandPing
	case CommandPong:
		return CommandPong
	case CommandSubscribe:
		return CommandSubscribe
	case CommandCancel:
		return CommandCancel
	case CommandError:
		return CommandError
	default:
		return string(b)
	}
}

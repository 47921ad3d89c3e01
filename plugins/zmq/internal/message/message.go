// SPDX-License-Identifier: Apache-2.0

// Package message converts between messages and ZeroMQ frames.
//
// A [Framing] checks and encodes outgoing messages, and a [Decoder] decodes incoming
// ones. The default framing is RustStream's: name, headers, payload. The package also
// converts a request's routing envelope to and from a reply address.
package message

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// MaxHeaders limits the headers in one message. A header takes as little as 2 bytes
// encoded but at least 40 decoded, so without a limit one large frame could exhaust
// memory.
const MaxHeaders = 1 << 16

// MaxName limits the bytes in a sent or received name. It is small because the name
// does not count towards the message size limit.
const MaxName = 64 << 10

const separator = ": "

// Check returns a fault if m cannot be encoded and decoded unchanged. Header names and
// values must be UTF-8, without line breaks or surrounding whitespace, and names must
// not contain a colon. The fault names the header and the destination.
func Check(m *core.Message) *core.Fault {
	if !utf8.ValidString(m.Name) {
		return invalidMessage(m, "the name is not UTF-8", "use a UTF-8 destination name")
	}
	if len(m.Headers) > MaxHeaders {
		f := invalidMessage(m, fmt.Sprintf("%d headers, the limit is %d", len(m.Headers), MaxHeaders), "send fewer headers")
		f.Code = core.FaultTooLarge
		return f
	}
	for i := range m.Headers {
		if reason := checkHeader(&m.Headers[i]); reason != "" {
			return invalidMessage(m, fmt.Sprintf("header %q: %s", m.Headers[i].Name, reason), "remove the header, or encode its value as text on one line")
		}
	}
	return nil
}

// checkHeader returns why h cannot be written as a line, or "" if it can.
func checkHeader(h *core.Header) string {
	switch {
	case !utf8.ValidString(h.Name):
		return "the name is not UTF-8"
	case strings.ContainsAny(h.Name, ":\r\n"):
		return "the name has a colon or a line break"
	case strings.TrimSpace(h.Name) != h.Name:
		return "the name has leading or trailing whitespace"
	case !utf8.Valid(h.Value):
		return "the value is not UTF-8"
	case bytes.ContainsAny(h.Value, "\r\n"):
		return "the value has a line break"
	case len(bytes.TrimSpace(h.Value)) != len(h.Value):
		return "the value has leading or trailing whitespace"
	default:
		return ""
	}
}

func invalidMessage(m *core.Message, reason, fix string) *core.Fault {
	f := fault.Permanent(core.FaultInvalid, "%s: %s", fault.PublishTo(m.Name), reason)
	f.Diagnostics = []core.Diagnostic{{Fix: fix}}
	return f
}

// headersSize returns the size of the header frame's body.
func headersSize(h core.Headers) int {
	n := len(h) * (len(separator) + 1)
	for i := range h {
		n += len(h[i].Name) + len(h[i].Value)
	}
	return max(n-1, 0)
}

// Size returns the number of bytes that Append appends. m must pass Check.
func Size(m *core.Message, name string) int {
	headers := headersSize(m.Headers)
	return zmtp.HeadSize(len(name)) + len(name) + zmtp.HeadSize(headers) + headers +
		zmtp.HeadSize(len(m.Payload)) + len(m.Payload)
}

// Append appends the three frames of m. name is m.Name, or ReplyName for a reply. The
// header frame is empty if m has no headers.
func Append(dst []byte, m *core.Message, name string) []byte {
	return append(AppendHead(dst, m, name), m.Payload...)
}

// AppendHead is Append without the bytes of m.Payload.
func AppendHead(dst []byte, m *core.Message, name string) []byte {
	dst = append(zmtp.AppendHead(dst, len(name), true), name...)
	dst = zmtp.AppendHead(dst, headersSize(m.Headers), true)
	for i := range m.Headers {
		if i > 0 {
			dst = append(dst, '\n')
		}
		dst = append(dst, m.Headers[i].Name...)
		dst = append(dst, separator...)
		dst = append(dst, m.Headers[i].Value...)
	}
	return zmtp.AppendHead(dst, len(m.Payload), false)
}

// SPDX-License-Identifier: Apache-2.0

package message

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"unsafe"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Framing says how a message maps to ZeroMQ frames.
type Framing uint8

// The framings, named after the values of the setting.
const (
	Headers   Framing = iota // three frames: name, headers, payload
	Raw                      // one frame: the payload
	Topic                    // two frames: name, payload
	Multipart                // any number of frames; the payload is a JSON array of them
)

// FramingFix is the advice for a message that does not fit the framing.
const FramingFix = "set framing to match the peer, as in framing: raw (payload), topic (topic, payload), headers (name, headers, payload) or multipart (any frames)"

// ReplyName is the name of every reply, as in RustStream.
const ReplyName = "reply"

// Plain reports whether the framing has no header frame.
func (f Framing) Plain() bool { return f != Headers }

// Fits reports whether a message may have n frames.
func (f Framing) Fits(n int) bool {
	return f == Headers && n == 3 || f == Raw && n == 1 || f == Topic && n == 2 || f == Multipart
}

// Prepare checks m and converts it to the form that Size, Append and FirstFrame expect.
// In a plain framing, the result's Payload is the last frame, and its header values are
// the earlier frames. Send queues can thus handle all framings alike.
func (f Framing) Prepare(m *core.Message, name string) (*core.Message, *core.Fault) {
	if !f.Plain() {
		return m, Check(m)
	}
	out := &core.Message{Name: m.Name, Payload: m.Payload}
	switch f {
	case Topic:
		out.Headers = core.Headers{{Value: []byte(name)}}
	case Multipart:
		frames, ok := parseFrames(m.Payload)
		if !ok {
			return nil, invalidMessage(m, fmt.Sprintf("framing multipart needs a JSON array of 1 to %d base64 strings as the payload", zmtp.MaxFrames),
				"publish a [][]byte, or set framing to raw to send the payload as one frame")
		}
		last := len(frames) - 1
		for _, frame := range frames[:last] {
			out.Headers = append(out.Headers, core.Header{Value: frame})
		}
		out.Payload = frames[last]
	}
	return out, nil
}

func parseFrames(payload []byte) (frames [][]byte, ok bool) {
	if bytes.Count(payload, []byte{','}) >= zmtp.MaxFrames { // count the frames before parsing, to bound memory use
		return nil, false
	}
	err := json.Unmarshal(payload, &frames)
	return frames, err == nil && len(frames) > 0
}

// Size returns the number of bytes that Append appends.
func (f Framing) Size(m *core.Message, name string) int {
	if !f.Plain() {
		return Size(m, name)
	}
	n := zmtp.HeadSize(len(m.Payload)) + len(m.Payload)
	for _, h := range m.Headers {
		n += zmtp.HeadSize(len(h.Value)) + len(h.Value)
	}
	return n
}

// Append appends the frames of a prepared message.
func (f Framing) Append(dst []byte, m *core.Message, name string) []byte {
	return append(f.AppendHead(dst, m, name), m.Payload...)
}

// AppendHead is Append without the bytes of m.Payload.
func (f Framing) AppendHead(dst []byte, m *core.Message, name string) []byte {
	if !f.Plain() {
		return AppendHead(dst, m, name)
	}
	for _, h := range m.Headers {
		dst = zmtp.AppendFrame(dst, h.Value, true)
	}
	return zmtp.AppendHead(dst, len(m.Payload), false)
}

// FirstFrame returns the first frame of a prepared message, which subscribers' prefixes are matched against.
// That frame can be a large payload, so the result shares m's memory and must not be kept.
func (f Framing) FirstFrame(m *core.Message) string {
	if !f.Plain() {
		return m.Name
	}
	first := m.Payload
	if len(m.Headers) > 0 {
		first = m.Headers[0].Value
	}
	return unsafe.String(unsafe.SliceData(first), len(first))
}

// decodePlain decodes a message in a framing without a header frame. If the frames do
// not fit the framing, it decodes them as Multipart and returns a fault. The message's
// dead letter then has every frame.
func (d *Decoder) decodePlain(frames [][]byte, m *core.Message) *core.Fault {
	m.Name = d.Name
	var reason string
	switch {
	case !d.Framing.Fits(len(frames)):
		reason = fmt.Sprintf("unexpected frame count %d", len(frames))
	case d.Framing == Raw:
		m.Payload = frames[0]
		return nil
	case d.Framing == Topic:
		reason, _ = checkName(frames[0])
		if reason == "" {
			m.Name, m.Payload = d.names.Intern(frames[0]), frames[1]
			return nil
		}
	}
	m.Payload = formatFrames(frames)
	if reason != "" {
		return undecodable(m, reason+"; "+FramingFix)
	}
	return nil
}

// formatFrames is json.Marshal, except that a nil frame is "" and not null.
func formatFrames(frames [][]byte) []byte {
	size := len("[]")
	for _, f := range frames {
		size += base64.StdEncoding.EncodedLen(len(f)) + len(`"",`)
	}
	b := append(make([]byte, 0, size), '[')
	for i, f := range frames {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(base64.StdEncoding.AppendEncode(append(b, '"'), f), '"')
	}
	return append(b, ']')
}

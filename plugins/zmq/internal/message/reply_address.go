// SPDX-License-Identifier: Apache-2.0

package message

import (
	"encoding/hex"
	"strings"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// ReplyScheme starts a reply address. The peer's identity follows in hex, as in
// RustStream, then a dot and the hex of each envelope frame. With the envelope in the
// address, pending requests need no state and can be retried elsewhere.
const ReplyScheme = "zmq-reply:"

// maxEnvelope bounds the frames of an envelope, and so the length of an address.
const maxEnvelope = 16

// SplitEnvelope separates a request's routing frames, which its reply must repeat,
// from its body. RFC 28 ends them with an empty frame. That is ambiguous unless the
// peer is a REQ socket, because a header frame can be empty too and a DEALER may omit
// the delimiter. So a delimiter counts only if the frames after it fit the framing.
func (f Framing) SplitEnvelope(frames [][]byte, fromREQ bool) (envelope, body [][]byte) {
	n := 0 // leading frames that are known to be routing frames
	for i, frame := range frames[:min(len(frames)-1, maxEnvelope)] {
		if len(frame) == 0 && (fromREQ || f.Fits(len(frames)-i-1) || n > 0 && n == i) {
			n = i + 1
		}
		if len(frame) == 0 || len(frame) > zmtp.MaxIdentity {
			break
		}
		if n == i && generatedID(frame) && f != Multipart && (f != Topic || len(frames)-i > 2) {
			n++
		}
	}
	return frames[:n], frames[n:]
}

// generatedID reports whether frame has the form of the routing id that a libzmq
// proxy gives an anonymous client.
func generatedID(frame []byte) bool { return len(frame) == 5 && frame[0] == 0 }

// AppendEnvelope appends an envelope to a reply address.
func AppendEnvelope(address []byte, envelope [][]byte) []byte {
	for _, frame := range envelope {
		address = hex.AppendEncode(append(address, '.'), frame)
	}
	return address
}

// ParseReplyAddress returns the identity in a reply address, and its envelope as
// encoded frames.
func ParseReplyAddress(address string) (identity, envelope []byte, ok bool) {
	address, ok = strings.CutPrefix(address, ReplyScheme)
	if !ok || strings.Count(address, ".") > maxEnvelope {
		return nil, nil, false
	}
	for digits := range strings.SplitSeq(address, ".") {
		frame, err := hex.DecodeString(digits)
		switch {
		case err != nil, len(frame) > zmtp.MaxIdentity, identity == nil && len(frame) == 0:
			return nil, nil, false
		case identity == nil:
			identity = frame
		default:
			envelope = zmtp.AppendFrame(envelope, frame, true)
		}
	}
	return identity, envelope, true
}

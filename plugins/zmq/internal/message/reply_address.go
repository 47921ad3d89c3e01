// SPDX-License-Identifier: Apache-2.0

package message

import (
	"encoding/hex"
	"strings"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// ReplyScheme is the prefix of a reply address. The peer's identity follows in hex, as
// in RustStream. Each envelope frame adds a dot and its bytes in hex. Because the
// address holds the envelope, the plugin keeps no state for a pending request, and the
// request can be retried through another endpoint.
const ReplyScheme = "zmq-reply:"

// maxEnvelope bounds the frames of an envelope, and so the length of an address.
const maxEnvelope = 16

// SplitEnvelope separates a request's envelope from its body. The envelope is the
// routing frames that the reply must repeat.
//
// RFC 28 ends the envelope with an empty delimiter frame, which a REQ peer always
// sends. From other peers, an empty frame is ambiguous: a DEALER may omit the
// delimiter, and a header frame can be empty too. An empty frame then counts as the
// delimiter only if the frames after it fit the framing, or all frames before it are
// known to be routing ids.
func (f Framing) SplitEnvelope(frames [][]byte, fromREQ bool) (envelope, body [][]byte) {
	n := 0 // leading frames that are known to be routing frames
	for i, frame := range frames[:min(len(frames)-1, maxEnvelope)] {
		if len(frame) == 0 && (fromREQ || f.Fits(len(frames)-i-1) || n > 0 && n == i) {
			n = i + 1
		}
		if len(frame) == 0 || len(frame) > zmtp.MaxIdentity {
			break
		}
		if n == i && isGeneratedID(frame) && f != Multipart && (f != Topic || len(frames)-i > 2) {
			n++
		}
	}
	return frames[:n], frames[n:]
}

// isGeneratedID reports whether frame has the form of the routing id that a libzmq
// proxy gives an anonymous client.
func isGeneratedID(frame []byte) bool { return len(frame) == 5 && frame[0] == 0 }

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

// SPDX-License-Identifier: Apache-2.0

package sendqueue

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// encodedSize returns the size of a message on the wire.
func encodedSize(framing message.Framing, m *core.Message, name string, prefix [][]byte) int {
	n := framing.Size(m, name)
	for _, f := range prefix {
		n += zmtp.HeadSize(len(f)) + len(f)
	}
	return n
}

// appendMessage appends the prefix frames and then m. It omits the payload's bytes
// unless withPayload is set.
func appendMessage(dst []byte, framing message.Framing, m *core.Message, name string, prefix [][]byte, withPayload bool) []byte {
	for _, f := range prefix {
		dst = zmtp.AppendFrame(dst, f, true)
	}
	if withPayload {
		return framing.Append(dst, m, name)
	}
	return framing.AppendHead(dst, m, name)
}

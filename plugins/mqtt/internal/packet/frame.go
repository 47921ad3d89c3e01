// SPDX-License-Identifier: Apache-2.0

package packet

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/eclipse/paho.golang/packets"
)

// A Frame is one encoded packet. MQTT's variable byte integers are the same as
// the unsigned varints of encoding/binary.
type Frame []byte

// ReadFrame reads one packet of at most limit bytes. Paho by itself allocates
// whatever length the peer announces. The frame is valid until the next read from r.
func ReadFrame(r *bufio.Reader, limit int) (Frame, error) {
	size, err := peekSize(r, limit)
	if err != nil {
		return nil, err
	}
	if size > r.Size() {
		f := make(Frame, size)
		_, err := io.ReadFull(r, f)
		return f, err
	}
	f, err := peek(r, size)
	_, _ = r.Discard(len(f)) // cannot fail, because the bytes are already buffered
	return f, err
}

// peekSize validates the fixed header and returns the size of the whole packet.
func peekSize(r *bufio.Reader, limit int) (int, error) {
	const maxHeader = 5
	for n := 2; ; n++ {
		header, err := peek(r, n)
		if err != nil {
			return 0, err
		}
		typ, flags := header[0]>>4, header[0]&0x0F
		length, digits := binary.Uvarint(header[1:])
		switch size := n + int(length); {
		case !validFlags(typ, flags):
			return 0, &ProtocolError{CodeMalformed, typ, fmt.Sprintf("flags 0x%X", flags)}
		case size > limit:
			return 0, &ProtocolError{CodeTooLarge, typ, fmt.Sprintf("%d bytes, the limit is %d", size, limit)}
		case digits > 0:
			return size, nil
		case n == maxHeader:
			return 0, &ProtocolError{CodeMalformed, typ, "the length has more than four bytes"}
		}
	}
}

func peek(r *bufio.Reader, n int) ([]byte, error) {
	b, err := r.Peek(n)
	if len(b) > 0 && errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// validFlags checks the fixed header's flags (section 2.1.3). This also detects peers that speak another protocol.
func validFlags(typ, flags byte) bool {
	switch typ {
	case packets.PUBLISH:
		return flags>>1&3 != 3
	case packets.PUBREL, packets.SUBSCRIBE, packets.UNSUBSCRIBE:
		return flags == 2
	}
	return typ != 0 && flags == 0
}

// Type returns the packet type.
func (f Frame) Type() byte { return f[0] >> 4 }

// QoS returns the QoS of a PUBLISH.
func (f Frame) QoS() byte { return f[0] >> 1 & 3 }

// Body returns the bytes after the fixed header.
func (f Frame) Body() []byte {
	_, n := binary.Uvarint(f[1:])
	return f[1+n:]
}

// Unpack decodes the body into p, using Paho.
func (f Frame) Unpack(p packets.Packet) error {
	if err := p.Unpack(bytes.NewBuffer(f.Body())); err != nil {
		return &ProtocolError{CodeMalformed, f.Type(), err.Error()}
	}
	return nil
}

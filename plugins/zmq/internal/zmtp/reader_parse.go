// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// inlineFrames is the number of frames that Frames holds without allocating.
const inlineFrames = 8

// Frames holds one message or command. Its slices point into the Reader's buffer. Reuse
// a Frames across calls, and do not copy it, because List points into it.
type Frames struct {
	Command string   // the command's name, such as PING; empty for a message
	Body    []byte   // the command's body
	List    [][]byte // the message's frames
	Bytes   int      // total size of the message's frames

	inline [inlineFrames][]byte
}

// maxCommandSize limits the size of a command, and so the prefix in a SUBSCRIBE. It also
// limits the total size of commands between the frames of one message, which stay in
// memory with it.
const maxCommandSize = 64 << 10

// partialMessage is the parser's progress through the first buffered message.
type partialMessage struct {
	offset       int // offset of the next frame in the buffered bytes
	frames       int // frames parsed so far
	bytes        int // total size of the parsed frames' bodies
	commandBytes int // total size of the commands between those frames
}

// frameHead is the parsed flags and length of a frame.
type frameHead struct {
	flags   byte
	headLen int
	size    int
}

// Next parses the next complete message or command into f. It reports false if it needs
// more input. It never blocks, and allocates only for unknown commands and messages
// with many frames. Any error is a *ProtocolError, after which the caller must close
// the connection.
//
// RFC 23 allows no commands between the frames of a message, but libzmq sends
// heartbeats there. Next returns such a command before the message.
func (r *Reader) Next(f *Frames) (bool, error) {
	for {
		data := r.buf.Bytes()
		fr, ok, err := r.parseHead(data[r.partial.offset:])
		if err != nil || !ok {
			return false, err
		}
		end := r.partial.offset + fr.headLen + fr.size
		r.buf.Need(end)
		if len(data) < end {
			return false, nil
		}
		if fr.flags&flagCommand != 0 {
			err := r.takeCommand(f, data, fr)
			return err == nil, err
		}
		r.partial.offset = end
		r.partial.frames++
		r.partial.bytes += fr.size
		if fr.flags&flagMore == 0 {
			r.takeMessage(f, data)
			return true, nil
		}
	}
}

// parseHead parses a frame's flags and length. It enforces the limits before the body
// arrives.
func (r *Reader) parseHead(b []byte) (frameHead, bool, error) {
	if len(b) < shortHeadLen {
		return frameHead{}, false, nil
	}
	fr := frameHead{flags: b[0], headLen: shortHeadLen, size: int(b[1])}
	if fr.flags&^flagsKnown != 0 {
		return frameHead{}, false, &ProtocolError{Reason: fmt.Sprintf("a frame with reserved flags (%#02x)", fr.flags)}
	}
	if fr.flags&(flagCommand|flagMore) == flagCommand|flagMore {
		return frameHead{}, false, &ProtocolError{Reason: "a command with the MORE flag"}
	}
	size := uint64(fr.size)
	if fr.flags&flagLong != 0 {
		if len(b) < longHeadLen {
			return frameHead{}, false, nil
		}
		fr.headLen, size = longHeadLen, binary.BigEndian.Uint64(b[1:])
	}
	switch {
	case fr.flags&flagCommand != 0:
		if size > maxCommandSize {
			return frameHead{}, false, &ProtocolError{Reason: fmt.Sprintf("a command of %d bytes", size), Limit: maxCommandSize}
		}
	case size > uint64(r.maxMessage)-uint64(r.partial.bytes):
		return frameHead{}, false, &ProtocolError{Reason: fmt.Sprintf("a message with a frame of %d bytes after %d bytes", size, r.partial.bytes), Limit: r.maxMessage}
	case r.partial.frames == MaxFrames:
		return frameHead{}, false, &ProtocolError{Reason: "a message with too many frames", Limit: MaxFrames}
	}
	fr.size = int(size)
	return fr, true, nil
}

// takeMessage consumes the message that r.partial describes and stores its frames in f.
func (r *Reader) takeMessage(f *Frames, data []byte) {
	f.Command, f.Body = "", nil
	f.List, f.Bytes = slices.Grow(f.inline[:0], r.partial.frames), r.partial.bytes
	for at := 0; at < r.partial.offset; {
		size := uint64(data[at+1])
		head := shortHeadLen
		if data[at]&flagLong != 0 {
			head, size = longHeadLen, binary.BigEndian.Uint64(data[at+1:])
		}
		from, end := at+head, at+head+int(size)
		if data[at]&flagCommand == 0 {
			f.List = append(f.List, data[from:end:end])
		}
		at = end
	}
	r.buf.Take(r.partial.offset)
	r.partial = partialMessage{}
}

// takeCommand stores the command at r.partial.offset in f. A command between the frames
// of a message stays in the buffer, because removing it could mean moving a large
// amount of data.
func (r *Reader) takeCommand(f *Frames, data []byte, fr frameHead) error {
	at, end := r.partial.offset, r.partial.offset+fr.headLen+fr.size
	name, rest, ok := cutShortField(data[at+fr.headLen : end : end])
	if !ok || len(name) == 0 {
		return &ProtocolError{Reason: "a command without a name"}
	}
	if at == 0 {
		r.buf.Take(end)
	} else {
		r.partial.commandBytes += end - at
		if r.partial.commandBytes > maxCommandSize {
			return &ProtocolError{Reason: fmt.Sprintf("%d bytes of commands within a message", r.partial.commandBytes), Limit: maxCommandSize}
		}
		r.partial.offset = end
	}
	f.Command, f.Body = commandName(name), rest
	f.List, f.Bytes = nil, 0
	return nil
}

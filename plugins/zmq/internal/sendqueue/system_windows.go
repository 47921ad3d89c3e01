// SPDX-License-Identifier: Apache-2.0

package sendqueue

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Control codes and a connection state that package windows lacks.
const (
	fionbio       = 0x8004667e
	sioTCPInfo    = 0xd8000027
	stateFinWait2 = 6
)

// maxSend limits one send. Windows accepts a send of any size whole, which would hide whether the peer reads.
const maxSend = 2 * writeBytes

// socketWriter returns the value of q.writeSocket.
//
// An ordinary write that is interrupted reports no bytes, although Windows may send them all. Its messages
// would then reach two peers. So the batch goes out in non-blocking sends, whose counts are exact. When the
// socket is full, an ordinary write of one byte waits for room.
func (q *Queue) socketWriter() func() (int, error) {
	_ = q.raw.Control(func(fd uintptr) { // fails only if the connection is closed, and then so does every write
		on, size := uint32(1), uint32(0)
		_ = windows.WSAIoctl(windows.Handle(fd), fionbio, (*byte)(unsafe.Pointer(&on)), uint32(unsafe.Sizeof(on)), nil, 0, &size, nil, 0)
	})
	var buffers []windows.WSABuf
	var n uint32
	var sendErr error
	send := func(fd uintptr) {
		buffers = appendBuffers(buffers[:0], q.batch.segments)
		sendErr = windows.WSASend(windows.Handle(fd), &buffers[0], uint32(len(buffers)), &n, 0, nil, nil)
		clear(buffers)
	}
	return func() (int, error) {
		err := q.raw.Control(send)
		switch {
		case err != nil:
			return 0, err
		case errors.Is(sendErr, windows.WSAEWOULDBLOCK):
			return q.nc.Write(q.batch.segments[0][:1])
		case sendErr != nil:
			return 0, sendErr
		}
		return int(n), nil
	}
}

// appendBuffers appends the first maxSend bytes of segments.
func appendBuffers(buffers []windows.WSABuf, segments [][]byte) []windows.WSABuf {
	room := maxSend
	for _, s := range segments {
		if n := min(len(s), room); n > 0 {
			buffers = append(buffers, windows.WSABuf{Len: uint32(n), Buf: &s[0]})
			room -= n
		}
	}
	return buffers
}

// kernelHoldsBytes reports whether the peer's machine may have yet to acknowledge written bytes. Windows
// does not count them, so only an acknowledged half-close, or the end of the connection, rules that out.
func (q *Queue) kernelHoldsBytes() (holds bool) {
	if q.raw == nil {
		return false
	}
	_ = q.raw.Control(func(fd uintptr) { // fails only if the connection is closed
		var info struct { // TCP_INFO_v0
			state uint32
			_     [84]byte
		}
		var version, size uint32
		err := windows.WSAIoctl(windows.Handle(fd), sioTCPInfo, (*byte)(unsafe.Pointer(&version)), uint32(unsafe.Sizeof(version)),
			(*byte)(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), &size, nil, 0)
		holds = err != nil || info.state != stateFinWait2
	})
	return holds
}

// unacked returns 0, because Windows does not report the bytes in a send buffer.
func (*Queue) unacked() int { return 0 }

// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/plugins/internal/sockpoll"
)

// resetDiscardsInput is true, because Windows drops a connection's unread bytes at a TCP reset.
const resetDiscardsInput = true

// peerPID returns 0, because there are no ipc peers on Windows.
func peerPID(*net.UnixConn) int { return 0 }

// lastAckAge is not implemented on Windows, where only deadpeer.Timeout applies.
func lastAckAge(net.Conn) (age time.Duration, outstanding bool) { return 0, false }

// unreadBytes returns how many bytes wait in the socket buffer, or 0 if that is unknown.
func unreadBytes(nc net.Conn) int {
	const fionread = 0x4004667f
	var n, size uint32
	_ = withFD(nc, func(fd int) error { // the error is ignored, because the next real read reports it
		return windows.WSAIoctl(windows.Handle(fd), fionread, nil, 0, (*byte)(unsafe.Pointer(&n)), uint32(unsafe.Sizeof(n)), &size, nil, 0)
	})
	return int(n)
}

func peekFD(fd int, buf []byte) (int, error) {
	if !sockpoll.Readable(uintptr(fd)) { // Windows has no MSG_DONTWAIT
		return 0, nil
	}
	var n uint32
	flags := uint32(windows.MSG_PEEK)
	err := windows.WSARecv(windows.Handle(fd), &windows.WSABuf{Len: uint32(len(buf)), Buf: unsafe.SliceData(buf)}, 1, &n, &flags, nil, nil)
	return int(n), err
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package client

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// countsFailedWrites is true, because a failed write reports how many bytes the kernel took.
const countsFailedWrites = true

// limitUnsent stops the kernel from buffering megabytes that it cannot send yet. On a slow link, a ping or
// a write would time out waiting for that data to drain. Data in flight is not limited.
func limitUnsent(socket syscall.RawConn) {
	_ = socket.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, writeChunk)
	})
}

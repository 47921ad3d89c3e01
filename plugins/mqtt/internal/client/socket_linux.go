// SPDX-License-Identifier: Apache-2.0

package client

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// quickAck sends the pending TCP ack now.
func quickAck(socket syscall.RawConn) {
	_ = socket.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) })
}

// setUserTimeout makes the kernel drop the connection if sent data stays unacknowledged for the given time.
// TCP keep-alive is not enough, because it probes only idle connections.
func setUserTimeout(socket syscall.RawConn, limit time.Duration) {
	_ = socket.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit/time.Millisecond))
	})
}

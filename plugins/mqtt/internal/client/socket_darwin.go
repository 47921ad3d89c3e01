// SPDX-License-Identifier: Apache-2.0

package client

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// quickAck does nothing, because macOS cannot send a TCP ack on demand.
func quickAck(syscall.RawConn) {}

// setUserTimeout drops the connection if sent data stays unacknowledged for limit.
func setUserTimeout(socket syscall.RawConn, limit time.Duration) {
	_ = socket.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(limit/time.Second))
	})
}

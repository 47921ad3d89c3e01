// SPDX-License-Identifier: Apache-2.0

package client

import (
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// countsFailedWrites is false, because an interrupted write reports no bytes even if some were sent.
const countsFailedWrites = false

// quickAck does nothing, because Windows cannot send a TCP ack on demand.
func quickAck(syscall.RawConn) {}

// setUserTimeout drops the connection if sent data stays unacknowledged for limit.
func setUserTimeout(socket syscall.RawConn, limit time.Duration) {
	_ = socket.Control(func(fd uintptr) {
		_ = windows.SetsockoptInt(windows.Handle(fd), windows.IPPROTO_TCP, windows.TCP_MAXRT, int(limit/time.Second))
	})
}

// limitUnsent does nothing, because Windows already sizes the send buffer by what the link can carry.
func limitUnsent(syscall.RawConn) {}

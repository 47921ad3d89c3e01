// SPDX-License-Identifier: Apache-2.0

package deadpeer

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

type descriptor = int

const (
	keepAliveIdle     = unix.TCP_KEEPALIVE
	keepAliveInterval = unix.TCP_KEEPINTVL
	keepAliveCount    = unix.TCP_KEEPCNT
	userTimeout       = unix.TCP_RXT_CONNDROPTIME // in seconds
)

// limitRetransmission drops the connection if sent data stays unacknowledged for timeout.
func limitRetransmission(socket syscall.RawConn, timeout time.Duration) {
	setOption(socket, userTimeout, int(timeout/time.Second))
}

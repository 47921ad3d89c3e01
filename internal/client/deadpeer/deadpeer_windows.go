// SPDX-License-Identifier: Apache-2.0

package deadpeer

import (
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

type descriptor = syscall.Handle

const (
	keepAliveIdle     = windows.TCP_KEEPIDLE
	keepAliveInterval = windows.TCP_KEEPINTVL
	keepAliveCount    = windows.TCP_KEEPCNT
	userTimeout       = windows.TCP_MAXRT // in seconds
)

// limitRetransmission drops the connection if sent data stays unacknowledged for timeout.
func limitRetransmission(socket syscall.RawConn, timeout time.Duration) {
	setOption(socket, userTimeout, int(timeout/time.Second))
}

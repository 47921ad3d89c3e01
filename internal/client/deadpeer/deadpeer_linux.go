// SPDX-License-Identifier: Apache-2.0

package deadpeer

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

type descriptor = int

const (
	keepAliveIdle     = unix.TCP_KEEPIDLE
	keepAliveInterval = unix.TCP_KEEPINTVL
	keepAliveCount    = unix.TCP_KEEPCNT
	userTimeout       = unix.TCP_USER_TIMEOUT // in milliseconds

	// checksPerTimeout is how many times per timeout limitRetransmission checks the peer. That is often
	// enough to set the user timeout before the last retransmission within the timeout.
	checksPerTimeout = 6
)

// limitRetransmission drops the connection if sent data stays unacknowledged for timeout.
//
// Linux also applies its user timeout to a live peer that does not read, which would turn
// backpressure into lost data. So a timer sets the option only while the peer fails to answer.
// The kernel still counts from the first loss. The timer ends with the connection.
func limitRetransmission(socket syscall.RawConn, timeout time.Duration) {
	time.AfterFunc(timeout/checksPerTimeout, func() {
		info, open := connectionInfo(socket)
		if !open {
			return
		}
		var millis int
		if isUnanswered(info) {
			millis = int(timeout.Milliseconds())
		}
		setOption(socket, userTimeout, millis)
		limitRetransmission(socket, timeout)
	})
}

func connectionInfo(socket syscall.RawConn) (info *unix.TCPInfo, open bool) {
	_ = socket.Control(func(fd uintptr) { // fails if the socket is closed
		var err error
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		open = err == nil && info.State != unix.BPF_TCP_CLOSE
	})
	return info, open
}

// isUnanswered reports whether the peer has failed to acknowledge data, or the probes of its full
// receive window. The answer to the latest probe may still be on its way.
func isUnanswered(info *unix.TCPInfo) bool {
	return info.Retransmits > 0 || info.Notsent_bytes > 0 && info.Probes > 1
}

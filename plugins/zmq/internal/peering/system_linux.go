// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// maxPath is the maximum length of a socket path: 108 bytes, less the terminating zero.
const maxPath = 107

// peerPID returns the process id of the peer, or 0 if it is unknown.
func peerPID(nc *net.UnixConn) int {
	pid := 0
	err := withFD(nc, func(fd int) error {
		c, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
		if err == nil {
			pid = int(c.Pid)
		}
		return err
	})
	if err != nil {
		return 0
	}
	return pid
}

// lastAckAge returns the time since the last TCP acknowledgement, and whether sent data is unacknowledged.
// The second result is false if the peer's receive window is closed. Such a peer is just not reading, and
// the kernel's own zero-window probes will notice if it dies.
func lastAckAge(nc net.Conn) (age time.Duration, outstanding bool) {
	if _, ok := nc.(*net.TCPConn); !ok {
		return 0, false
	}
	err := withFD(nc, func(fd int) error {
		i, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil {
			age = time.Duration(i.Last_ack_recv) * time.Millisecond
			outstanding = i.Unacked > 0 && i.Snd_wnd > 0
		}
		return err
	})
	return age, outstanding && err == nil
}

// unreadBytes returns how many bytes wait in the socket buffer, or 0 if that is unknown.
func unreadBytes(nc net.Conn) (n int) {
	_ = withFD(nc, func(fd int) (err error) { // the error is ignored, because the next real read reports it
		n, err = unix.IoctlGetInt(fd, unix.SIOCINQ)
		return err
	})
	return n
}

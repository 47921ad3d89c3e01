// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// maxPath is the maximum length of a socket path: 104 bytes, less the terminating zero.
const maxPath = 103

// peerPID returns the process id of the peer, or 0 if it is unknown.
func peerPID(nc *net.UnixConn) int {
	pid := 0
	err := withFD(nc, func(fd int) (err error) {
		pid, err = unix.GetsockoptInt(fd, unix.SOL_LOCAL, unix.LOCAL_PEERPID)
		return err
	})
	if err != nil {
		return 0
	}
	return pid
}

// lastAckAge is not implemented on macOS, where only deadpeer.Timeout applies.
func lastAckAge(net.Conn) (age time.Duration, outstanding bool) { return 0, false }

// unreadBytes returns how many bytes wait in the socket buffer, or 0 if that is unknown.
func unreadBytes(nc net.Conn) (n int) {
	_ = withFD(nc, func(fd int) (err error) { // the error is ignored, because the next real read reports it
		n, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NREAD)
		return err
	})
	return n
}

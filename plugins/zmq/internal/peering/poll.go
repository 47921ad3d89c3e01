// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// pollReadable is the mask of poll events for unread bytes or a closed connection.
const pollReadable = unix.POLLIN | pollHungUp

// poll returns those of the given events that are pending on nc, without blocking.
func poll(nc net.Conn, events int16) (int16, error) {
	var got int16
	err := withFD(nc, func(fd int) error {
		for {
			fds := []unix.PollFd{{Fd: int32(fd), Events: events}}
			if _, err := unix.Poll(fds, 0); !errors.Is(err, unix.EINTR) {
				got = fds[0].Revents
				return err
			}
		}
	})
	return got, err
}

// peek returns up to limit unread bytes without consuming them or waiting.
func peek(nc net.Conn, limit int) []byte {
	buf, n := make([]byte, limit), 0
	_ = withFD(nc, func(fd int) (err error) { // the error is ignored, because the next real read reports it
		n, _, err = unix.Recvfrom(fd, buf, unix.MSG_PEEK|unix.MSG_DONTWAIT)
		return err
	})
	return buf[:max(n, 0)]
}

// withFD calls f with the file descriptor of nc. It fails if nc is closed.
func withFD(nc net.Conn, f func(fd int) error) error {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return err
	}
	var inner error
	if err := raw.Control(func(fd uintptr) { inner = f(int(fd)) }); err != nil {
		return err
	}
	return inner
}

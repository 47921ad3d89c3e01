// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"errors"
	"net"
	"syscall"
)

// poll returns what a function of package sockpoll reports for nc. It fails if nc is closed.
func poll(nc net.Conn, ask func(fd uintptr) bool) (answer bool, err error) {
	err = withFD(nc, func(fd int) error {
		answer = ask(uintptr(fd))
		return nil
	})
	return answer, err
}

// peek returns up to limit unread bytes without consuming them or waiting.
func peek(nc net.Conn, limit int) []byte {
	buf, n := make([]byte, limit), 0
	_ = withFD(nc, func(fd int) (err error) { // the error is ignored, because the next real read reports it
		n, err = peekFD(fd, buf)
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

// SPDX-License-Identifier: Apache-2.0

// Package freeport reserves TCP ports for test servers that restart, or whose port must
// be known before they start.
package freeport

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
)

// Hold reserves a TCP port on 127.0.0.1 until the test ends. The kernel will not assign
// it as an ephemeral port to any listener or dialer. A server can listen on it with
// SO_REUSEADDR, which Go, Java and libzmq set by default.
func Hold(tb testing.TB) int {
	tb.Helper()
	port, release, err := Reserve()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = release() })
	return port
}

// Reserve is like Hold, but keeps the port until release is called.
func Reserve() (port int, release func() error, err error) {
	// A socket that is bound but not listening reserves its port. SO_REUSEADDR is set
	// only after binding, or the kernel could pick a port that is already reserved this
	// way.
	s, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return 0, nil, fmt.Errorf("hold a port: %w", os.NewSyscallError("socket", err))
	}
	syscall.CloseOnExec(s)
	release = func() error { return syscall.Close(s) }
	if port, err = bind(s); err != nil {
		return 0, nil, fmt.Errorf("hold a port: %w", errors.Join(err, release()))
	}
	return port, release, nil
}

// bind binds a socket to a free port and then sets SO_REUSEADDR.
func bind(s int) (port int, err error) {
	if err := syscall.Bind(s, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, os.NewSyscallError("bind", err)
	}
	if err := syscall.SetsockoptInt(s, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return 0, os.NewSyscallError("setsockopt", err)
	}
	at, err := syscall.Getsockname(s)
	if err != nil {
		return 0, os.NewSyscallError("getsockname", err)
	}
	return at.(*syscall.SockaddrInet4).Port, nil
}

// SPDX-License-Identifier: Apache-2.0

// Package freeport reserves TCP ports for test servers that restart, or whose port must
// be known before they start.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"syscall"
	"testing"
)

// unboundEnv names the variable that makes Linux reserve ports as other systems do.
const unboundEnv = "FREEPORT_UNBOUND"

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
	reserve := reserveUnbound
	if runtime.GOOS == "linux" && os.Getenv(unboundEnv) == "" {
		reserve = reserveBound
	}
	port, release, err = reserve()
	if err != nil {
		return 0, nil, fmt.Errorf("hold a port: %w", err)
	}
	return port, release, nil
}

// reserveBound keeps a socket bound to the port. Only Linux lets a server listen on the port meanwhile.
func reserveBound() (port int, release func() error, err error) {
	s, err := bind(syscall.SOCK_STREAM, 0)
	if err != nil {
		return 0, nil, err
	}
	release = func() error { return closeSocket(s) }
	// Set SO_REUSEADDR only after binding. Otherwise the kernel could pick a port that is already reserved.
	if err := syscall.SetsockoptInt(s, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return 0, nil, errors.Join(os.NewSyscallError("setsockopt", err), release())
	}
	at, err := syscall.Getsockname(s)
	if err != nil {
		return 0, nil, errors.Join(os.NewSyscallError("getsockname", err), release())
	}
	return at.(*syscall.SockaddrInet4).Port, release, nil
}

// reserveUnbound leaves the TCP port free. It picks one below the default ephemeral ranges of
// Linux, macOS and Windows, and holds the UDP port of that number as a lock against other tests.
func reserveUnbound() (port int, release func() error, err error) {
	const first, count, attempts = 10_000, 10_000, 100
	for range attempts {
		port = first + rand.IntN(count)
		var lock descriptor
		lock, err = bind(syscall.SOCK_DGRAM, port) // net.ListenUDP sets an option that Wine lacks
		if err != nil {
			continue
		}
		if err = checkFree(port); err == nil {
			return port, func() error { return closeSocket(lock) }, nil
		}
		_ = closeSocket(lock)
	}
	return 0, nil, err
}

func checkFree(port int) error {
	// Block forks, because a child process would inherit the socket and keep the port bound until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	s, err := bind(syscall.SOCK_STREAM, port)
	if err != nil {
		return err
	}
	return closeSocket(s)
}

// bind returns a socket that is bound to a port of 127.0.0.1. With 0, the kernel picks the port.
func bind(kind, port int) (socket descriptor, err error) {
	s, err := newSocket(kind)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	if err := syscall.Bind(s, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}); err != nil {
		return 0, errors.Join(os.NewSyscallError("bind", err), closeSocket(s))
	}
	return s, nil
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package client

import (
	"errors"
	"io"
	"net"
	"net/url"
	"syscall"
	"testing"
)

// connectPair returns both ends of a TCP connection, and registers the local end with s.
func connectPair(t *testing.T, s *sockets) (ours, theirs net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if ours, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close() })
	if theirs, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { theirs.Close() })
	s.add(ours.LocalAddr().(*net.TCPAddr), &url.URL{Host: l.Addr().String()}, func() bool { return false })
	return ours, theirs
}

func TestResetEndsAConnectionWithoutSendingTheRest(t *testing.T) {
	var s sockets
	ours, theirs := connectPair(t, &s)
	if err := s.reset(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(ours); err != nil {
		t.Fatal(err)
	}
	ours.Close() // the library closes a connection when it reads EOF
	if _, err := io.ReadAll(theirs); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}

func TestResetSparesAReusedDescriptor(t *testing.T) {
	var s, others sockets
	ours, _ := connectPair(t, &s)
	other, _ := connectPair(t, &others)
	ours.Close()
	for _, id := range s.found {
		for fd := range others.found {
			others.found[fd] = id // pretend that the closed connection had used this descriptor
		}
	}
	if err := errors.Join(s.reset(), others.reset()); err != nil {
		t.Fatal(err)
	}
	raw, err := other.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	raw.Control(func(fd uintptr) {
		if n, err := syscall.Read(int(fd), make([]byte, 1)); !errors.Is(err, syscall.EAGAIN) {
			t.Errorf("got %d bytes and %v, want an open connection without data", n, err)
		}
	})
}

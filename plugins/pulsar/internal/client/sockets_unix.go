// SPDX-License-Identifier: Apache-2.0

//go:build unix

package client

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"golang.org/x/sys/unix"
)

// sockets makes the library's connections discard their unsent data when they close. Otherwise the
// kernel keeps sending it, and old publishes arrive when a network partition heals.
//
// The library accepts no dialer, and only logs a connection's addresses. Its socket is therefore
// looked up among the process's file descriptors.
type sockets struct {
	mu    sync.Mutex
	found map[int]socketID // the library's sockets by file descriptor, which may since have been closed or reused
	err   error            // the error, if any, that prevents resetting the latest connection
}

// socketID identifies a connection. It lacks the remote IP address, which the library does not log.
type socketID struct {
	localIP               string
	localPort, remotePort int
}

// attach does nothing, because descriptors can be found without the library's help.
func (*sockets) attach(lib.Client) {}

// add sets up a new connection to discard unsent data on close, and ends it if unwanted reports true.
// The library cannot close the connection during the call.
func (s *sockets) add(local *net.TCPAddr, remote *url.URL, unwanted func() bool) {
	fd, id, found := s.find(local, remote)
	if found && unwanted() {
		_ = endInput(fd, id) // if this fails, the handshake times out instead
	}
}

// find records a new connection's descriptor, and makes it discard unsent data on close.
func (s *sockets) find(local *net.TCPAddr, remote *url.URL) (fd int, id socketID, found bool) {
	remotePort, _ := strconv.Atoi(remote.Port()) // the port is valid, because the library has dialed it
	id = socketID{local.IP.String(), local.Port, remotePort}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.found == nil {
		s.found = map[int]socketID{}
	}
	names, err := descriptorNames()
	for _, name := range names {
		if fd, bad := strconv.Atoi(name); bad == nil && identify(fd) == id {
			s.found[fd] = id
			s.err = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
			return fd, id, true
		}
	}
	s.err = err // nil if the broker has already ended the connection
	return 0, id, false
}

// descriptorNames lists the process's file descriptors. It avoids os.ReadDir, which on macOS
// calls stat on each entry and stops at the runtime's kqueue: go.dev/issue/80143.
func descriptorNames() ([]string, error) {
	dir, err := os.Open("/dev/fd")
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	return dir.Readdirnames(0)
}

// reset shuts down the read side of all connections, so that the library closes them.
func (s *sockets) reset() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.err
	for fd, id := range s.found {
		err = errors.Join(err, endInput(fd, id))
	}
	if err != nil {
		return fmt.Errorf("reset the connections to Pulsar: %w", err)
	}
	return nil
}

// endInput shuts down the read side of fd. It does nothing if fd no longer refers to the socket id.
func endInput(fd int, id socketID) error {
	// Use a duplicate, because fd could be reused for another file between the check and the shutdown.
	copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if errors.Is(err, unix.EBADF) {
		return nil
	}
	if err != nil {
		return err
	}
	if identify(copied) == id {
		_ = unix.Shutdown(copied, unix.SHUT_RD) // fails only if the connection has just ended
	}
	return unix.Close(copied)
}

// identify returns the socketID of fd. If fd is not a connected IP socket, the result matches no connection.
func identify(fd int) socketID {
	local, _ := unix.Getsockname(fd)
	remote, _ := unix.Getpeername(fd)
	localIP, localPort := splitAddress(local)
	_, remotePort := splitAddress(remote)
	return socketID{localIP.String(), localPort, remotePort}
}

func splitAddress(a unix.Sockaddr) (ip net.IP, port int) {
	switch a := a.(type) {
	case *unix.SockaddrInet4:
		return a.Addr[:], a.Port
	case *unix.SockaddrInet6:
		return a.Addr[:], a.Port
	}
	return nil, 0
}

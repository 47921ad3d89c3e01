// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/go-zeromq/zmq4"
)

// A TCP socket can connect to its own port, and must not be taken for a peer. macOS refuses such connections.
func TestSelfConnectIsDetected(t *testing.T) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	f := os.NewFile(uintptr(fd), "self") // closing f closes fd
	defer f.Close()
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Connect(fd, name); err != nil {
		t.Fatal(err)
	}
	nc, err := net.FileConn(f)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if !isSelfConnect(nc) {
		t.Error("isSelfConnect = false for a socket connected to itself")
	}
	if isSelfConnect(dialAs(t, serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0")).Addresses()[0], zmq4.Push).NetConn()) {
		t.Error("isSelfConnect = true for a real peer")
	}
}

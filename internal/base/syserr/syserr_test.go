// SPDX-License-Identifier: Apache-2.0

package syserr

import (
	"net"
	"os"
	"syscall"
	"testing"
)

func TestTheSystemsErrorsMatchTheirUnixNames(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, inUse := net.Listen("tcp", l.Addr().String())
	l.Close()
	_, refused := net.Dial("tcp", l.Addr().String())
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	_, broken := w.WriteString("x")

	for want, err := range map[syscall.Errno]error{syscall.EADDRINUSE: inUse, syscall.ECONNREFUSED: refused, syscall.EPIPE: broken} {
		if !Is(err, syscall.ENOSPC, want) || Is(err, syscall.ENOSPC) {
			t.Errorf("%v does not match only %v", err, want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package abortive

import (
	"io"
	"net"
	"runtime"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/base/syserr"
)

func TestCloseResetsTheConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	client.Close()
	_, err = io.ReadAll(server)
	if err == nil && runtime.GOOS == "windows" { // Wine can report a reset as EOF. After an orderly close, the first write would succeed.
		_, err = server.Write([]byte("x"))
	}
	if !syserr.Is(err, syscall.ECONNRESET, syscall.EPIPE) {
		t.Errorf("got %v, want a reset", err)
	}
}

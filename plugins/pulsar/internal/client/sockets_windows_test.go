// SPDX-License-Identifier: Apache-2.0

package client

import (
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	liblog "github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/internal/base/syserr"
)

func TestResetEndsTheLibrarysConnections(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := lib.NewClient(lib.ClientOptions{
		URL: "pulsar://" + l.Addr().String(), OperationTimeout: time.Second, ConnectionMaxIdleTime: -1, Logger: liblog.DefaultNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var s sockets
	s.attach(client)
	var lookup sync.WaitGroup
	defer lookup.Wait()
	lookup.Go(func() { _, _ = client.TopicPartitions("orders") }) // makes the library dial
	theirs, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	l.Close()
	if _, err := theirs.Read(make([]byte, 1)); err != nil { // the handshake has begun
		t.Fatal(err)
	}
	if err := s.reset(); err != nil {
		t.Fatal(err)
	}
	_, err = io.ReadAll(theirs)
	if err == nil { // Wine can report a reset as EOF. After an orderly close, the first write would succeed.
		_, err = theirs.Write([]byte("x"))
	}
	if !syserr.Is(err, syscall.ECONNRESET, syscall.EPIPE) {
		t.Errorf("got %v, want a reset", err)
	}
}

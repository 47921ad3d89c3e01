// SPDX-License-Identifier: Apache-2.0

package sendqueue

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// connected returns both ends of a connection on the given network.
func connected(tb testing.TB, network string) (near, far net.Conn) {
	tb.Helper()
	addr := "127.0.0.1:0"
	if network == "unix" {
		addr = tempdir.Short(tb) + "/s"
	}
	l, err := net.Listen(network, addr)
	if err != nil {
		tb.Fatal(err)
	}
	defer l.Close()
	near, err = net.Dial(network, l.Addr().String())
	if err != nil {
		tb.Fatal(err)
	}
	far, err = l.Accept()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

// receipts collects receipts.
type receipts struct {
	mu  sync.Mutex
	got map[int][]pluginapi.Receipt
}

func newReceipts() *receipts {
	return &receipts{got: make(map[int][]pluginapi.Receipt)}
}

func (r *receipts) done(i int, x pluginapi.Receipt) {
	r.mu.Lock()
	r.got[i] = append(r.got[i], x)
	r.mu.Unlock()
}

func (r *receipts) ticket(i int) Ticket { return Ticket{Done: r.done, Index: i} }

func (r *receipts) count(s pluginapi.ReceiptStatus) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, xs := range r.got {
		for _, x := range xs {
			if x.Status == s {
				n++
			}
		}
	}
	return n
}

// await waits until n messages have a receipt.
func (r *receipts) await(tb testing.TB, n int) {
	tb.Helper()
	waittest.Until(tb, "the receipts arrive", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.got) >= n
	})
}

func text(s string) *core.Message {
	return &core.Message{Name: "jobs", Payload: []byte(s)}
}

// untilDrained returns a context that ends once q is fully written. Drain needs it,
// because the test's peer never disconnects.
func untilDrained(tb testing.TB, q *Queue) context.Context {
	ctx, cancel := context.WithCancel(tb.Context())
	go func() {
		defer cancel()
		<-q.done
	}()
	return ctx
}

// networks returns the networks that this system supports.
func networks() []string {
	if runtime.GOOS == "windows" {
		return []string{"tcp"}
	}
	return []string{"tcp", "unix"}
}

// narrow returns both ends of a connection that buffers much less than a megabyte.
func narrow(tb testing.TB) (near, far net.Conn) {
	tb.Helper()
	if runtime.GOOS != "windows" {
		return connected(tb, "unix")
	}
	near, far = connected(tb, "tcp")
	if err := errors.Join(near.(*net.TCPConn).SetWriteBuffer(writeBytes), far.(*net.TCPConn).SetReadBuffer(writeBytes)); err != nil {
		tb.Fatal(err)
	}
	return near, far
}

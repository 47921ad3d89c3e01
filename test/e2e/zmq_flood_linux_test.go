// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// rawPeer is a PUSH peer on a plain TCP connection, so the test knows exactly which
// bytes have reached the plugin's process or socket buffer.
type rawPeer struct {
	t       *testing.T
	conn    *net.TCPConn
	drained chan struct{}
}

// newRawPeer sends the PUSH greeting on c.
func newRawPeer(t *testing.T, c net.Conn) *rawPeer {
	t.Helper()
	w := &rawPeer{t: t, drained: make(chan struct{})}
	w.conn, _ = c.(*net.TCPConn)
	go func() {
		defer close(w.drained)
		_, _ = io.Copy(io.Discard, c)
	}()
	t.Cleanup(func() {
		_ = c.Close()
		<-w.drained
	})
	if _, err := c.Write(greeting("PUSH")); err != nil {
		t.Fatal(err)
	}
	return w
}

// wireMessage encodes a message as ZMTP frames.
func wireMessage(payload string) []byte {
	m := append([]byte{1, 4}, "jobs"...)
	m = append(m, 1, 0)
	return append(append(m, 0, byte(len(payload))), payload...)
}

// send sends n equally sized messages, and waits until the other side has acknowledged
// every byte.
func (w *rawPeer) send(n int) {
	w.t.Helper()
	var b bytes.Buffer
	for i := range n {
		b.Write(wireMessage(fmt.Sprintf("m%05d%0*d", i, floodPayload-6, 0)))
	}
	if _, err := w.conn.Write(b.Bytes()); err != nil {
		w.t.Fatal(err)
	}
	raw, err := w.conn.SyscallConn()
	if err != nil {
		w.t.Fatal(err)
	}
	waittest.Until(w.t, "all bytes are at the other side", func() bool {
		left := -1
		_ = raw.Control(func(fd uintptr) { left, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
		return err == nil && left == 0
	})
}

// Sizes of a flood message: its payload, its frame bodies, and its bytes on the wire.
const (
	floodPayload = 90
	floodFrames  = 4 + floodPayload
	floodBytes   = floodFrames + 6
)

// reportedLost returns how many messages the plugin logged as lost at shutdown, from
// peers and from its own queue.
func reportedLost(t *testing.T, b *logBuffer) (peers, own int) {
	t.Helper()
	for _, l := range b.containing("WARN", "messages are lost") {
		number := func(key string) int {
			n, err := strconv.Atoi(l.text(key))
			if err != nil {
				t.Errorf("%s: %v in %v", key, err, l)
			}
			return n
		}
		read := number("read")
		peers += read + (number("bytes")-read*floodFrames)/floodBytes
		own += number("own")
	}
	return peers, own
}

// A lossy service without a journal shuts down with a large backlog. Every message was either handled or
// reported as lost, by the host or by the plugin.
func TestShutdownInAFloodAccountsForEveryMessage(t *testing.T) {
	t.Parallel()
	const n, workers, handled = 900, 4, 300
	for name, drainLimit := range map[string]time.Duration{"handlers return": 0, "handlers hang": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServiceWithoutJournal(t, host.WithDrainLimit(drainLimit), host.WithDefaults(host.Lossy()))
			in := s.zmq("in", bound(settings.PatternQueue, anyPort))
			held, release := context.WithCancel(t.Context())
			defer release()
			var started atomic.Int64
			runs := s.record(in.Subscription("jobs", host.Window(64, 0)), func(m *host.Message[[]byte]) error {
				if started.Add(1) > handled {
					<-held.Done()
				}
				if m.Attempt() == 1 {
					return host.Retry(nil)
				}
				return nil
			}, host.Workers(workers), host.MaxAttempts(2))
			s.serve()
			c, err := net.Dial("tcp", strings.TrimPrefix(s.listenAddress(in), "tcp://"))
			if err != nil {
				t.Fatal(err)
			}
			newRawPeer(t, c).send(n)
			waittest.Until(t, "the workers are busy", func() bool { return started.Load() == handled+workers })
			s.stop()
			waittest.Until(t, "shutdown has begun", func() bool { return s.Health().State != host.StateServing })
			if drainLimit == 0 {
				release()
			}
			checkFlood(t, s, runs, n, s.wait())
		})
	}
}

// checkFlood checks that all n messages are accounted for.
func checkFlood(t *testing.T, s *service, runs *tally, n int, err error) {
	t.Helper()
	var cut host.Abandoned
	if e, ok := errors.AsType[*host.AbandonedError](err); ok && len(e.Subscriptions) == 1 {
		cut = e.Subscriptions[0]
	} else if err != nil {
		t.Fatalf("the host ended with %v", err)
	}
	peers, own := reportedLost(t, s.log)
	all, first := runs.total()
	c := s.counters("jobs")
	t.Logf("%d runs of %d messages; the plugin reported %d lost from peers and %d from its own queue; abandoned %+v; counters %+v", all, first, peers, own, cut, c)
	if c.Dropped != c.Lost || cut.Lost > int(c.Lost) {
		t.Errorf("got %d dropped messages and %d lost by the shutdown, want all among the %d counted as lost", c.Dropped, cut.Lost, c.Lost)
	}
	// Each message was acked, reported as lost by the host or the plugin, or abandoned at shutdown. An
	// abandoned retry copy is counted in place of its original message.
	if sum := int(c.Acked+c.Lost) + peers + own + cut.Unhandled + cut.Handlers + cut.Cancelled + cut.Copies; sum != n {
		t.Errorf("got %d messages accounted for, want %d", sum, n)
	}
}

// greeting returns the ZMTP greeting and READY command of a socket type (RFC 23).
func greeting(kind string) []byte {
	b := make([]byte, 64)
	b[0], b[9], b[10] = 0xff, 0x7f, 3
	copy(b[12:], "NULL")
	ready := "\x05READY" + "\x0bSocket-Type" + string(binary.BigEndian.AppendUint32(nil, uint32(len(kind)))) + kind
	return append(b, append([]byte{4, byte(len(ready))}, ready...)...)
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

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

// wire is a PUSH peer whose every byte is known: what it has sent lies in its
// peer's process, or in its peer's operating system.
type wire struct {
	t       *testing.T
	conn    *net.TCPConn
	drained chan struct{}
}

// wirePeer makes one of a connection.
func wirePeer(t *testing.T, c net.Conn) *wire {
	t.Helper()
	w := &wire{t: t, drained: make(chan struct{})}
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

// wireMessage is a message on the wire, and the sizes of its frames and of it.
func wireMessage(payload string) []byte {
	m := append([]byte{1, 4}, "jobs"...)
	m = append(m, 1, 0)
	return append(append(m, 0, byte(len(payload))), payload...)
}

// sends sends n messages of one size and waits until all of their bytes are at
// the peer's side.
func (w *wire) sends(n int) {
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

// The sizes of a message in a flood: its payload, its frames, and its bytes.
const (
	floodPayload = 90
	floodFrames  = 4 + floodPayload
	floodBytes   = floodFrames + 6
)

// toldLost is how many messages of a flood the plugin says were lost at the stop: of
// peers, and of its own queue.
func toldLost(t *testing.T, b *book) (peers, own int) {
	t.Helper()
	for _, l := range b.having("WARN", "messages are lost") {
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

// A service shuts down with a large backlog. Every message was either handled or
// reported as lost, by the host or by the plugin.
func TestShutdownInAFloodAccountsForEveryMessage(t *testing.T) {
	t.Parallel()
	const n, workers, handled = 900, 4, 300
	for name, drainLimit := range map[string]time.Duration{"handlers return": 0, "handlers hang": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, host.WithDrainLimit(drainLimit))
			in := s.zmq("in", bound(settings.PatternQueue, anyPort))
			held, release := context.WithCancel(t.Context())
			defer release()
			var started atomic.Int64
			runs := s.notes(in.Subscription("jobs", host.Window(64, 0)), func(m *host.Message[[]byte]) error {
				if started.Add(1) > handled {
					<-held.Done()
				}
				if m.Attempt() == 1 {
					return host.Retry(nil)
				}
				return nil
			}, host.Workers(workers), host.MaxAttempts(2))
			s.serve()
			c, err := net.Dial("tcp", strings.TrimPrefix(s.at(in), "tcp://"))
			if err != nil {
				t.Fatal(err)
			}
			wirePeer(t, c).sends(n)
			waittest.Until(t, "the workers are busy", func() bool { return started.Load() == handled+workers })
			s.stop()
			waittest.Until(t, "shutdown has begun", func() bool { return s.Health().State != host.StateServing })
			if drainLimit == 0 {
				release()
			}
			checkFlood(t, s, runs, n, s.ends())
		})
	}
}

// checkFlood adds up what became of n messages.
func checkFlood(t *testing.T, s *service, runs *tally, n int, err error) {
	t.Helper()
	var cut host.Abandoned
	if e, ok := errors.AsType[*host.AbandonedError](err); ok && len(e.Subscriptions) == 1 {
		cut = e.Subscriptions[0]
	} else if err != nil {
		t.Fatalf("the host ended with %v", err)
	}
	peers, own := toldLost(t, s.log)
	all, first := runs.total()
	c := s.counters("jobs")
	t.Logf("%d runs of %d messages; told: %d at the plugin, %d own; cut off %+v; counters %+v", all, first, peers, own, cut, c)
	// A message is done, or told to be lost by the plugin, or one of what was cut
	// off, or its copy is.
	done := int(c.Acked + c.Dropped)
	if sum := done + peers + own + cut.Unhandled + cut.Handlers + cut.Cancelled + cut.Lost + cut.Copies; sum != n {
		t.Errorf("%d are accounted for, of %d", sum, n)
	}
}

// greeting is what a peer of a socket type says first, and its READY (RFC 23).
func greeting(kind string) []byte {
	b := make([]byte, 64)
	b[0], b[9], b[10] = 0xff, 0x7f, 3
	copy(b[12:], "NULL")
	ready := "\x05READY" + "\x0bSocket-Type" + string(binary.BigEndian.AppendUint32(nil, uint32(len(kind)))) + kind
	return append(b, append([]byte{4, byte(len(ready))}, ready...)...)
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package libzmq

import (
	"strconv"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// quietPeriod is how long Drain waits for another message.
const quietPeriod = 150 * time.Millisecond

// Options configure a socket.
type Options struct {
	Bind      []string       `json:"bind,omitempty"` // tcp://127.0.0.1:* picks a free port
	Connect   []string       `json:"connect,omitempty"`
	Subscribe []string       `json:"subscribe,omitempty"` // prefixes for a SUB socket
	Identity  []byte         `json:"identity,omitempty"`
	Set       map[string]int `json:"set,omitempty"` // zmq_setsockopt options, such as SNDHWM
}

// Socket is one socket of a peer.
type Socket struct {
	p        *Peer
	name     string
	address  string
	received queue[[][]byte]
	events   queue[string]
}

// queue is an append-only list that a test reads incrementally.
type queue[T any] struct {
	mu    sync.Mutex
	all   []T
	taken int
	added chan struct{}
}

func (l *queue[T]) add(v T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, v)
	monitor.Signal(l.added)
}

// take returns up to limit items that it has not returned before.
func (l *queue[T]) take(limit int) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	from := l.taken
	l.taken += min(limit, len(l.all)-from)
	return l.all[from:l.taken:l.taken]
}

// Open opens a socket of the given type, such as PULL.
func (p *Peer) Open(kind string, o Options) *Socket {
	p.tb.Helper()
	p.mu.Lock()
	p.opened++
	s := &Socket{
		p: p, name: kind + strconv.Itoa(p.opened),
		received: queue[[][]byte]{added: make(chan struct{}, 1)}, events: queue[string]{added: make(chan struct{}, 1)},
	}
	p.sockets[s.name] = s
	p.mu.Unlock()
	s.address = p.mustDo(command{Do: "open", Socket: s.name, Kind: kind, Options: &o}).Address
	return s
}

// Address returns the socket's last bound or connected address, with the actual port.
func (s *Socket) Address() string { return s.address }

// Send sends a message. It fails the test if the socket stays full until the timeout.
func (s *Socket) Send(frames ...string) {
	s.p.tb.Helper()
	if err := s.TrySend(1, timeout, frames...); err != nil {
		s.p.tb.Fatal(err)
	}
}

// TrySend sends a message the given number of times, with a timeout for each send. It
// returns libzmq's error, which is zmq.Again if the socket stayed full.
func (s *Socket) TrySend(times int, sendTimeout time.Duration, frames ...string) error {
	s.p.tb.Helper()
	bs := make([][]byte, len(frames))
	for i, f := range frames {
		bs[i] = []byte(f)
	}
	_, err := s.p.do(command{Do: "send", Socket: s.name, Frames: bs, Times: times, Limit: sendTimeout.Milliseconds()})
	return err
}

// Subscribe adds a prefix to a SUB socket.
func (s *Socket) Subscribe(prefix string) {
	s.p.tb.Helper()
	s.p.mustDo(command{Do: "subscribe", Socket: s.name, Prefix: prefix})
}

// Receive waits for the next n messages, each a list of frames.
func (s *Socket) Receive(n int) [][][]byte {
	s.p.tb.Helper()
	return await(s, &s.received, n, "messages")
}

// AwaitEvent waits for a monitor event, such as HANDSHAKE_SUCCEEDED, and discards the
// events before it.
func (s *Socket) AwaitEvent(event string) {
	s.p.tb.Helper()
	for await(s, &s.events, 1, "events, waiting for "+event)[0] != event {
	}
}

func await[T any](s *Socket, l *queue[T], n int, what string) []T {
	s.p.tb.Helper()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	var got []T
	for {
		got = append(got, l.take(n-len(got))...)
		if len(got) == n {
			return got
		}
		select {
		case <-l.added:
		case <-s.p.exited:
			s.p.tb.Fatalf("the peer ended after %d of %d %s", len(got), n, what)
		case <-timer.C:
			s.p.tb.Fatalf("%s has %d of %d %s: %v", s.name, len(got), n, what, got)
		}
	}
}

// Drain waits until the peer has been idle for quietPeriod, and returns the unread
// messages.
func (s *Socket) Drain() [][][]byte {
	s.p.tb.Helper()
	s.p.mustDo(command{Do: "rest", Quiet: quietPeriod.Milliseconds()})
	return s.received.take(1 << 30)
}

// Close closes the socket. Messages that it cannot send within a second are lost.
func (s *Socket) Close() {
	s.p.tb.Helper()
	s.p.mustDo(command{Do: "close", Socket: s.name, Linger: time.Second.Milliseconds()})
}

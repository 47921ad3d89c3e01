// SPDX-License-Identifier: Apache-2.0

// Package tcpproxy adds packet faults to a [proxy.Proxy], for tests. A [Proxy] splits each
// connection into packets with a [Protocol]. It counts and forwards them, and can stall or drop
// them, or cut the connection at a chosen one.
package tcpproxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/client/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Direction is the direction in which a packet travels.
type Direction int

// The directions.
const (
	ToServer Direction = iota
	ToClient
)

// Protocol reads one packet and returns it with its type. It may rewrite the packet.
// proxyAddr is the proxy's host and port.
type Protocol func(from *bufio.Reader, proxyAddr string) (packet []byte, kind int, err error)

// Chunks is a [Protocol] for any traffic. A packet is whatever has arrived, and its type is 0.
func Chunks(from *bufio.Reader, _ string) ([]byte, int, error) {
	if _, err := from.Peek(1); err != nil {
		return nil, 0, err
	}
	chunk := make([]byte, from.Buffered())
	_, err := io.ReadFull(from, chunk)
	return chunk, 0, err
}

// CutPoint says how much of a packet is forwarded before the connection is cut.
type CutPoint int

// The cut points.
const (
	After      CutPoint = iota // the whole packet is forwarded
	Before                     // none of the packet is forwarded
	Inside                     // half of the packet is forwarded
	dropPacket                 // the packet is discarded, but the connection stays open
)

// Proxy is a TCP proxy that stops with the test. It is safe for concurrent use, but
// Await and AwaitThat must be called from the test's goroutine.
type Proxy struct {
	*proxy.Proxy
	tb         testing.TB
	readPacket Protocol
	pace       [2]atomic.Int64 // the delay per packet in each direction, as a time.Duration

	mu          sync.Mutex
	changed     chan struct{}  // closed and replaced on every change, to wake waiters
	started     [2]map[int]int // number of packets written or being written, by direction and type
	written     [2]map[int]int
	pairs       map[*pair]bool
	cuts        []*cut
	stalled     [2]bool
	stalls      func(client net.Addr) bool // selects the clients to stall; set by StallClients
	recordKinds map[int]bool               // packet types to record
	recorded    []Packet
}

// Packet describes a packet that the proxy forwarded, dropped or cut.
type Packet struct {
	Direction Direction
	Kind      int
}

// cut is a scheduled cut or drop.
type cut struct {
	direction Direction
	kind      int
	remaining int // number of matching packets left until the cut happens
	point     CutPoint
}

// Start starts a proxy for the broker at target, a host and port.
func Start(tb testing.TB, target string, read Protocol) *Proxy {
	tb.Helper()
	l, err := new(net.ListenConfig).Listen(tb.Context(), "tcp4", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	p := &Proxy{tb: tb, readPacket: read, changed: make(chan struct{}), pairs: make(map[*pair]bool)}
	p.started, p.written = [2]map[int]int{{}, {}}, [2]map[int]int{{}, {}}
	p.Proxy = proxy.Start(l, target, p.forward)
	tb.Cleanup(p.Close)
	return p
}

// update runs f under the lock and wakes all waiters.
func (p *Proxy) update(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	close(p.changed)
	p.changed = make(chan struct{})
}

// forward implements proxy.Forward.
func (p *Proxy) forward(ctx context.Context, client, server net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &pair{p: p, ends: [2]net.Conn{server, client}, closed: ctx.Done(), cancel: cancel}
	p.update(func() { p.pairs[c] = true })
	p.stallIfChosen(c)
	var both sync.WaitGroup
	both.Go(func() { c.forward(ToServer) })
	both.Go(func() { c.forward(ToClient) })
	both.Wait()
	p.update(func() { delete(p.pairs, c) })
}

// Count returns how many packets of a type have passed in a direction, over all
// connections. It includes packets that are still being written, because a test can see
// the reply before the write returns.
func (p *Proxy) Count(d Direction, kind int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.started[d][kind]
}

// Record starts a new recording of packets of these types.
func (p *Proxy) Record(kinds ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordKinds, p.recorded = make(map[int]bool), nil
	for _, k := range kinds {
		p.recordKinds[k] = true
	}
}

// Recorded returns the packets recorded so far, in order.
func (p *Proxy) Recorded() []Packet {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.recorded)
}

// Await waits until n packets of a type have passed in a direction.
func (p *Proxy) Await(d Direction, kind, n int) {
	p.tb.Helper()
	waittest.Until(p.tb, fmt.Sprintf("%d packets of type %d have passed", n, kind), func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.written[d][kind] >= n
	})
}

// AwaitThat waits until ok returns true. The argument what describes the condition in
// the failure message.
func (p *Proxy) AwaitThat(what string, ok func() bool) {
	p.tb.Helper()
	waittest.Until(p.tb, what, ok)
}

// CutAt cuts the connection that carries the n-th packet of a type in a direction,
// counted from now.
func (p *Proxy) CutAt(d Direction, kind, n int, at CutPoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cuts = append(p.cuts, &cut{d, kind, n, at})
}

// Drop discards the n-th packet of a type in a direction, counted from now. The
// connection stays open.
func (p *Proxy) Drop(d Direction, kind, n int) { p.CutAt(d, kind, n, dropPacket) }

// Refuse makes the proxy close new connections at once. Existing ones stay open.
func (p *Proxy) Refuse() { p.SetRefusing(true) }

// Pace makes each packet in a direction take an interval, as on a slow link. Zero restores full speed.
func (p *Proxy) Pace(d Direction, interval time.Duration) { p.pace[d].Store(int64(interval)) }

// Stall holds back packets in the given directions until Resume. Without arguments it
// stalls both.
func (p *Proxy) Stall(ds ...Direction) {
	if len(ds) == 0 {
		ds = []Direction{ToServer, ToClient}
	}
	p.update(func() {
		for _, d := range ds {
			p.stalled[d] = true
		}
	})
}

// StallClients is like Stall, but only for the client addresses that the callback selects. It also
// applies to connections that are opened later.
func (p *Proxy) StallClients(chosen func(client net.Addr) bool) {
	var open []*pair
	p.update(func() {
		p.stalls = chosen
		open = slices.Collect(maps.Keys(p.pairs))
	})
	for _, c := range open {
		p.stallIfChosen(c)
	}
}

func (p *Proxy) stallIfChosen(c *pair) {
	p.mu.Lock()
	chosen := p.stalls
	p.mu.Unlock()
	if chosen != nil && chosen(c.ends[ToClient].RemoteAddr()) {
		p.update(func() { c.stalled = p.stalls != nil }) // Resume may have been called meanwhile
	}
}

// Resume ends Stall, StallClients and Refuse.
func (p *Proxy) Resume() {
	p.SetRefusing(false)
	p.update(func() {
		p.stalled, p.stalls = [2]bool{}, nil
		for c := range p.pairs {
			c.stalled = false
		}
	})
}

// matchCut records a packet and reports whether it triggers a scheduled cut.
func (p *Proxy) matchCut(d Direction, kind int) (at CutPoint, matched bool) {
	p.update(func() {
		if p.recordKinds[kind] {
			p.recorded = append(p.recorded, Packet{d, kind})
		}
		for i, c := range p.cuts {
			if c.direction != d || c.kind != kind {
				continue
			}
			c.remaining--
			if c.remaining == 0 {
				at, matched = c.point, true
				p.cuts = append(p.cuts[:i:i], p.cuts[i+1:]...)
				break
			}
		}
	})
	return at, matched
}

func (p *Proxy) write(to net.Conn, d Direction, kind int, packet []byte) error {
	p.update(func() { p.started[d][kind]++ })
	_, err := to.Write(packet)
	p.update(func() {
		if err != nil {
			p.started[d][kind]--
		} else {
			p.written[d][kind]++
		}
	})
	return err
}

// waitWhileStalled blocks while a direction is stalled. It returns false if the
// connection closes first, in which case the packet must not be forwarded.
func (p *Proxy) waitWhileStalled(c *pair, d Direction) bool {
	for {
		p.mu.Lock()
		stalled, changed := p.stalled[d] || c.stalled, p.changed
		p.mu.Unlock()
		if !stalled {
			return true
		}
		select {
		case <-changed:
		case <-c.closed:
			return false
		}
	}
}

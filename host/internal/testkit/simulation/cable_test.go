// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"bytes"
	"context"
	"io"
	"net"
	"time"
)

// cableWrites is how many writes can be in transit in each direction.
const cableWrites = 256

// cable is a plugin's connection to the broker. It delays the data, and holds it while the
// process is frozen or cut off. Like a socket, it accepts writes meanwhile. That matters because
// a plugin writes under a mutex, and simulated time stands still while a goroutine waits for one.
type cable struct {
	net.Conn // the connection to the broker
	p        *process
	latency  time.Duration
	up, down chan packet
	unread   []byte
	open     context.Context // done once the plugin's end is closed
	close    context.CancelFunc
}

type packet struct {
	data    []byte
	arrival time.Duration
}

func (p *process) dial(ctx context.Context, address string) (net.Conn, error) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.life.Err() != nil || w.now() < max(p.frozenUntil, p.cutUntil) {
		return nil, net.ErrClosed
	}
	w.mu.Unlock()
	conn, err := p.site.broker.Dial(ctx, address)
	w.mu.Lock()
	if err != nil {
		return nil, err
	}
	c := &cable{Conn: conn, p: p, up: make(chan packet, cableWrites), down: make(chan packet, cableWrites)}
	c.latency = p.dice.of("latency").at(int(w.now())).duration(100*time.Microsecond, maxLatency)
	c.open, c.close = context.WithCancel(p.life)
	p.cables = append(p.cables, c)
	go c.carryUp()
	go c.carryDown()
	return c, nil
}

// cut breaks the cable at the broker's end. The plugin notices once it has read the data in transit.
func (c *cable) cut() { c.Conn.Close() }

// awaitArrival waits until the given time, and while the process is frozen or cut off. It returns false if
// ctx ends first.
func (c *cable) awaitArrival(ctx context.Context, at time.Duration) bool {
	return c.p.awaitTime(ctx, func() time.Duration { return max(at, c.p.frozenUntil, c.p.cutUntil) })
}

func (c *cable) send(to chan<- packet, data []byte) bool {
	select {
	case to <- packet{bytes.Clone(data), c.p.w.now() + c.latency}:
		return true
	case <-c.open.Done():
		return false
	}
}

func (c *cable) carryUp() {
	defer c.cut()
	for {
		select {
		case next := <-c.up:
			if !c.awaitArrival(c.p.life, next.arrival) || c.open.Err() != nil {
				return
			}
			c.Conn.Write(next.data) // the error is ignored, because Read reports a broken connection
		case <-c.open.Done():
			c.awaitArrival(c.p.life, 0)
			return
		}
	}
}

func (c *cable) carryDown() {
	buffer := make([]byte, 4<<10)
	for {
		n, err := c.Conn.Read(buffer)
		if !c.send(c.down, buffer[:n]) || err != nil {
			close(c.down)
			return
		}
	}
}

func (c *cable) Write(data []byte) (int, error) {
	if c.open.Err() != nil || !c.send(c.up, data) {
		return 0, net.ErrClosed
	}
	return len(data), nil
}

func (c *cable) Read(into []byte) (int, error) {
	for len(c.unread) == 0 {
		select {
		case next, ok := <-c.down:
			if !ok || !c.awaitArrival(c.open, next.arrival) { // Close interrupts a blocked Read, as on a real socket
				return 0, io.EOF
			}
			c.unread = next.data
		case <-c.open.Done():
			return 0, net.ErrClosed
		}
	}
	n := copy(into, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *cable) Close() error {
	c.close()
	return nil
}

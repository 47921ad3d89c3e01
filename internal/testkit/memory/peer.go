// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// maxUnsent is how many frames can queue up before the broker disconnects a plugin that
// does not read. Credit keeps a healthy plugin far below the limit.
const maxUnsent = 1 << 16

// peer is one connection of a plugin.
type peer struct {
	b    *Broker
	conn net.Conn
	wake chan struct{} // signals that unsent has frames
	gone chan struct{} // closed when the connection has ended

	// Guarded by b.mu.
	pid             int
	endpoint        string
	generation      uint64
	session         string
	sessionOpen     bool // the plugin has called Connect
	disconnected    bool
	unsent          []*wire.Frame
	writeDelay      time.Duration // pause before writing each frame; set by Client.Slow
	pendingCommands map[uint64]chan *core.Fault
	nextLinks       map[*queue]wire.Link // for each queue, the next position expected in its chain of ordered publishes
}

func (b *Broker) serve(conn net.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || b.down {
		_ = conn.Close()
		return
	}
	p := &peer{
		b: b, conn: conn, wake: make(chan struct{}, 1), gone: make(chan struct{}),
		pendingCommands: map[uint64]chan *core.Fault{}, nextLinks: map[*queue]wire.Link{},
	}
	b.peers = append(b.peers, p)
	frames := wire.NewConn(conn) // not a field, so that a disconnected peer does not keep its buffers
	b.wg.Go(func() { p.read(frames) })
	b.wg.Go(func() { p.write(frames) })
}

func (p *peer) read(frames *wire.Conn) {
	for {
		f, err := frames.Read()
		p.b.mu.Lock()
		if err != nil {
			p.b.disconnect(p)
			p.b.mu.Unlock()
			return
		}
		if !p.disconnected {
			p.b.handle(p, f)
		}
		p.b.mu.Unlock()
	}
}

func (p *peer) write(frames *wire.Conn) {
	for {
		select {
		case <-p.wake:
		case <-p.gone:
			return
		}
		p.b.mu.Lock()
		out, delay := p.unsent, p.writeDelay
		p.unsent = nil
		p.b.mu.Unlock()
		for _, f := range out {
			if delay > 0 && monitor.AwaitFor(context.Background(), p.gone, delay) {
				return
			}
			if err := frames.Write(f); err != nil {
				return // the read loop handles the disconnect
			}
		}
	}
}

// send queues a frame. The caller holds b.mu.
func (p *peer) send(f *wire.Frame) {
	if p.disconnected {
		return
	}
	p.unsent = append(p.unsent, f)
	if len(p.unsent) > maxUnsent {
		_ = p.conn.Close()
	}
	monitor.Signal(p.wake)
}

// close closes the connection. The read loop then calls Broker.disconnect.
func (p *peer) close() { _ = p.conn.Close() }

// disconnect removes a connection and detaches its subscriptions. The caller holds
// b.mu.
func (b *Broker) disconnect(p *peer) {
	if p.disconnected {
		return
	}
	p.disconnected = true
	p.close()
	close(p.gone)
	b.peers = slices.DeleteFunc(b.peers, func(o *peer) bool { return o == p })
	for _, c := range slices.Clone(b.consumers) {
		if c.peer == p {
			b.detach(c)
		}
	}
	b.dropInboxes(p)
	for _, name := range b.queueNames {
		for _, r := range b.queues[name].records {
			if r.owner == p && (r.state == Queued || r.state == Outstanding) {
				b.lose(r, "the process holding the message exited")
			}
		}
	}
	b.notify()
	b.dispatch()
}

// handle processes one frame from a plugin. The caller holds b.mu.
func (b *Broker) handle(p *peer, f *wire.Frame) {
	switch f.Kind {
	case wire.Hello:
		b.handleHello(p, f)
	case wire.ReachedPoint:
		b.handlePoint(p, f)
	case wire.Subscribe:
		p.send(reply(f.Req, b.subscribe(p, f)))
		b.dispatch()
	case wire.Unsubscribe:
		b.unsubscribe(p, f)
		p.send(reply(f.Req, nil))
		b.dispatch()
	case wire.Credit:
		if c := b.consumer(p, f.Sub); c != nil {
			c.setCredit(uint64(f.Num), uint64(f.Num2), uint64(f.Num3))
			b.dispatch()
		}
	case wire.Settle:
		b.settle(p, f)
		b.dispatch()
	case wire.Publish:
		b.handlePublish(p, f)
	case wire.Request:
		b.handleRequest(p, f)
	case wire.Seek:
		p.send(reply(f.Req, b.handleSeek(p, f)))
		b.dispatch()
	case wire.Handoff:
		if c := b.consumer(p, f.Sub); c != nil {
			c.intakeStopped = f.Flag
			c.recordHandoff(uint64(f.Num))
		}
	case wire.Released:
		b.handleReleased(p, f)
		b.dispatch()
	case wire.Heartbeat, wire.HandOver:
		b.handleGroupFrame(p, f)
		b.dispatch()
	case wire.Bye:
		p.send(reply(f.Req, nil))
	case wire.CommandDone:
		if c := p.pendingCommands[f.Req]; c != nil {
			delete(p.pendingCommands, f.Req)
			c <- f.Fault
		}
	default:
		p.close()
	}
}

// handleHello records the plugin's identity. A Hello with Flag set also starts or
// resumes a session.
func (b *Broker) handleHello(p *peer, f *wire.Frame) {
	p.pid, p.endpoint, p.generation = int(f.Num), f.Text, uint64(f.Num2)
	if !f.Flag {
		p.send(reply(f.Req, nil))
		return
	}
	p.session = string(f.Data)
	resumed := false
	if p.session == "" {
		b.sessionCount++
		p.session = "session-" + strconv.FormatUint(b.sessionCount, 10)
	} else {
		resumed = b.resumeSession(p.session)
	}
	p.sessionOpen = true
	p.send(&wire.Frame{Kind: wire.Welcome, Req: f.Req, Data: []byte(p.session), Flag: resumed})
	b.notify()
	b.dispatch()
}

// resumeSession requeues the unsettled messages of a persistent session, and reports whether
// it had any.
func (b *Broker) resumeSession(session string) bool {
	found := false
	for _, name := range b.queueNames {
		for _, r := range b.queues[name].records {
			if r.state == Outstanding && r.session == session {
				found = true
				b.requeue(r, core.OrderTotal, 0)
			}
		}
	}
	return found
}

// SPDX-License-Identifier: Apache-2.0

package client

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

const (
	// writeChunk is the size of each write. The broker must accept that much within the stall timeout.
	writeChunk = 64 << 10
	// maxSpare is the largest buffer that is reused.
	maxSpare = 1 << 20
)

// writer buffers outgoing packets, so that senders never block and many packets
// share a system call. Paho brackets each packet's writes with Lock and Unlock.
type writer struct {
	will *paho.WillProperties
	wake chan struct{}

	mu      sync.Mutex
	pending []byte
	start   int // offset of the current packet in pending

	closing atomic.Bool // the link is closing, so further packets are discarded
	// queued and written count the bytes buffered and the bytes written since the link began.
	queued, written atomic.Uint64
	publishEnd      atomic.Uint64 // the output offset at which the latest PUBLISH ends
}

func newWriter(will *paho.WillProperties) *writer {
	return &writer{will: will, wake: make(chan struct{}, 1)}
}

// Lock starts a packet.
func (w *writer) Lock() {
	w.mu.Lock()
	w.start = len(w.pending)
}

// Write never fails, because an error would make Paho close the socket while
// earlier packets are still being flushed.
func (w *writer) Write(b []byte) (int, error) {
	w.pending = append(w.pending, b...)
	return len(b), nil
}

// Unlock ends a packet.
func (w *writer) Unlock() {
	defer w.mu.Unlock()
	if w.closing.Load() {
		w.pending = w.pending[:w.start]
		return
	}
	f := packet.Frame(w.pending[w.start:])
	if f.Type() == packets.CONNECT && w.will != nil {
		f = packet.CompleteWill(f, w.will)
		w.pending = append(w.pending[:w.start], f...)
	}
	end := w.queued.Add(uint64(len(f)))
	switch f.Type() {
	case packets.PUBLISH:
		w.publishEnd.Store(end)
	case packets.PUBACK, packets.PUBREC, packets.PUBREL, packets.PUBCOMP: // acks, like publishes, wait for Flush
	default:
		if f.Type() == packets.DISCONNECT {
			w.closing.Store(true)
		}
		w.flush()
	}
}

func (w *writer) flush() {
	monitor.Signal(w.wake)
}

func (w *writer) buffered() int {
	written := w.written.Load() // load w.written before w.queued, so that the difference is never negative
	return int(w.queued.Load() - written)
}

// run writes to s until DISCONNECT is sent or stop is closed.
func (w *writer) run(s socket, stall time.Duration, stop <-chan struct{}, progress func()) error {
	var batch []byte
	for last := false; !last; {
		select {
		case <-w.wake:
		case <-stop:
			return net.ErrClosed
		}
		w.mu.Lock()
		batch, w.pending, last = w.pending, batch[:0], w.closing.Load()
		w.mu.Unlock()
		for chunk := range slices.Chunk(batch, writeChunk) {
			_ = s.tcp.SetWriteDeadline(time.Now().Add(stall))
			n, err := s.stream.Write(chunk)
			if err != nil && s.raw != nil && !countsFailedWrites {
				n = len(chunk) // the broker may get these packets, so they must not be reported as unsent
			}
			w.written.Add(uint64(n))
			if err != nil {
				return err
			}
		}
		// Clear the deadline, because TLS and WebSocket also write by themselves, for example to answer pings.
		_ = s.tcp.SetWriteDeadline(time.Time{})
		if cap(batch) > maxSpare {
			batch = nil
		}
		progress()
	}
	return nil
}

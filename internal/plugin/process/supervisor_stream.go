// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// supervision runs the host's side of the Supervise stream for one generation. It sends
// heartbeats and keeps the plugin's latest reports.
type supervision struct {
	cancel      context.CancelFunc
	tasks       sync.WaitGroup
	streamEnded chan struct{} // closed when the stream has ended
	err         error         // the stream's error; valid once streamEnded is closed
	updated     chan struct{} // signals a new report

	lastAnsweredBeat atomic.Uint64
	discarded        atomic.Uint64 // total messages that the plugin has discarded

	mu            sync.Mutex
	link          *transportpb.LinkState
	stats         map[uint32]*transportpb.SubscriptionStats // the latest stats, by registration ID
	resume        []byte
	resumePending bool // takeResume has not returned the latest state yet
}

func newSupervision(g Generation) *supervision {
	ctx, cancel := context.WithCancel(context.Background())
	m := &supervision{cancel: cancel, streamEnded: make(chan struct{}), updated: make(chan struct{}, 1)}
	stream, err := g.Link().Supervise(ctx)
	if err != nil {
		m.err = err
		close(m.streamEnded)
		return m
	}
	m.tasks.Go(func() { m.receive(stream) })
	if h, ok := g.(heartbeater); ok {
		m.tasks.Go(func() { m.sendHeartbeats(ctx, stream, h) })
	}
	return m
}

func (m *supervision) stop() {
	m.cancel()
	m.tasks.Wait()
}

func (m *supervision) receive(stream link.SuperviseStream) {
	defer close(m.streamEnded)
	for {
		r, err := stream.Recv()
		if err != nil {
			m.err = err
			return
		}
		switch part := r.GetPart().(type) {
		case *transportpb.SuperviseResponse_Beat:
			m.lastAnsweredBeat.Store(part.Beat)
		case *transportpb.SuperviseResponse_Link:
			m.mu.Lock()
			m.link = part.Link
			m.mu.Unlock()
			monitor.Signal(m.updated)
		case *transportpb.SuperviseResponse_Lost:
			m.discarded.Store(part.Lost)
			monitor.Signal(m.updated)
		case *transportpb.SuperviseResponse_Stats:
			m.putStats(part.Stats)
			monitor.Signal(m.updated)
		case *transportpb.SuperviseResponse_Resume:
			m.mu.Lock()
			m.resume, m.resumePending = part.Resume, true
			m.mu.Unlock()
			monitor.Signal(m.updated)
		}
	}
}

func (m *supervision) takeLink() *transportpb.LinkState {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.link
	m.link = nil
	return l
}

func (m *supervision) takeResume() ([]byte, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ok := m.resumePending
	m.resumePending = false
	return m.resume, ok
}

// sendHeartbeats sets the plugin's log level and then sends heartbeats. It kills a
// plugin that misses too many.
func (m *supervision) sendHeartbeats(ctx context.Context, stream link.SuperviseStream, h heartbeater) {
	interval, maxMissed, level := h.Heartbeats()
	err := stream.Send(&transportpb.SuperviseRequest{Part: &transportpb.SuperviseRequest_LogLevel{LogLevel: level}})
	if err != nil || interval <= 0 {
		return // the method receive reports the stream's error
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	counter := heartbeatCounter{interval: interval, lastTick: time.Now()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.streamEnded:
			return
		case <-ticker.C:
		}
		if counter.tick(time.Now(), m.lastAnsweredBeat.Load()) >= maxMissed {
			h.KillHung()
			return
		}
		counter.sent++
		if err := stream.Send(&transportpb.SuperviseRequest{Part: &transportpb.SuperviseRequest_Beat{Beat: counter.sent}}); err != nil {
			return
		}
	}
}

// heartbeatCounter counts missed heartbeats. It ignores ticks during which the host was
// suspended, because otherwise resuming the host would kill every plugin.
type heartbeatCounter struct {
	interval     time.Duration
	lastTick     time.Time
	sent         uint64
	lastAnswered uint64
	missed       int
}

// tick records a tick and returns the number of consecutive missed heartbeats.
func (c *heartbeatCounter) tick(now time.Time, answered uint64) int {
	hostWasRunning := now.Sub(c.lastTick) < 2*c.interval
	c.lastTick = now
	switch {
	case answered > c.lastAnswered || answered == c.sent:
		c.lastAnswered, c.missed = answered, 0
	case hostWasRunning:
		c.missed++
	}
	return c.missed
}

// streamEndExitTimeout is how long a process may take to exit after its Supervise stream ends.
const streamEndExitTimeout = 250 * time.Millisecond

// waitForExit waits briefly for the process to exit if its stream has ended.
func (m *supervision) waitForExit(g Generation) {
	if monitor.Closed(m.streamEnded) {
		monitor.AwaitFor(context.Background(), g.Done(), streamEndExitTimeout)
	}
}

// maxStats limits the registration IDs whose stats are kept, so that a faulty plugin cannot exhaust memory.
const maxStats = 1 << 16

func (m *supervision) putStats(stats *transportpb.SubscriptionStats) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stats == nil {
		m.stats = make(map[uint32]*transportpb.SubscriptionStats)
	}
	if id := stats.GetRegistration(); id < maxStats {
		m.stats[id] = stats
	}
}

func (m *supervision) takeStats() map[uint32]*transportpb.SubscriptionStats {
	m.mu.Lock()
	defer m.mu.Unlock()
	stats := m.stats
	m.stats = nil
	return stats
}

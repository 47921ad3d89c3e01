// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	heartbeatInterval = 250 * time.Millisecond
	// heartbeatTimeout is how long a heartbeat may go unanswered before the plugin
	// counts as hung. It matches a real host's timeout. The suite extends it on a busy
	// machine.
	heartbeatTimeout = 5 * time.Second
	// statsDelay is how long to wait for stats. Package driver takes its second backlog count after five seconds.
	statsDelay = 8 * time.Second
)

// supervision is the Supervise stream of a process.
type supervision struct {
	stream link.SuperviseStream
	sendMu sync.Mutex

	mu           sync.Mutex
	changed      chan struct{} // closed after each heartbeat reply
	sent         uint64
	answered     uint64
	badReply     string    // describes the first reply with an invalid number
	waitingSince time.Time // start of the wait for the oldest unanswered heartbeat
}

// supervise opens the Supervise stream and starts to send heartbeats and read replies.
func (p *Process) supervise() {
	s, err := p.link.Supervise(p.ctx)
	if err != nil {
		p.t.failf(fixCall, "the Supervise stream could not be opened: %v", err)
		return
	}
	hb := &p.heartbeats
	hb.stream, hb.changed, hb.waitingSince = s, make(chan struct{}), time.Now()
	p.superviseWG.Go(func() {
		tick := time.NewTicker(heartbeatInterval)
		defer tick.Stop()
		for p.sendHeartbeat() {
			select {
			case <-tick.C:
			case <-p.ctx.Done():
				return
			}
		}
	})
	p.superviseWG.Go(func() {
		for {
			r, err := s.Recv()
			if err != nil {
				if p.isUnexpected(err) {
					p.t.failf(fixStreamOpen, "the Supervise stream ended before the host stopped the plugin: %v", err)
				}
				return
			}
			p.handleSupervise(r)
		}
	})
}

// sendHeartbeat sends the next heartbeat, and fails the case if an earlier one is
// overdue. It returns false once the stream has ended.
func (p *Process) sendHeartbeat() bool {
	hb := &p.heartbeats
	hb.sendMu.Lock()
	defer hb.sendMu.Unlock()
	hb.mu.Lock()
	if hb.sent == hb.answered {
		hb.waitingSince = time.Now()
	} else if waited := time.Since(hb.waitingSince); waited > heartbeatTimeout && waited > scaleByLoad(heartbeatTimeout) && !p.isStopping() {
		p.t.failf(fixHeartbeat, "heartbeat %d was not answered within %v; a host would kill the plugin as hung", hb.answered+1, waited.Round(time.Millisecond))
		hb.waitingSince = time.Now()
	}
	hb.sent++
	n := hb.sent
	hb.mu.Unlock()
	return hb.stream.Send(&transportpb.SuperviseRequest{Part: &transportpb.SuperviseRequest_Beat{Beat: n}}) == nil
}

// handleSupervise handles a heartbeat reply, a link state, stats or resume state.
func (p *Process) handleSupervise(r *transportpb.SuperviseResponse) {
	hb := &p.heartbeats
	switch part := r.GetPart().(type) {
	case *transportpb.SuperviseResponse_Beat:
		hb.mu.Lock()
		defer hb.mu.Unlock()
		n := part.Beat
		if hb.badReply == "" && (n > hb.sent || n < hb.answered || n == 0) {
			hb.badReply = fmt.Sprintf("got a reply to heartbeat %d, want a number from %d to %d", n, max(hb.answered, 1), hb.sent)
		}
		n = min(n, hb.sent)
		if n > hb.answered {
			hb.answered, hb.waitingSince = n, time.Now()
		}
		close(hb.changed)
		hb.changed = make(chan struct{})
	case *transportpb.SuperviseResponse_Link:
		p.mu.Lock()
		defer p.mu.Unlock()
		p.linkStates = append(p.linkStates, part.Link)
		close(p.changed)
		p.changed = make(chan struct{})
	case *transportpb.SuperviseResponse_Stats:
		p.mu.Lock()
		defer p.mu.Unlock()
		p.stats = part.Stats
		close(p.changed)
		p.changed = make(chan struct{})
	case *transportpb.SuperviseResponse_Resume:
		p.t.saveResume(part.Resume)
	}
}

// Ping sends a heartbeat and reports whether the plugin answers within
// heartbeatTimeout.
func (p *Process) Ping() bool {
	hb := &p.heartbeats
	if hb.stream == nil || !p.sendHeartbeat() {
		return false
	}
	hb.mu.Lock()
	want := hb.sent
	hb.mu.Unlock()
	ctx, cancel := context.WithTimeout(p.t.Ctx, scaleByLoad(heartbeatTimeout))
	defer cancel()
	changed := func() <-chan struct{} {
		hb.mu.Lock()
		defer hb.mu.Unlock()
		return hb.changed
	}
	return eventually(ctx, changed, func() bool {
		hb.mu.Lock()
		defer hb.mu.Unlock()
		return hb.answered >= want
	})
}

// SetLogLevel sets the plugin's log level.
func (p *Process) SetLogLevel(level string) {
	hb := &p.heartbeats
	hb.sendMu.Lock()
	defer hb.sendMu.Unlock()
	if hb.stream == nil {
		return
	}
	if err := hb.stream.Send(&transportpb.SuperviseRequest{Part: &transportpb.SuperviseRequest_LogLevel{LogLevel: level}}); err != nil {
		p.t.failf(fixStreamOpen, "could not send the log level on the Supervise stream: %v", err)
	}
}

func (p *Process) isStopping() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stopping
}

// nextChange returns a channel that is closed when the next link state or stats arrive.
func (p *Process) nextChange() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// waitUpTo reports whether ok returns true within timeout. It rechecks whenever a link state or stats arrive.
func (p *Process) waitUpTo(timeout time.Duration, ok func() bool) bool {
	ctx, cancel := context.WithTimeout(p.t.Ctx, timeout)
	defer cancel()
	return eventually(ctx, p.nextChange, ok)
}

// awaitStats reports whether the latest stats satisfy ok within timeout.
func (p *Process) awaitStats(timeout time.Duration, ok func(*transportpb.SubscriptionStats) bool) bool {
	return p.waitUpTo(timeout, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.stats != nil && ok(p.stats)
	})
}

// statsTimeout returns how long to wait for stats. The wait is limited, because a plugin need not send any.
func (t *Trial) statsTimeout() time.Duration { return min(scaleByLoad(statsDelay), t.Subject.Wait) }

// connectionDrops counts the link states that reported a lost connection.
func (p *Process) connectionDrops() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range p.linkStates {
		if i > 0 && p.linkStates[i-1].GetUp() && !s.GetUp() {
			n++
		}
	}
	return n
}

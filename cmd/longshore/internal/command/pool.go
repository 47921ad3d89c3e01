// SPDX-License-Identifier: Apache-2.0

package command

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// The delays between starts during an outage.
const (
	firstStartDelay   = 500 * time.Millisecond
	longestStartDelay = 5 * time.Second
)

// Pool runs a persistent command. It keeps one process for each concurrent call
// of Run, and starts them on demand.
//
// Once any process has replied, the command is known to work. If a later one exits or times out
// before it reads, that is an outage, such as that of a database. Calls then share the processes that
// are still running, or fail at once if there are none. Meanwhile the pool starts one process at a
// time, until one reads its input.
type Pool struct {
	Command *Command
	// NoOutages makes every failed start an ErrStart, for a job that must end instead of waiting.
	NoOutages bool

	mu          monitor.Monitor
	idle        []*worker
	running     int  // the processes that have started, both idle and busy
	knownToWork bool // a process has replied
	closed      bool

	down           error // the latest failed start of the current outage, or nil
	restarts       sync.WaitGroup
	cancelRestarts context.CancelFunc // nil before the first outage
}

// Run sends a message to a process and returns the reply's headers and payload. The
// payload is nil if the reply has none. Run returns the same errors as [Command.Run],
// a [*ReplyError], or a [*hostlink.HandlerDownError] during an outage.
func (p *Pool) Run(ctx context.Context, in Input) (core.Message, error) {
	// The loop cannot spin: each turn uses up an idle process, or leaves the next start to the backoff.
	for {
		w, err := p.acquire(ctx)
		if err != nil {
			return core.Message{}, err
		}
		out, err := p.runIn(ctx, w, in)
		switch {
		case errors.Is(err, errRunAgain):
		case (errors.Is(err, ErrStart) || errors.Is(err, ErrBusy)) && p.noteFailedStart(in, err):
		case p.Command.ReturnOutput && len(out.Payload) > maxPayload:
			return core.Message{}, p.Command.outputTooLargeError(len(out.Payload))
		default:
			return out, err
		}
	}
}

// Close stops the idle processes and waits for them. A busy one is stopped when its
// call of Run returns.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	if p.cancelRestarts != nil {
		p.cancelRestarts()
	}
	p.mu.Unlock()
	p.restarts.Wait()

	p.mu.Lock()
	idle := p.idle
	p.idle = nil
	p.running -= len(idle)
	p.mu.Notify()
	p.mu.Unlock()
	var wg sync.WaitGroup
	for _, w := range idle {
		wg.Go(func() { w.stop(exitGrace) })
	}
	wg.Wait()
}

// acquire returns an idle process, or nil if the caller should start one. During an outage, it waits
// for a busy process, and fails if there is none.
func (p *Pool) acquire(ctx context.Context) (w *worker, err error) {
	waitErr := p.mu.Wait(ctx, func() bool {
		if last := len(p.idle) - 1; last >= 0 {
			w, p.idle, err = p.idle[last], p.idle[:last], nil
			return true
		}
		err = p.down
		return p.down == nil || p.running == 0
	})
	return w, cmp.Or(waitErr, err)
}

// runIn sends a message to w, or to a new process if w is nil. It keeps the process if that is still running.
func (p *Pool) runIn(ctx context.Context, w *worker, in Input) (out core.Message, err error) {
	isNew := w == nil
	if isNew {
		if w, err = startWorker(p.Command, in); err != nil {
			return out, err
		}
	}
	out, err = w.exchange(ctx, in)

	p.mu.Lock()
	if !isNew {
		p.running--
	}
	p.keep(w)
	closed := p.closed
	p.mu.Unlock()
	if closed {
		p.Close()
	}
	return out, err
}

// keep makes a process idle, unless it has stopped. The caller holds the lock.
func (p *Pool) keep(w *worker) {
	if !w.stopped {
		p.idle = append(p.idle, w)
		p.running++
		p.knownToWork = true
	}
	p.mu.Notify()
}

// noteFailedStart begins or continues an outage. It returns false if the pool tolerates none.
func (p *Pool) noteFailedStart(in Input, err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.knownToWork || p.NoOutages || p.closed {
		return false
	}
	if p.down == nil {
		ctx, cancel := context.WithCancel(context.Background())
		p.cancelRestarts = cancel
		p.restarts.Go(func() {
			defer cancel()
			p.restart(ctx, Input{Endpoint: in.Endpoint, Subscription: in.Subscription})
		})
	}
	p.down = &hostlink.HandlerDownError{Reason: err.Error(), Recovered: p.isUp}
	p.mu.After(func() {
		p.Command.Logger.Warn("messages wait for the command to start, and use no attempts", "error", err)
	})
	return true
}

// restart starts one process at a time, and ends the outage once one has started.
func (p *Pool) restart(ctx context.Context, in Input) {
	delays := backoff.Sequence{First: firstStartDelay, Limit: longestStartDelay}
	for backoff.Sleep(ctx, delays.Next()) {
		w, err := startWorker(p.Command, in)
		if err == nil {
			err = w.awaitStart(ctx)
		}
		if err != nil {
			p.noteFailedStart(in, err)
			continue
		}
		p.Command.Logger.Info("command has started again", "command", p.Command.Path)
		p.mu.Lock()
		p.down = nil
		p.keep(w)
		p.mu.Unlock()
		return
	}
}

// isUp reports whether a message could run now.
func (p *Pool) isUp() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.down == nil || p.running > 0
}

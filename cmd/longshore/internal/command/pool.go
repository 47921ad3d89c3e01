// SPDX-License-Identifier: Apache-2.0

package command

import (
	"context"
	"errors"
	"sync"

	"github.com/longshore-go/longshore/core"
)

// Pool runs a persistent command. It keeps one process for each concurrent call
// of Run, and starts them on demand.
type Pool struct {
	Command *Command

	mu     sync.Mutex
	idle   []*worker
	closed bool
}

// Run sends a message to a process and returns the reply's headers and payload. The
// payload is nil if the reply has none. Run returns the same errors as [Command.Run],
// or a [*ReplyError].
func (p *Pool) Run(ctx context.Context, in Input) (core.Message, error) {
	// The loop ends, because a newly started worker never returns errExitedIdle.
	for {
		w, err := p.get(in)
		if err != nil {
			return core.Message{}, err
		}
		out, err := w.exchange(ctx, in)
		if !w.stopped {
			p.put(w)
		}
		if p.Command.ReturnOutput && len(out.Payload) > maxPayload {
			return core.Message{}, p.Command.outputTooLargeError(len(out.Payload))
		}
		if !errors.Is(err, errExitedIdle) {
			return out, err
		}
	}
}

// Close stops the idle processes and waits for them. A busy one is stopped when its
// call of Run returns.
func (p *Pool) Close() {
	p.mu.Lock()
	idle := p.idle
	p.idle, p.closed = nil, true
	p.mu.Unlock()
	var wg sync.WaitGroup
	for _, w := range idle {
		wg.Go(func() { w.stop(exitGrace) })
	}
	wg.Wait()
}

func (p *Pool) get(in Input) (*worker, error) {
	p.mu.Lock()
	if last := len(p.idle) - 1; last >= 0 {
		w := p.idle[last]
		p.idle = p.idle[:last]
		p.mu.Unlock()
		return w, nil
	}
	p.mu.Unlock()
	w, err := startWorker(p.Command, subscriptionEnvironment(p.Command.Env, in))
	if err != nil {
		return nil, p.Command.startError(err)
	}
	return w, nil
}

func (p *Pool) put(w *worker) {
	p.mu.Lock()
	p.idle = append(p.idle, w)
	closed := p.closed
	p.mu.Unlock()
	if closed {
		p.Close()
	}
}

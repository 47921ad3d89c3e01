// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// troubledRuns is how many runs of a message can be slow or fail, so that each message ends.
const troubledRuns = 4

// longWait is the length of a long handler run or retry delay. A false stall would show in it.
const longWait = stallAfter + stallSlack

var (
	errHandler    = errors.New("the handler failed")
	errWholeBatch = errors.New("the whole batch failed")
	errDead       = errors.New("the process is dead")
)

type delivery = *host.Message[[]byte]

// handlerRun is one message in a handler.
type handlerRun struct {
	name   string
	length time.Duration
	err    error
}

func (p *process) handle(ctx context.Context, m delivery) error {
	return p.handleBatch(ctx, []delivery{m})[0]
}

// writeEffect adds a message's work to the inbox transaction. The work of a failed run must not commit.
func (p *process) writeEffect(ctx context.Context, m delivery, result error) error {
	name := string(m.Value)
	memjournal.OnCommit(ctx, func() {
		if result != nil {
			name += " from a failed run" // the history reports a message that was never published
		}
		p.w.lockAndRecord(history.Event{Kind: history.Effect, Process: p.name, Message: name})
		if p.effects != nil {
			p.w.commit("effect-"+name, effectQueue)
		}
	})
	if p.effects == nil {
		return result
	}
	return cmp.Or(result, p.effects.PublishWith(m, []byte("effect-"+name)))
}

// handleBatch honours its context. If the process is frozen, it starts at the thaw.
func (p *process) handleBatch(ctx context.Context, batch []delivery) []error {
	p.awaitThaw()
	runs := make([]handlerRun, len(batch))
	var length time.Duration
	for i, m := range batch {
		runs[i] = p.start(ctx, m)
		length = max(length, runs[i].length)
	}
	var interruption error
	if !sleep(ctx, length) {
		interruption = context.Cause(ctx)
	}
	p.awaitThaw()
	if p.w.failsAsAWhole(runs) {
		for i := range runs {
			runs[i].err = errWholeBatch
		}
	}
	errs := make([]error, len(batch))
	for i, m := range batch {
		errs[i] = p.finish(m, runs[i], interruption)
		if errs[i] == nil && p.output != nil {
			errs[i] = p.output.PublishWith(m, m.Value)
		}
		if p.w.Inbox {
			errs[i] = p.writeEffect(ctx, m, errs[i])
		}
	}
	return errs
}

// failsAsAWhole reports whether an inbox batch returns an error for every message, as after a
// failed bulk statement. That must cost none of them an attempt.
func (w *world) failsAsAWhole(runs []handlerRun) bool {
	failed := slices.DeleteFunc(slices.Clone(runs), func(r handlerRun) bool {
		return r.err != errHandler //nolint:errorlint // a wrapped one is an explicit outcome
	})
	if !w.Inbox || len(runs) == 1 || len(failed) == 0 {
		return false
	}
	return len(failed) == len(runs) || w.dice.of("whole batch").of(failed[0].name).chance(0.3)
}

// start records the start of a run, and draws its length and result.
func (p *process) start(ctx context.Context, m delivery) handlerRun {
	w, r := p.w, handlerRun{name: string(m.Value)}
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.life.Err() != nil {
		return r
	}
	p.handlers++
	w.runs[r.name]++
	w.record(history.Event{Kind: history.Started, Process: p.name, Message: r.name})
	if ctx.Err() == nil {
		w.owners.checkStart(p, r.name)
	}
	d := w.dice.of("run").of(r.name).at(w.runs[r.name])
	if d.of("takes time").chance(0.8) {
		r.length = d.of("length").duration(w.load.Longest/30, w.load.Longest)
	}
	if w.runs[r.name] > troubledRuns {
		return r
	}
	if d.of("slow").chance(w.load.Slow) {
		r.length = d.of("length").duration(time.Second, 16*time.Second)
	}
	switch {
	case d.of("fails").chance(w.load.Failures):
		r.err = errHandler
	case d.of("snoozes").chance(w.load.Snoozes):
		r.err = host.Snooze(d.of("snooze").duration(10*time.Millisecond, longestBackoff), nil)
	}
	switch {
	case w.runs[r.name] > 1:
	case r.name == w.load.LongRun:
		r.length = longWait
	case r.name == w.load.LongDelay:
		r.err = host.RetryAfter(longWait, errHandler)
		w.activeUntil = max(w.activeUntil, w.now()+r.length+longWait)
	}
	return r
}

// finish records the end of a run, and returns its result.
func (p *process) finish(m delivery, r handlerRun, interruption error) error {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.life.Err() != nil {
		return errDead
	}
	p.handlers--
	w.activeUntil = max(w.activeUntil, w.now())
	w.failed[r.name] = w.failed[r.name] || interruption == nil && r.err != nil && !errors.Is(r.err, errWholeBatch)
	e := history.Event{Kind: history.Finished, Process: p.name, Message: r.name}
	switch {
	case interruption != nil:
		r.err, e.Outcome, e.Text = interruption, history.Failed, interruption.Error()
		w.owners.interrupted = true
	case errors.Is(r.err, errHandler) && w.discards:
		e.Outcome = history.Dropped
	case errors.Is(r.err, errHandler) && m.Last():
		e.Outcome = history.GaveUp
	case r.err != nil:
		e.Outcome, e.Text = history.Failed, r.err.Error()
	}
	w.record(e)
	return r.err
}

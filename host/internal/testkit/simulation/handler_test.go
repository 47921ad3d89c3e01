// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// troubledRuns is how many runs of a message can be slow or fail. Later runs succeed, so every message ends.
const troubledRuns = 4

// longWait is a handler run or retry delay that is long enough for a host to mistake it for a stall.
const longWait = stallAfter + stallSlack

var (
	errHandler    = errors.New("the handler failed")
	errSpecial    = errors.New("the handler failed in a way that has a rule of its own")
	errWholeBatch = errors.New("the whole batch failed")
	errDead       = errors.New("the process is dead")
)

type delivery = *host.Message[[]byte]

// handlerRun is one run of the handler for one message.
type handlerRun struct {
	name   string
	batch  int // for history.Event.Batch
	began  time.Duration
	length time.Duration
	err    error
	delay  time.Duration // the long retry delay that err requests; it starts when the whole batch ends
	snooze bool          // err is a snooze
	hangs  bool          // the run blocks until the test ends the endless fault

	script   script
	buffered *change // without the inbox: the scheduled message that the host should store after this run
}

func (p *process) handle(ctx context.Context, m delivery) error {
	err := p.handleBatch(ctx, []delivery{m})[0]
	if p.w.Special == "panic" && errors.Is(err, errSpecial) {
		panic(err)
	}
	return err
}

func (p *process) reply(ctx context.Context, m delivery) ([]byte, error) {
	return m.Value, p.handle(ctx, m)
}

// handlerOf returns the handler of one type of message.
func (p *process) handlerOf(kind string) host.Handler[[]byte] {
	return func(ctx context.Context, m delivery) error {
		if name := nameIn(m.Value); p.w.byName[name].kind != kind {
			p.w.lockAndFail(name, name+" went to the handler of type "+kind)
		}
		return p.handle(ctx, m)
	}
}

// writeEffect adds a message's work to the inbox transaction. The work of a failed run must not commit.
func (p *process) writeEffect(ctx context.Context, m delivery, result error) error {
	name, effects := nameIn(m.Value), p.publishers[effectQueue]
	memjournal.OnCommit(ctx, func() {
		if result != nil {
			name += " from a failed run" // the history check then fails, because no such message was published
		}
		p.w.lockAndRecord(history.Event{Kind: history.Effect, Process: p.name, Message: name})
		if effects != nil {
			p.w.commit("effect-"+name, effectQueue)
		}
	})
	if effects == nil {
		return result
	}
	return cmp.Or(result, effects.PublishWith(m, []byte("effect-"+name)))
}

// handleBatch runs the simulated handler, and stops when ctx ends. In a frozen process it starts only after
// the freeze, unless a Timeout is already running.
func (p *process) handleBatch(ctx context.Context, batch []delivery) []error {
	if p.w.Timeout == 0 {
		p.awaitThaw()
	}
	call := p.beginCall()
	defer p.w.locked(func() { p.calls-- })
	p.trigger(handlerCall)
	runs := make([]handlerRun, len(batch))
	var length time.Duration
	for i, m := range batch {
		runs[i] = p.start(ctx, m, call)
		length = max(length, runs[i].length)
	}
	if p.w.Inbox {
		p.runInInbox(ctx, batch, runs)
	} else {
		p.runWithoutInbox(batch, runs)
	}
	if runs[0].hangs {
		select {
		case <-ctx.Done():
		case <-p.w.lifted:
		}
	}
	var interruption error
	if !sleep(ctx, length) {
		interruption = context.Cause(ctx)
	}
	if errors.Is(interruption, host.ErrReassigned) {
		p.w.owners.noteCancelled(p, runs)
	}
	p.awaitThaw()
	if p.w.failsAsAWhole(runs) {
		for i := range runs {
			runs[i].err, runs[i].snooze = errWholeBatch, false
		}
	}
	errs := make([]error, len(batch))
	for i, m := range batch {
		errs[i] = p.w.askForDelay(p.finish(m, runs[i], interruption))
		if errs[i] == nil && p.w.Output == "publish" {
			errs[i] = p.publishers[p.w.outputOf(runs[i].name)].PublishWith(m, m.Value)
		}
		if p.w.Inbox {
			errs[i] = p.writeEffect(ctx, m, errs[i])
		} else if errs[i] == nil {
			p.w.noteSuccess(runs[i])
		}
	}
	return errs
}

// beginCall counts a handler call, and returns its number for history.Event.Batch.
func (p *process) beginCall() (batch int) {
	w := p.w
	var probing bool
	w.locked(func() { probing = p.probeAt > 0 })
	if probing {
		w.noteUnfetched()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p.calls++
	if w.Batch == 0 {
		return 0
	}
	w.batches++
	return w.batches
}

// failsAsAWhole reports whether an inbox batch returns an error for every message, as after a
// failed bulk statement. Such a failure must not count as an attempt for any message.
func (w *world) failsAsAWhole(runs []handlerRun) bool {
	failed := slices.DeleteFunc(slices.Clone(runs), func(r handlerRun) bool {
		return r.err != errHandler //nolint:errorlint // a wrapped one is an explicit outcome
	})
	if !w.Inbox || len(runs) == 1 || len(failed) == 0 {
		return false
	}
	return len(failed) == len(runs) || w.dice.of("whole batch").of(failed[0].name).chance(0.3)
}

// start records the start of a handler run, and picks its duration and result at random.
func (p *process) start(ctx context.Context, m delivery, batch int) handlerRun {
	w, r := p.w, handlerRun{name: nameIn(m.Value)}
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.life.Err() != nil {
		return r
	}
	p.handlers++
	w.runs[r.name]++
	w.record(history.Event{Kind: history.Started, Process: p.name, Message: r.name, Batch: batch})
	p.noteProbe(r.name, m.Last())
	if !p.uncounted || !w.Inbox { // a replica that a move counted as dead may still finish an inbox transaction that it had begun
		p.checkNotHalted("starts", r.name)
	}
	w.checkSharedRate(r.name)
	if ctx.Err() == nil {
		w.owners.checkStart(p, r.name)
	}
	if deadline, ok := ctx.Deadline(); w.Timeout > 0 && (!ok || time.Until(deadline) > w.Timeout) {
		w.fail(r.name, fmt.Sprintf("the context of %s does not end within the Timeout", r.name))
	}
	if r.name == w.endless.Message && !w.isLifted() {
		r = w.endless.run()
	} else {
		r = w.drawRun(r.name)
	}
	r.began, r.batch = w.now(), batch
	if r.hangs {
		p.hanging++
	}
	for _, s := range w.injected {
		switch {
		case s.ended < forever:
		case s.kind == hang && s.replica == p.replica, s.kind == largeHang && w.byName[r.name].padding == hugePayload:
			r.length = max(r.length, s.from+s.length-w.now())
		case s.kind == dependency && (s.replica == p.replica || s.replica == everyReplica):
			r.err = errHandler
		}
	}
	return r
}

// drawRun picks the duration and result of a message's current run. The caller holds w.mu.
func (w *world) drawRun(name string) handlerRun {
	r, d := handlerRun{name: name}, w.dice.of("run").of(name).at(w.runs[name])
	if w.load.LongRun == "" { // with the inbox, a long run would lock a schedule name long enough to cause a stall
		r.script = w.handlerScript(name)
	}
	if d.of("takes time").chance(0.8) {
		r.length = d.of("length").duration(w.load.Longest/30, w.load.Longest)
	}
	if w.runs[name] > troubledRuns {
		return r
	}
	if d.of("slow").chance(w.load.Slow) {
		r.length = d.of("length").duration(time.Second, 16*time.Second)
	}
	switch fails := d.of("fails").chance(w.load.Failures); {
	case w.runs[name] == 1 && name == w.load.LongDelay:
		r.err, r.delay = host.RetryAfter(longWait, errHandler), longWait
	case w.isMoveNear() && w.load.Failures > 0 && w.Backoff > 0 && d.of("waits long").chance(0.3):
		r.delay = d.of("delay").duration(shortestMovedDelay, longestMovedDelay)
		r.err = host.RetryAfter(r.delay, errHandler)
	case fails && w.Special != "none" && d.of("special").chance(0.4):
		r.err = errSpecial
	case fails:
		r.err = errHandler
	case d.of("snoozes").chance(w.load.Snoozes):
		r.err, r.snooze = host.Snooze(d.of("snooze").duration(10*time.Millisecond, longestBackoff), nil), true
	}
	if w.runs[name] == 1 && name == w.load.LongRun {
		r.length = longWait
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
	if r.hangs {
		p.hanging--
	}
	w.activeUntil = max(w.activeUntil, w.now()+r.delay)
	w.noteDelay(r.name, r.delay)
	w.noteLostTransaction(r)
	w.noteNameUse(r)
	if interruption != nil {
		r.err, r.snooze = interruption, false
	}
	e := history.Event{Kind: history.Finished, Process: p.name, Message: r.name, Batch: r.batch}
	if r.err != nil {
		e.Outcome, e.Text = history.Failed, r.err.Error()
	}
	e.Interrupted = interruption != nil && !errors.Is(interruption, context.DeadlineExceeded)
	if r.err != nil && !e.Interrupted {
		e.Outcome = w.judgeFailure(m, r)
	}
	w.record(e)
	w.attempts[r.name] = append(w.attempts[r.name], attempt{
		number: int(m.Attempt()), span: span{r.began, w.now()}, failed: errors.Is(r.err, errHandler), delay: r.delay,
		process: p.name, retried: e.Outcome == history.Failed && !e.Interrupted, snoozed: r.snooze,
	})
	return r.err
}

// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

var errRollBack = errors.New("the application rolls back")

// caller schedules and cancels messages in one of three ways: directly, in a transaction or in a handler.
type caller struct {
	name     string
	schedule func(payload []byte, opts ...host.SendOption) error
	cancel   func(name string) (bool, error)
}

// call makes the i-th schedule or cancel call of a script. It returns the change, not yet marked as applied.
func (w *world) call(by caller, s script, i int) (c *change, err error) {
	c = &change{name: s.name, by: by.name, span: span{from: w.now()}}
	var made step
	if delay := s.calls[i]; delay == cancel {
		made.found, err = by.cancel(s.name)
	} else {
		made.timer = w.newTimer(delay)
		opts := []host.SendOption{pick(s.dice.of("option").at(i), host.WithDelay(delay), host.WithSendAt(time.Now().Add(delay)))}
		if s.name != "" {
			opts = append(opts, host.WithScheduleName(s.name))
		}
		err = by.schedule([]byte(made.timer.id), opts...)
	}
	made.failed = err != nil
	c.steps, c.to = []step{made}, w.now()
	w.lockAndRecord(history.Event{Kind: history.Note, Process: by.name, Text: fmt.Sprintf("%q: %v, error %v", s.name, made, err)})
	return c, err
}

func (w *world) newTimer(delay time.Duration) *timer {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := &timer{id: fmt.Sprint("timer-", len(w.timers)+1), due: w.now() + delay}
	w.timers[t.id] = t
	return t
}

func (w *world) addChange(c *change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changes = append(w.changes, c)
}

func (w *world) runAppScript(e appScript) {
	w.sleepUntil(e.at)
	var p *process
	if running := w.processes(); len(running) > 0 {
		p = pick(e.dice.of("process"), running...)
	}
	if e.inTx {
		w.runInTx(e, p)
	} else if p != nil {
		p.runAlone(e.script)
	}
}

// runAlone makes the script's calls outside any transaction. Some time out before the journal answers.
func (p *process) runAlone(s script) {
	ctx, stop := context.WithTimeout(p.life, pick(s.dice.of("timeout"), 10*time.Millisecond, time.Minute, time.Minute, time.Minute))
	defer stop()
	by := caller{
		name:   p.name,
		cancel: func(name string) (bool, error) { return p.host.CancelScheduled(ctx, name) },
		schedule: func(payload []byte, opts ...host.SendOption) error {
			_, err := p.publishers[timerQueue].Publish(ctx, payload, opts...)
			return err
		},
	}
	for i := range s.calls {
		if !p.awaitThaw() {
			return
		}
		c, err := p.w.call(by, s, i)
		c.takeEffect(err)
		p.w.addChange(c)
	}
}

// runInTx makes the calls in an application's transaction. p may be nil.
func (w *world) runInTx(e appScript, p *process) {
	ctx, whole := context.Background(), &change{name: e.name, by: "a transaction", span: span{from: w.now()}}
	err := w.db.Transact(func(tx host.Tx) error {
		by := caller{
			name:   whole.by,
			cancel: func(name string) (bool, error) { return host.CancelScheduledTx(ctx, tx, name) },
			schedule: func(payload []byte, opts ...host.SendOption) error {
				if p != nil && e.dice.of("has host").chance(0.5) {
					return p.publishers[timerQueue].PublishTx(ctx, tx, payload, opts...)
				}
				return host.PublishTx(ctx, tx, core.Destination{Endpoint: endpointName, Name: timerQueue}, payload, opts...)
			},
		}
		for i := range e.calls {
			c, err := w.call(by, e.script, i)
			if err != nil {
				return err
			}
			whole.extend(c)
		}
		time.Sleep(e.hold)
		if e.rollsBack {
			return errRollBack
		}
		return nil
	})
	if err == nil {
		whole.effect, whole.span = applied, span{w.now(), w.now()}
	}
	if len(whole.steps) > 0 {
		w.addChange(whole)
	}
}

// handlerCaller returns the caller with which m's handler schedules messages. The handler ignores the errors,
// so that they do not change the result that was picked for its run.
func (p *process) handlerCaller(m delivery) caller {
	return caller{
		name:   p.name + " handling " + nameIn(m.Value),
		cancel: func(name string) (bool, error) { return host.CancelScheduledWith(m, name) },
		schedule: func(payload []byte, opts ...host.SendOption) error {
			return p.publishers[reminderQueue].PublishWith(m, payload, opts...)
		},
	}
}

// runInInbox makes the schedule and cancel calls of a batch. They take effect only if its transaction commits.
func (p *process) runInInbox(ctx context.Context, batch []delivery, runs []handlerRun) {
	w, byName := p.w, make(map[string]*change)
	for member, r := range runs {
		for i := range r.script.calls {
			c, err := w.call(p.handlerCaller(batch[member]), r.script, i)
			switch whole := byName[c.name]; {
			case err != nil:
			case whole != nil:
				whole.extend(c)
			default:
				byName[c.name] = c
			}
		}
	}
	for _, whole := range byName {
		w.addChange(whole)
		memjournal.OnCommit(ctx, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			whole.effect, whole.span = applied, span{w.now(), w.now()}
		})
	}
}

// runWithoutInbox makes the schedule and cancel calls of a batch. A cancel takes effect at once. A scheduled
// message is buffered until the handler returns, and can be replaced or cancelled meanwhile.
func (p *process) runWithoutInbox(batch []delivery, runs []handlerRun) {
	w := p.w
	for member := range runs {
		r := &runs[member]
		for i, delay := range r.script.calls {
			c, err := w.call(p.handlerCaller(batch[member]), r.script, i)
			if delay != cancel {
				if err == nil {
					r.buffered = c
				}
				continue
			}
			for other := range runs {
				if b := runs[other].buffered; err == nil && b != nil && b.name == c.name {
					c.steps, runs[other].buffered = slices.Concat(b.steps, c.steps), nil
				}
			}
			c.takeEffect(err)
			w.addChange(c)
		}
	}
}

// noteSuccess records a successful run without the inbox, and the scheduled message that its host must now store.
func (w *world) noteSuccess(r handlerRun) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var t *timer
	if c := r.buffered; c != nil {
		t = c.steps[0].timer
		c.effect, c.span, t.buffered = unsure, span{w.now(), forever}, c
		w.changes = append(w.changes, c)
	}
	w.successes[r.name] = append(w.successes[r.name], t)
}

// noteNamed records that the journal has stored a named message. That matters only for handlers without the
// inbox, which cannot see the result. The caller holds w.mu.
func (w *world) noteNamed(id string) {
	if c := w.timers[id].buffered; c != nil && c.effect == unsure {
		c.effect, c.span = applied, span{w.now(), w.now()}
	}
}

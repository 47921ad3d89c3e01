// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	// deployPatience is how long the operator waits after a deploy, before going back to the old settings.
	deployPatience = 30 * time.Second
	// longestCut limits how long a replica is cut off, because a drain has to wait for that replica's messages.
	longestCut = 90 * time.Second
)

// mover acts as the operator of one move. It follows the guide for changing brokers, and never forces a step.
type mover struct {
	move
	w        *world
	number   int
	dice     dice
	ctx      context.Context // done once the move has taken too long
	from, to *site

	progress *sources.Progress // the most recently read progress
	refusal  error             // the error of the latest command
	late     *process          // the replica that was cut off from the journal, or nil
	endCut   func()
}

// runMoves makes the plan's moves, one after another.
func (w *world) runMoves() {
	for i, planned := range w.moves {
		w.sleepUntil(planned.At)
		ctx, stop := context.WithTimeout(context.Background(), 2*settleLimit)
		m := &mover{move: planned, w: w, number: i, dice: w.dice.of("mover").at(i), ctx: ctx, from: w.home, to: w.sites[planned.To]}
		m.run()
		stop()
	}
}

func (m *mover) run() {
	w := m.w
	m.reach(beginning)
	m.insist(func(s *sources.State) error { return s.Begin(endpointName, m.Limit) })
	end := w.beginFault(fault{kind: moving, replica: everyReplica})
	m.reach(draining)
	time.Sleep(m.dice.of("hesitation").duration(200*time.Millisecond, 6*time.Second))
	if m.Ending == finished {
		m.finish()
	} else {
		m.abort()
	}
	end()
	w.locked(func() { w.halted = false })
	m.reach(resuming)
	if m.ctx.Err() != nil {
		w.lockAndFail("", fmt.Sprintf("move %d does not end: %v, %+v", m.number, m.refusal, m.progress))
	}
	if m.late != nil {
		m.returnLate()
	}
}

func (m *mover) finish() {
	w := m.w
	w.locked(func() { w.producersAt = m.to })
	m.awaitDrain()
	m.reach(deploying)
	m.deploy(m.to)
	for m.ctx.Err() == nil && !m.tryFinish() {
		if !m.progress.Drained || m.progress.Check.Refused > 0 { // only a replica with the old settings can drain the old broker again
			m.deploy(m.from)
			m.awaitDrain()
		}
		m.deploy(m.to)
	}
	w.locked(func() {
		w.home = m.to
		m.from.abandoned = append(m.from.abandoned, span{w.now(), forever})
		if n := len(m.to.abandoned); n > 0 {
			m.to.abandoned[n-1].to = w.now()
		}
	})
	w.checkNothingLeft(m.from)
}

// tryFinish acts like longshore move finish.
func (m *mover) tryFinish() bool {
	ctx, stop := context.WithTimeout(m.ctx, deployPatience)
	defer stop()
	if !m.await(ctx, func(p *sources.Progress) bool { return p.Deployed }) {
		return false
	}
	m.try(func(s *sources.State) error {
		s.Moves[endpointName].CheckRequested = s.Now()
		return nil
	})
	m.await(ctx, func(p *sources.Progress) bool { return p.Checked })
	return m.try(func(s *sources.State) error { return s.Finish(endpointName, false) })
}

func (m *mover) abort() {
	if m.Ending != abortedEarly {
		m.awaitDrain()
	}
	m.reach(deploying)
	if m.Ending == rolledBack {
		m.deploy(m.to)
		time.Sleep(m.dice.of("regret").duration(time.Second, 10*time.Second))
		m.deploy(m.from)
	}
	m.insist(func(s *sources.State) error { return s.Abort(endpointName, false) })
}

// reach records that the move has entered stage s, and starts the faults that are timed to that stage.
func (m *mover) reach(s stage) {
	m.note(string(s))
	if reached := m.w.stages[moveStage{m.number, s}]; reached != nil {
		close(reached)
	}
	if m.Late == s {
		m.cutOff()
	}
}

func (m *mover) note(text string) {
	m.w.lockAndRecord(history.Event{Kind: history.Note, Text: fmt.Sprintf("MOVE from %v to %v: %s", m.from, m.to, text)})
}

// try runs a command, and reports whether it was accepted.
func (m *mover) try(command func(*sources.State) error) bool {
	_, m.refusal = sources.Update(context.Background(), m.w.db, command)
	return m.refusal == nil
}

// insist repeats a command until it is accepted or m.ctx ends.
func (m *mover) insist(command func(*sources.State) error) {
	for m.ctx.Err() == nil && !m.try(command) {
		time.Sleep(pollInterval)
	}
}

// await polls the move's progress until done is true or ctx ends, and reports whether done became true.
// If the move hits its limit on stored messages, await doubles the limit.
func (m *mover) await(ctx context.Context, done func(*sources.Progress) bool) bool {
	for sleep(ctx, pollInterval) {
		read := m.try(func(s *sources.State) (err error) {
			m.progress, err = s.Progress(endpointName)
			if err != nil || m.progress.Stored < m.progress.Limit {
				return err
			}
			return s.Begin(endpointName, 2*m.progress.Limit)
		})
		if read && done(m.progress) {
			return true
		}
	}
	return false
}

// awaitDrain waits until a fresh count shows the old broker as drained. An older count can miss the last messages.
func (m *mover) awaitDrain() {
	since := time.Now()
	if !m.await(m.ctx, func(p *sources.Progress) bool { return p.Drained && p.Subscriptions[0].Count.At.After(since) }) {
		return
	}
	m.note("drained")
	running := m.w.processes()
	m.w.locked(func() {
		m.w.halted = true
		for _, p := range running {
			p.uncounted = p.site == m.from && !slices.Contains(m.progress.OldReplicas, p.name)
		}
	})
}

// deploy restarts the replicas that still use another broker, except one that is cut off. These restarts do
// not count as faults, so they must not cause duplicates.
func (m *mover) deploy(to *site) {
	w := m.w
	for i := range w.replicas {
		var outdated *process
		w.locked(func() {
			r := &w.replicas[i]
			r.site = to
			if p := r.current; p != nil && p.site != to && !p.offJournal.Load() {
				outdated = p
			}
		})
		if outdated != nil {
			outdated.inject(fault{kind: restart, length: time.Millisecond})
			time.Sleep(m.dice.of("rollout").duration(10*time.Millisecond, 3*time.Second))
		}
	}
}

// cutOff cuts a replica off from the journal.
func (m *mover) cutOff() {
	running := m.w.processes()
	if len(running) == 0 {
		return
	}
	m.late = pick(m.dice.of("late"), running...)
	m.note(m.late.name + " is cut off from the journal")
	end := m.w.beginFault(fault{kind: journalFails, replica: m.late.replica, length: longestCut})
	m.late.offJournal.Store(true)
	m.endCut = sync.OnceFunc(func() {
		m.late.offJournal.Store(false)
		m.note(m.late.name + " returns")
		end()
	})
	time.AfterFunc(longestCut, m.endCut)
}

// returnLate reconnects the replica that was cut off. If the move was aborted, that replica must resume work.
func (m *mover) returnLate() {
	time.Sleep(m.dice.of("lateness").duration(10*time.Millisecond, 20*time.Second))
	m.endCut()
	if m.Ending == finished && m.late.life.Err() == nil {
		m.w.checkLateReplica(m.late)
		m.deploy(m.to)
	}
}

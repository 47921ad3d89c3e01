// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// triggerWait is how long a fault waits for the call that triggers it. After that, the fault begins anyway.
const triggerWait = 2 * time.Second

var errJournal = errors.New("injected journal failure")

// polls are the periodic journal calls. They have no latency unless a fault affects them.
var polls = []memjournal.Call{memjournal.CallStats, memjournal.CallReadOutbox, memjournal.CallReadNamed, memjournal.CallOther}

// inject waits for a fault's time, causes the fault, and returns when it is over.
func (w *world) inject(f fault) {
	if f.during.stage != "" {
		<-w.stages[f.during]
		f.at += w.now()
	}
	w.sleepUntil(f.at)
	if f.trigger != "" {
		w.awaitTrigger(&f)
	}
	w.lockAndRecord(history.Event{Kind: history.Note, Text: "FAULT: " + f.String()})
	defer w.beginFault(f)()
	switch {
	case f.kind == rebalance:
		for _, s := range w.sites {
			s.broker.Rebalance(inputQueue)
		}
	case f.kind == void:
		for _, s := range w.sites {
			s.broker.Void(inputQueue, true, nil)
		}
	case f.kind == dependency, f.kind == largeHang:
		time.Sleep(f.length) // handlers look up active faults in w.injected
	case f.kind == outage:
		w.takeBrokerDown(f.length)
	case f.kind == lostAcks:
		repair := w.breakBrokers(func(b *memory.Broker) func() {
			return b.FailSettles(inputQueue, memory.SettleFault{Status: memory.SettleDone})
		})
		time.Sleep(f.length)
		w.takeBrokerDown(time.Millisecond)
		repair()
	case f.queue != "":
		repair := w.breakDestination(f)
		time.Sleep(f.length)
		repair()
	case slices.Contains(journalFaults, f.kind):
		time.Sleep(f.length) // callJournal looks up active faults in the plan
	default:
		w.mu.Lock()
		p := w.replicas[f.replica].current
		w.mu.Unlock()
		if p != nil {
			p.inject(f)
		}
	}
}

// awaitTrigger waits for the call that triggers f, and directs f at the replica that made the call.
func (w *world) awaitTrigger(f *fault) {
	timer := time.NewTimer(triggerWait)
	defer timer.Stop()
	calls := w.calls[f.trigger]
	f.trigger = ""
	for range f.skips + 1 {
		select {
		case p := <-calls:
			if f.replica != everyReplica {
				f.replica = p.replica
			}
		case <-timer.C:
			return
		}
	}
}

// trigger starts the fault that is waiting for this kind of call, if there is one.
func (p *process) trigger(call memjournal.Call) {
	select {
	case p.w.calls[call] <- p:
	default:
	}
}

func (w *world) takeBrokerDown(length time.Duration) {
	count := func(change int) int {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.outages += change
		return w.outages
	}
	count(1)
	for _, s := range w.sites {
		s.broker.Down()
	}
	time.Sleep(length)
	if count(-1) == 0 {
		w.locked(func() { w.brokerUpAt = w.now() })
		for _, s := range w.sites {
			s.leases.Restart()
			s.broker.Up()
		}
	}
}

func (p *process) inject(f fault) {
	w := p.w
	switch f.kind {
	case freeze, cutOff:
		p.stall(f)
		time.Sleep(f.length)
		p.awaitThaw()
	case kill:
		p.setDowntime(f.length)
		p.kill("")
		p.mayCutPower()
	case restart:
		p.awaitThaw()
		p.setDowntime(f.length)
		p.shutDown()
		<-p.life.Done()
	case pause:
		p.awaitThaw()
		p.countPause(1)
		sleep(p.life, f.length)
		p.countPause(-1)
	case disconnect:
		p.disconnect()
	case killPlugin:
		p.awaitThaw()
		w.mu.Lock()
		plugin := p.plugin
		w.mu.Unlock()
		p.disconnect()
		if plugin != nil {
			plugin.Kill()
		}
	default:
		time.Sleep(f.length) // sessions and handlers look up active faults in w.injected
	}
}

// countPause counts overlapping pause faults, and keeps the subscription paused until the last one ends.
func (p *process) countPause(change int) {
	w := p.w
	w.mu.Lock()
	p.pauses += change
	paused := p.pauses > 0
	w.activeUntil = max(w.activeUntil, w.now())
	w.mu.Unlock()
	if paused {
		p.sub.Pause()
	} else {
		p.sub.Resume()
	}
}

func (p *process) setDowntime(d time.Duration) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.replicas[p.replica].downtime = d
}

func (p *process) stall(f fault) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if f.kind == cutOff {
		p.cutUntil = max(p.cutUntil, w.now()+f.length)
		return
	}
	p.frozen, p.frozenUntil = true, max(p.frozenUntil, w.now()+f.length)
	w.record(history.Event{Kind: history.Frozen, Process: p.name})
}

// journalFault returns the fault that affects a call, or the zero fault.
func (p *process) journalFault(d dice, call memjournal.Call) fault {
	if p.offJournal.Load() {
		return fault{kind: journalFails}
	}
	now := p.w.now()
	for i, f := range p.w.faults {
		active := f.queue == "" && f.at <= now && now < f.at+f.length
		matches := (f.replica == everyReplica || f.replica == p.replica) && (f.calls == nil || slices.Contains(f.calls, call))
		if active && matches && d.at(i).chance(f.share) {
			return f
		}
	}
	return fault{}
}

// callJournal implements memjournal.Link.
func (p *process) callJournal(ctx context.Context, call memjournal.Call, transact func()) error {
	p.trigger(call)
	if call == memjournal.CallBeginInbox {
		p.w.locked(func() { p.w.inboxLookups = append(p.w.inboxLookups, start{p.name, p.w.now()}) })
	}
	d := p.dice.of(string(call)).at(int(p.w.now()))
	f := p.journalFault(d.of("fault"), call)
	var delay time.Duration
	switch {
	case f.kind == journalHangs:
		delay = f.at + f.length - p.w.now()
	case f.kind != "":
		delay = d.of("delay").duration(time.Millisecond, 2*time.Second)
	case !slices.Contains(polls, call): // polls skip the latency, because a timer for each would cost CPU time
		delay = d.of("delay").duration(p.w.load.JournalLatency/20, p.w.load.JournalLatency)
	}
	answerAt := p.w.now() + delay
	before := time.Duration(float64(delay) * pick(d.of("before"), 0, 0.5, 1))

	// A process that wakes from a freeze can still send a call whose context has ended.
	sent := sleep(ctx, before)
	if !p.awaitThaw() {
		return errDead
	}
	if sent && f.kind != journalFails && (ctx.Err() == nil || d.of("late").chance(0.5)) {
		transact()
	} else {
		sent = false
	}
	sleep(ctx, answerAt-p.w.now())
	answered := sent && f.kind != journalNoAnswer && ctx.Err() == nil
	if !p.awaitThaw() {
		return errDead
	}
	if answered {
		return nil
	}
	if f.kind != "" && slices.Contains(writeCalls, call) {
		p.w.mu.Lock()
		p.w.failedWrites = append(p.w.failedWrites, p.w.now())
		p.w.mu.Unlock()
	}
	if f.kind != "" && call == memjournal.CallWriteLocal {
		p.w.lockAndRecord(history.Event{Kind: history.Note, Process: p.name, Text: "a write of local retries fails"})
	}
	return cmp.Or(ctx.Err(), errJournal)
}

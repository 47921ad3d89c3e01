// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
)

const (
	// settleLimit is how long the hosts may take to finish their work after the last fault.
	settleLimit  = 10 * time.Minute
	pollInterval = 500 * time.Millisecond
	// restartDelay is how long a replica stays down after its host has stopped by itself.
	restartDelay = time.Second
	// longestHold is how long a dead letter may block its key before the operator deletes it.
	longestHold = 2 * time.Second
	// maxSimultaneous is how many events at one instant count as an endless loop.
	maxSimultaneous = 5000
	excerptLines    = 25
)

// world is one run: the broker, the journal's database, the replicas and the history.
type world struct {
	config
	plan
	dice   dice
	began  time.Time
	sites  []*site
	db     *memjournal.Database
	owners *ownership
	byName map[string]message
	calls  map[memjournal.Call]chan *process // triggers the faults that wait for a journal or handler call
	stages map[moveStage]chan struct{}       // closed when a move reaches the stage, to trigger faults
	lifted chan struct{}                     // closed when the endless fault ends, or at once if there is none
	ending context.Context                   // done once the hosts should stop for the last time

	guarantees []core.Guarantee
	discards   bool // the policy drops a message whose handler fails

	slowMu     sync.Mutex
	slowQueues map[string]*slowQueue

	mu            sync.Mutex // never held during a call to the broker or the database
	events        []history.Event
	simultaneous  int      // the number of events with the same timestamp as the latest event
	problems      []string // the failures that history.Check cannot find
	tally         tally
	replicas      []replica
	outages       int
	brokerUpAt    time.Duration // the end of the latest outage
	injected      []*injectedFault
	faultsEnded   time.Duration        // when the last fault ended; forever until then
	activeUntil   time.Duration        // the end of the latest handler run, pause or long retry delay
	quietUntil    time.Duration        // the end of the latest snooze, which may have become an in-memory retry
	delayedUntil  time.Duration        // the latest end of a retry delay, a circuit's pause or a dead letter's hold
	failedWrites  []time.Duration      // the times at which a journal write returned an error
	runs          map[string]int       // handler runs by message
	failures      map[string]*failures // the failures of each message whose handler has failed or snoozed
	deliveries    map[string]uint32    // the broker's delivery counts at the last checkHistory
	givenUp       []string             // the messages that the source has discarded at its delivery limit
	unseenGiveUps int                  // how many of givenUp never reached a host, according to the plugins' logs
	stored        map[string]bool      // the messages that have been in the journal
	overtaken     map[string]bool      // the outbox messages that have lost their place in the order
	crashSuspects map[string]bool      // the messages that a host has logged as the cause of its crashes
	isolations    []isolation
	inboxLookups  []start
	nameUses      []nameUse
	parkDelays    map[string]time.Duration // for each copy in the journal, the longest delay after its latest failed publish
	unfetchedAt   map[string]time.Duration // for each message, the last time that it was seen at the broker before any replica had fetched it
	delays        []delay
	spares        map[start][]string // for each probe, the messages that have never run and that it could have used instead
	batches       int
	commits       int
	timers        map[string]*timer   // by ID
	changes       []*change           // the calls that schedule and cancel messages
	successes     map[string][]*timer // by message, the timer (or nil) of each successful run without the inbox

	home        *site                // the broker that the service uses; it changes when a move finishes
	producersAt *site                // where new messages are published
	halted      bool                 // a move has drained the old broker but not ended, so nothing may run
	attempts    map[string][]attempt // the finished handler runs of each message

	pluginCouldNotConnect bool // a host has started a plugin while the broker was out of reach
}

// replica is a slot in the deployment. It runs one process at a time.
type replica struct {
	current  *process // the running process, or nil while the replica is down
	downtime time.Duration
	site     *site // the broker that its next process will use
}

func newWorld(d dice, c config) *world {
	w := &world{
		config: c, plan: drawPlan(d.of("plan"), c), dice: d, began: time.Now(), db: memjournal.New(),
		replicas: make([]replica, c.Replicas), byName: map[string]message{}, lifted: make(chan struct{}), faultsEnded: forever,
		runs: map[string]int{}, failures: map[string]*failures{}, stored: map[string]bool{}, overtaken: map[string]bool{},
		slowQueues: map[string]*slowQueue{}, tally: tally{}, crashSuspects: map[string]bool{}, parkDelays: map[string]time.Duration{},
		unfetchedAt: map[string]time.Duration{}, spares: map[start][]string{},
		timers: map[string]*timer{}, successes: map[string][]*timer{}, stages: map[moveStage]chan struct{}{}, attempts: map[string][]attempt{},
	}
	for _, m := range w.messages {
		w.byName[m.name()] = m
	}
	w.owners = &ownership{w: w}
	w.addSite(transport.Name, "first")
	if c.Moves > 0 {
		w.addSite(transport.Name, "second")
		w.addSite("other", "first")
	}
	w.home, w.producersAt = w.sites[0], w.sites[0]
	for i := range w.replicas {
		w.replicas[i].site = w.home
	}
	w.calls = make(map[memjournal.Call]chan *process)
	for _, f := range w.faults {
		w.calls[f.trigger] = make(chan *process)
		w.stages[f.during] = make(chan struct{})
	}
	w.events = []history.Event{{Kind: history.Note, Text: "the simulation begins"}}
	w.db.Watch(w.journalChanged)
	return w
}

func (w *world) now() time.Duration { return time.Since(w.began) }

func (w *world) sleepUntil(at time.Duration) { time.Sleep(at - w.now()) }

// sleep waits for d, and reports whether ctx is still not done then.
func sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// record adds an event to the history. The caller holds w.mu.
func (w *world) record(e history.Event) {
	e.At = w.now()
	if w.events[len(w.events)-1].At != e.At {
		w.simultaneous = 0
	}
	w.events = append(w.events, e)
	w.simultaneous++
	if w.simultaneous == maxSimultaneous {
		w.fail("", "the hosts are in a loop that takes no time")
		for _, r := range w.replicas {
			if r.current != nil {
				go r.current.kill("(to end the loop)")
			}
		}
	}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) lockAndRecord(e history.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.record(e)
}

func (w *world) lockAndFail(message, problem string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fail(message, problem)
}

// fail reports a problem that the history's checker cannot see, with the latest events.
// The caller holds w.mu.
func (w *world) fail(message, problem string) {
	w.problems = append(w.problems, "problem: "+problem+"\n"+excerpt(w.events, message))
}

// excerpt returns the latest events. If message is set, it omits the events of other messages.
func excerpt(events []history.Event, message string) string {
	var lines []string
	for i := len(events) - 1; i >= 0 && len(lines) < excerptLines; i-- {
		if e := events[i]; message == "" || e.Message == "" || e.Message == message {
			lines = append(lines, fmt.Sprintf("%7d %v", i, e))
		}
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// run carries out the plan, lets the hosts finish their work, and stops them.
func (w *world) run() {
	var end context.CancelFunc
	w.ending, end = context.WithCancel(context.Background())
	var background, planned sync.WaitGroup
	for i, at := range w.joins {
		background.Go(func() { w.supervise(i, at) })
	}
	if w.DeadLetters == "hold" {
		background.Go(w.deleteDeadLetters)
	}
	background.Go(w.watch)
	planned.Go(w.publish)
	planned.Go(w.runMoves)
	for _, e := range w.appScripts {
		planned.Go(func() { w.runAppScript(e) })
	}
	for _, f := range w.faults {
		planned.Go(func() { w.inject(f) })
	}
	othersEnded := make(chan struct{})
	background.Go(func() { w.runEndless(othersEnded) })
	planned.Wait()
	close(othersEnded)
	<-w.lifted
	w.mu.Lock()
	w.faultsEnded = w.now()
	w.record(history.Event{Kind: history.Note, Text: "the faults have ended"})
	w.mu.Unlock()
	w.awaitIdle()
	w.recordRemains()
	if w.Moves > 0 {
		w.checkMoveReports()
	}
	end()
	background.Wait()
	for _, s := range w.sites {
		s.broker.Close()
	}
}

func (w *world) publish() {
	for _, m := range w.messages {
		w.sleepUntil(m.at)
		name := m.name()
		w.lockAndRecord(history.Event{Kind: history.Published, Message: name, Key: m.key, Version: m.offset, Text: "in " + m.partition})
		var to *site
		w.locked(func() { to = w.producersAt })
		to.broker.Publish(inputQueue, w.encode(m))
		if w.Outbox {
			w.commitEvent("event-"+name, m.key)
		}
	}
}

// commitEvent stores a message in the outbox, as a program without a host does.
func (w *world) commitEvent(name, key string) {
	line := eventQueue
	if w.OutboxByKey || w.AcrossNames {
		line += "/" + key
	}
	w.commit(name, line)
	to := core.Destination{Endpoint: endpointName, Name: eventQueue}
	if w.AcrossNames && key != "" {
		to.Name = pick(w.dice.of("event queue").of(name), eventQueue, otherEvents)
	}
	if err := host.PublishTx(context.Background(), w.db, to, []byte(name), host.WithKey(key)); err != nil {
		panic(err)
	}
}

// commit records that a message enters the outbox.
func (w *world) commit(name, queue string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.commits++
	w.record(history.Event{Kind: history.Committed, Message: name, Key: queue, Version: w.commits})
}

// deleteDeadLetters acts as an operator who frees the keys that dead letters hold.
func (w *world) deleteDeadLetters() {
	operator := w.db.Open("operator", nil)
	for i := 0; sleep(w.ending, w.dice.of("operator").at(i).duration(100*time.Millisecond, longestHold)); i++ {
		operator.ExpireDeadLetters(w.ending, time.Now())
	}
}

func journalNote(a memjournal.Action) string { return string(a) + " in the journal" }

func (w *world) journalChanged(c memjournal.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := history.Event{Kind: history.Note, Process: c.Replica, Message: nameIn(c.Message.Payload), Text: journalNote(c.Action)}
	switch {
	case c.Action == memjournal.DeadLettered:
		e.Kind, e.Text = history.DeadLettered, ""
		w.noteDelay(e.Message, longestHold)
	case c.Action == memjournal.Named:
		w.noteNamed(e.Message)
	case c.Action != memjournal.Stored && c.Action != memjournal.Copied, w.timers[e.Message] != nil:
	case isOutput(e.Message):
		// A stalled relay parks messages after the publish timeout, and others overtake them.
		e.Text = "parked"
		w.overtaken[e.Message] = w.process(c.Replica).hasStalled()
	default:
		e.Kind, e.Text = history.Stored, ""
		w.stored[e.Message] = true
	}
	w.noteCopy(e.Message, c.Action)
	if p := w.process(c.Replica); p != nil && c.Action == memjournal.Claimed {
		p.uncounted = false // a new claim shows that the process is live again, so the move checks apply
	}
	if c.Action == memjournal.Stored {
		w.owners.checkStore(w.process(c.Replica), e.Message)
	}
	w.record(e)
}

// process returns the running process with a name, or nil. The caller holds w.mu.
func (w *world) process(name string) *process {
	for _, r := range w.replicas {
		if r.current != nil && r.current.name == name {
			return r.current
		}
	}
	return nil
}

// processes returns the running processes.
func (w *world) processes() (running []*process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.replicas {
		if r.current != nil {
			running = append(running, r.current)
		}
	}
	return running
}

// awaitIdle waits until nothing is left to do. The test cannot see retries in a host's memory, or unacked
// messages that wait in the plugin for a circuit breaker. So the system must stay idle for longer than both.
func (w *world) awaitIdle() {
	deadline, busyAt, quiet := w.now()+settleLimit, w.now(), w.Backoff+pollInterval
	if w.Breaker && w.source().Ack == core.AckNone {
		quiet += longestCircuitPause
	}
	for w.now() < deadline && w.now() <= busyAt+quiet {
		w.mu.Lock()
		recorded := len(w.events)
		w.mu.Unlock()
		time.Sleep(pollInterval)
		if w.isBusy(recorded) || len(w.remains()) > 0 {
			busyAt = w.now()
		}
	}
}

// isBusy reports whether a handler is running, a long retry delay is pending, or the history has more events
// than the given number.
func (w *world) isBusy(recorded int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.events) > recorded || w.now() < max(w.activeUntil, w.quietUntil) ||
		slices.ContainsFunc(w.replicas, func(r replica) bool { return r.current == nil || r.current.handlers > 0 })
}

func inBroker(s memory.State) string { return "in the broker, " + s.String() }

// remains returns an event for each unfinished message in the broker, the journal or a host's memory.
func (w *world) remains() (events []history.Event) {
	add := func(payload []byte, where string) {
		events = append(events, history.Event{Kind: history.Remaining, Message: nameIn(payload), Text: where})
	}
	for _, s := range w.sites {
		for _, m := range s.unfinished() {
			add(m.Payload, inBroker(m.State))
		}
	}
	contents := w.db.Contents()
	for _, e := range contents.Copies {
		add(e.Copy.Message.Payload, "as a copy")
	}
	for _, e := range contents.LocalRetries {
		add(e.Message.Payload, "as a local retry")
	}
	for _, o := range contents.Outbox {
		add(o.Copy.Message.Payload, "in the outbox")
	}
	for _, o := range contents.Named {
		add(o.Copy.Message.Payload, "under its name")
	}
	// Without acks, only a host knows of its messages in flight.
	if w.source().Ack == core.AckNone {
		for _, p := range w.processes() {
			for _, e := range p.host.Health().Endpoints {
				if n := e.Subscriptions[0].Counters.InWork; n > 0 {
					add(fmt.Appendf(nil, "a backlog of %d", n), "in the memory of "+p.name)
				}
			}
		}
	}
	return events
}

func (w *world) recordRemains() {
	for _, e := range w.remains() {
		w.lockAndRecord(e)
	}
}

// outputs returns an event for each message that the hosts have published.
func (w *world) outputs() (events []history.Event) {
	add := func(kind history.Kind, queues ...string) {
		for _, queue := range queues {
			for _, m := range w.published(queue) {
				e := history.Event{Kind: kind, Message: nameIn(m.Payload), At: m.PublishedAt.Sub(w.began)}
				if kind == history.Arrived {
					e.ID, _ = m.Header(core.IDHeader)
				}
				events = append(events, e)
			}
		}
	}
	add(history.DeadLettered, deadQueue)
	add(history.Forwarded, outputQueue, sideQueue)
	others := len(events)
	add(history.Arrived, eventQueue, otherEvents, effectQueue)
	slices.SortStableFunc(events[others:], func(a, b history.Event) int { return cmp.Compare(a.At, b.At) })
	return events
}

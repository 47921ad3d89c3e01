// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	plugins "github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// process is one run of a host with its plugin.
type process struct {
	w        *world
	name     string
	replica  int
	site     *site
	dice     dice
	host     *host.Host
	journal  *memjournal.Journal
	endpoint *host.Endpoint
	sub      *host.Subscription

	publishers map[string]*host.Publisher[[]byte] // by queue

	life     context.Context // done once the process has exited or was killed
	die      context.CancelFunc
	shutDown context.CancelFunc

	offJournal    atomic.Bool // if set, all the process's journal calls fail
	reportedStall bool        // an earlier check saw a stall report; only the stall watcher uses this field

	// Guarded by w.mu.
	frozenUntil, cutUntil time.Duration
	frozen                bool // the process was frozen, and the history has no Thawed event yet
	handlers              int  // the number of running handlers
	hanging               int  // the number of running handlers that never return by themselves
	pauses                int
	uncounted             bool // a move counted this process as dead, so its calls in flight may still finish
	loggedStall           bool
	calls                 int // the number of running handler calls; a batch is one call
	cables                []*cable
	plugin                plugins.Generation

	// The time that the circuit last opened, and the time of its next probe, or 0 while it is closed. Guarded by w.mu.
	openedAt, probeAt time.Duration
}

// newProcess declares a host, but does not run it.
func (w *world) newProcess(replica, number int) *process {
	p := &process{w: w, replica: replica, name: fmt.Sprint(replicaName(replica), number)}
	w.locked(func() { p.site = w.replicas[replica].site })
	p.dice = w.dice.of(p.name)
	p.life, p.die = context.WithCancel(context.Background())
	p.journal = w.db.Open(p.name, p.callJournal)
	opts := []host.Option{
		host.WithLogger(slog.New(&historyLog{p: p})),
		host.WithMemoryBudget(w.Budget),
		host.WithBreaker(maxFaults+1, time.Hour), // by default, the host gives up on a plugin that is killed this often
	}
	if !w.Defaults {
		opts = append(opts, host.WithDrainLimit(drainLimit), host.WithPublishLimit(w.PublishLimit))
	}
	switch {
	case w.Moves > 0:
		opts = append(opts, host.WithJournal(movableJournal{p.journal, p}))
	case w.Journal == "shared":
		opts = append(opts, host.WithJournal(p.journal))
	case w.Journal == "alone":
		opts = append(opts, host.WithJournal(p.journal.Alone()))
	}
	if w.OutboxByKey {
		opts = append(opts, host.WithOutboxOrderByKey())
	}
	if w.AcrossNames {
		opts = append(opts, host.WithOutboxOrderAcrossNames())
	}
	if w.NoDefaults { // NoDefaults must override this timeout, or healthy messages are dead-lettered
		opts = append(opts, host.WithDefaults(host.Timeout(time.Nanosecond)))
	}
	p.host = host.New(opts...)
	p.endpoint = p.host.Endpoint(endpointName, p.newPlugin(), nil)
	p.publishers = make(map[string]*host.Publisher[[]byte])
	for _, queue := range w.handlerQueues() {
		p.publishers[queue] = host.To[[]byte](p.host, p.endpoint.To(queue))
	}
	if w.Names > 0 {
		p.publishers[timerQueue] = host.To[[]byte](p.host, p.endpoint.To(timerQueue))
	}
	p.sub = p.endpoint.Subscription(inputQueue, w.subscriptionOptions()...)
	p.register(p.rules(p.endpoint))
	return p
}

// handlerQueues returns the queues that the handler itself publishes to.
func (c config) handlerQueues() (queues []string) {
	if c.Output == "publish" {
		queues = append(queues, outputQueue, sideQueue)
	}
	if c.Inbox && c.Outbox {
		queues = append(queues, effectQueue)
	}
	if c.InHandlers {
		queues = append(queues, reminderQueue)
	}
	return queues
}

func (p *process) targets() (targets []host.Target) {
	for _, queue := range p.w.handlerQueues() {
		targets = append(targets, p.publishers[queue])
	}
	return targets
}

func (p *process) register(rules []host.Rule) {
	switch w := p.w; {
	case w.Batch > 0:
		host.HandleBatch(p.sub, w.Batch, batchWait, p.handleBatch, rules...)
	case w.Output == "reply":
		host.HandleReply(p.sub, p.reply, rules...)
	case w.Routing != "none":
		router := host.HandleTypes(p.sub, rules...)
		host.On(router, placed, p.handlerOf(placed))
		host.On(router, paid, p.handlerOf(paid))
	default:
		host.Handle(p.sub, p.handle, rules...)
	}
}

// supervise runs a replica's processes, one after another, until the world ends.
func (w *world) supervise(replica int, wait time.Duration) {
	var hosts sync.WaitGroup
	defer hosts.Wait()
	r := &w.replicas[replica]
	for number := 1; sleep(w.ending, wait); number++ {
		p := w.newProcess(replica, number)
		var running context.Context
		running, p.shutDown = context.WithCancel(w.ending)
		w.mu.Lock()
		r.current, r.downtime = p, restartDelay
		p.site.readers = append(p.site.readers, p.name)
		w.record(history.Event{Kind: history.Joined, Process: p.name, Text: fmt.Sprint("on ", p.site)})
		w.mu.Unlock()
		hosts.Go(func() { p.run(running) })
		<-p.life.Done()
		w.mu.Lock()
		r.current, wait = nil, r.downtime
		w.mu.Unlock()
	}
}

func (p *process) run(ctx context.Context) {
	defer p.shutDown()
	err := p.host.Run(ctx)
	// A host may fail to start during a fault, but must not give up once it runs.
	if _, failedToStart := errors.AsType[*host.StartError](err); ctx.Err() == nil && p.life.Err() == nil && !failedToStart {
		p.w.lockAndFail("", fmt.Sprintf("%s stopped by itself: %v", p.name, err))
	}
	p.kill(fmt.Sprintf("(exit with error %v)", err))
}

// kill ends the process. The goroutines of its host are cut off from everything, and exit by themselves.
func (p *process) kill(how string) {
	if p.life.Err() != nil {
		return
	}
	p.journal.Kill()
	p.w.mu.Lock()
	p.w.record(history.Event{Kind: history.Killed, Process: p.name, Text: how})
	p.die()
	p.w.mu.Unlock()
	p.disconnect()
	p.host.Abort()
}

// disconnect breaks the connections to the broker.
func (p *process) disconnect() {
	p.w.mu.Lock()
	cables := p.cables
	p.cables = nil
	p.w.mu.Unlock()
	for _, c := range cables {
		c.cut()
	}
}

// hasStalled reports whether the process has ever been frozen or cut off. The caller holds w.mu.
func (p *process) hasStalled() bool { return p != nil && max(p.frozenUntil, p.cutUntil) > 0 }

// awaitThaw waits while the process is frozen. It returns false if the process is dead.
func (p *process) awaitThaw() bool {
	return p.awaitTime(p.life, func() time.Duration { return p.frozenUntil })
}

// awaitTime sleeps until the time that the function until returns, which faults can postpone. It calls that
// function with w.mu held, and returns false if ctx ends first.
func (p *process) awaitTime(ctx context.Context, until func() time.Duration) bool {
	w := p.w
	for {
		w.mu.Lock()
		wait := until() - w.now()
		if p.frozen && p.frozenUntil <= w.now() && p.life.Err() == nil {
			p.frozen = false
			w.record(history.Event{Kind: history.Thawed, Process: p.name})
		}
		w.mu.Unlock()
		if !sleep(ctx, wait) || wait <= 0 {
			return ctx.Err() == nil
		}
	}
}

// historyLog is a log handler that adds a host's warnings and errors to the history. With -history or a
// circuit breaker, it adds info records too.
type historyLog struct{ p *process }

func (l *historyLog) Enabled(context.Context, slog.Level) bool { return true }

// wants reports whether a record belongs in the history. The host logs failures at the debug level once they
// exceed its rate limit.
func (l *historyLog) wants(level slog.Level, code, id string) bool {
	if code == "L-ERR" || code == "L-CAP-DL" {
		return id != "" // a line without an ID only counts the others
	}
	return level >= slog.LevelWarn || (*showHistory || l.p.w.Breaker) && level >= slog.LevelInfo
}

func (l *historyLog) Handle(_ context.Context, r slog.Record) error {
	text := "logs: " + r.Message
	var code, id string
	var attempt, count int
	var pause time.Duration
	var cause *core.Fault
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "code":
			code = a.Value.String()
		case "message_id":
			id = a.Value.String()
		case "attempt":
			attempt, _ = strconv.Atoi(a.Value.String())
		case "count":
			count, _ = strconv.Atoi(a.Value.String())
		case "pause":
			pause, _ = a.Value.Any().(time.Duration)
		case "error":
			err, _ := a.Value.Any().(error)
			cause, _ = errors.AsType[*core.Fault](err)
		}
		if *showHistory {
			text += " " + a.String()
		}
		return true
	})
	if !l.wants(r.Level, code, id) {
		return nil
	}
	p, w := l.p, l.p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.life.Err() != nil {
		return nil
	}
	w.record(history.Event{Kind: history.Note, Process: p.name, Text: text})
	switch {
	case strings.HasPrefix(r.Message, "circuit breaker has opened"):
		p.openedAt, p.probeAt = w.now(), w.now()+pause
		w.delayedUntil = max(w.delayedUntil, p.probeAt)
		w.record(history.Event{Kind: history.Opened, Process: p.name, Pause: pause})
	case strings.HasPrefix(r.Message, "circuit breaker has closed"):
		p.probeAt = 0
		w.record(history.Event{Kind: history.Closed, Process: p.name})
	case strings.HasPrefix(r.Message, "unstarted messages have reached the broker's delivery limit"):
		w.unseenGiveUps += count
	case strings.HasPrefix(r.Message, "a message that may crash the host must run alone"):
		w.isolations = append(w.isolations, isolation{p.name, id, w.now()})
	case strings.HasPrefix(r.Message, "broker is unreachable"):
		w.pluginCouldNotConnect = true
	case w.Order != "keep" && len(w.failures) > 0 && (code == "L-NACK" || code == "L-UNS"):
		// If a nack fails, the message is redelivered only when its lease expires.
		w.noteDelay(anyMessage, w.source().MaxHold)
	case code == "L-ERR" && w.Inbox && w.Batch > 0:
		w.noteBatchFailure(id, attempt)
	case code == "L-STALL":
		p.loggedStall = true
	case code == "L-CAP-DL":
		w.noteGiveUp(p.name, id, attempt)
	case code == "L-CRASH":
		w.crashSuspects[id] = true
	case cause != nil && cause.Code == core.FaultInternal && r.Level == slog.LevelError:
		w.fail("", p.name+" and its plugin disagree about the protocol: "+cause.Message)
	}
	return nil
}

func (l *historyLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l *historyLog) WithGroup(string) slog.Handler      { return l }

// SPDX-License-Identifier: Apache-2.0

package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/hostlink"
)

const (
	// The delays between starts while the command fails to start.
	firstStartDelay   = 500 * time.Millisecond
	longestStartDelay = 10 * time.Second
	// To see whether a process crashes without a message, it is watched for twice as long as the last
	// one lived, plus a margin. The watch delays the next message, so it is limited.
	watchMargin  = 250 * time.Millisecond
	longestWatch = 30 * time.Second
	// If a spare process survives its watch, the next watch waits for watchSpacing times as long. This
	// limits the time that a run of bad messages spends in watches. If the source drops its overflow,
	// the first watch waits as long, so that a short run of crashes spends no time in them.
	watchSpacing = 20
	// stoppingPoll is how often a watch checks for a shutdown.
	stoppingPoll = 100 * time.Millisecond
	// startPatience is how long a call may wait for a start that is likely to fail. The call occupies
	// one of the subscription's workers, and a source such as MQTT drops messages that are not read.
	startPatience = time.Second
)

// Pool runs a persistent command. It keeps one process for each concurrent call
// of Run, and starts them on demand.
//
// Once any process has replied, the command is known to work. A failed start is then an outage,
// such as that of a database. Until a new process replies, the pool starts processes only with a
// backoff, and the calls of Run share those that are still running. If starts fail slowly, each
// process gets a head start, during which the calls fail at once.
type Pool struct {
	Command *Command
	// Stopping, if set, reports whether the service is shutting down.
	Stopping func() bool
	// DropsOverflow, if set, reports whether a subscription's source discards new messages once its queue is full.
	DropsOverflow func(endpoint, subscription string) bool
	// NoOutages makes every failed start an ErrStart, for a job that must end instead of waiting.
	NoOutages bool

	margin, patience time.Duration // replace watchMargin and startPatience in tests

	mu     monitor.Monitor
	idle   []*worker
	busy   int // the calls of Run that have a process, or are starting one
	closed bool
	// toleratesOutage means that a process has replied, so the command is known to work.
	toleratesOutage bool
	nextWatch       time.Time // the earliest time for another watch, except during an outage
	crashing        bool      // a new process has crashed on a message, and none has started well since

	down      error // the latest failed start of the current outage, or nil
	delays    backoff.Sequence
	nextStart time.Time  // during an outage, when a call may next try a new process
	slow      *slowStart // the latest failed start, if it was slow
	starting  []*worker  // the processes that are getting a head start
}

// slowStart describes a start that took longer than startPatience to fail.
type slowStart struct {
	exit *ExitError
	took time.Duration
}

// Run sends a message to a process and returns the reply's headers and payload. The
// payload is nil if the reply has none. Run returns the same errors as [Command.Run],
// a [*ReplyError], or a [*hostlink.HandlerDownError] during an outage.
func (p *Pool) Run(ctx context.Context, in Input) (core.Message, error) {
	// The loop ends, because a newly started worker returns errRunAgain only when an outage ends.
	for {
		w, err := p.acquire(ctx)
		if err != nil {
			return core.Message{}, err
		}
		var out core.Message
		switch {
		case w == nil:
			w, out, err = p.runInNewProcess(ctx, in)
		case !w.hasReplied && w.hasExited(): // a spare process may exit because it was idle
			w.stop(0)
			err = errRunAgain
		default:
			out, err = p.exchange(ctx, w, in)
		}
		if errors.Is(err, ErrStart) || errors.Is(err, ErrBusy) {
			err = p.noteFailedStart(w, err)
		}
		p.release(w)
		if p.Command.ReturnOutput && len(out.Payload) > maxPayload {
			return core.Message{}, p.Command.outputTooLargeError(len(out.Payload))
		}
		if !errors.Is(err, errRunAgain) {
			return out, err
		}
	}
}

// Close stops the idle processes and waits for them. A busy one is stopped when its
// call of Run returns.
func (p *Pool) Close() {
	p.mu.Lock()
	idle, starting := p.idle, p.starting
	p.idle, p.starting, p.closed = nil, nil, true
	p.mu.Unlock()
	var wg sync.WaitGroup
	for _, w := range starting {
		wg.Go(func() { w.stop(0) })
	}
	for _, w := range idle {
		wg.Go(func() { w.stop(exitGrace) })
	}
	wg.Wait()
}

// acquire returns an idle process, or nil if the caller should start one. During an outage, it waits
// for a busy process until the next start is due. Unless it fails, the caller must call release.
func (p *Pool) acquire(ctx context.Context) (*worker, error) {
	p.mu.Lock()
	w, err := p.take()
	nextStart := p.nextStart
	p.mu.Unlock()
	if err == nil {
		return w, nil
	}
	waiting, cancel := context.WithDeadline(ctx, nextStart)
	defer cancel()
	_ = p.mu.Wait(waiting, func() bool { // if the wait ends early, err is still the outage
		w, err = p.take()
		return err == nil || p.busy == 0
	})
	return w, err
}

// take is acquire without the wait. The caller holds the lock.
func (p *Pool) take() (w *worker, err error) {
	switch last := len(p.idle) - 1; {
	case last >= 0:
		w, p.idle = p.idle[last], p.idle[:last]
	case p.down == nil:
	case time.Now().Before(p.nextStart):
		return nil, p.down
	default:
		p.nextStart = time.Now().Add(p.delays.Next())
	}
	p.busy++
	return w, nil
}

// release undoes acquire, and keeps w if it is running. w may be nil.
func (p *Pool) release(w *worker) {
	p.mu.Lock()
	p.busy--
	if w != nil && !w.stopped {
		p.idle = append(p.idle, w)
	}
	closed := p.closed
	p.mu.Notify()
	p.mu.Unlock()
	if closed {
		p.Close()
	}
}

func (p *Pool) start(in Input) (*worker, error) {
	w, err := startWorker(p.Command, subscriptionEnvironment(p.Command.Env, in))
	if err != nil {
		return nil, p.Command.startError(err)
	}
	return w, nil
}

// newProcess returns a process that has had no message. After a start has failed slowly, one call starts the
// process and returns the outage. A later call gets that process, once it has had time to fail too.
func (p *Pool) newProcess(in Input) (*worker, error) {
	p.mu.Lock()
	var w *worker
	if len(p.starting) > 0 {
		w, p.starting = p.starting[0], p.starting[1:]
	}
	slow, down := p.slow, p.down
	p.mu.Unlock()
	if w != nil {
		if !w.hasExited() || slow != nil && w.exitedLike(slow.exit) {
			return w, nil
		}
		w.stop(0) // it may have started well, and exited because it was idle
		return p.start(in)
	}

	w, err := p.start(in)
	if err != nil || slow == nil {
		return w, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starting = append(p.starting, w)
	p.nextStart = time.Now().Add(min(p.watchFor(slow.took), p.Command.Timeout))
	return nil, down
}

// watchFor returns how long to watch a process that may fail like one that lived for d.
func (p *Pool) watchFor(d time.Duration) time.Duration { return 2*d + cmp.Or(p.margin, watchMargin) }

func (p *Pool) exchange(ctx context.Context, w *worker, in Input) (core.Message, error) {
	isFirst := !w.hasReplied
	if isFirst { // the time to start counts from the process's start, which may be long ago
		left := p.Command.Timeout - time.Since(w.began)
		timer := time.AfterFunc(max(left, cmp.Or(p.patience, startPatience)), w.timeOutIfUnread)
		defer timer.Stop()
	}
	out, err := w.exchange(ctx, in)
	if isFirst && w.hasReplied {
		p.noteStarted()
	}
	return out, err
}

// runInNewProcess sends a message to a new process. It also returns the last process that it used, if any.
//
// A process that reads the message and crashes may not have looked at it: Node, for example, reads
// ahead while the program connects to its database. So a second process is started without a message.
// The start has failed only if that one crashes too. Otherwise a message that crashes every process
// would wait forever. Outside an outage, the message is blamed at once if the watch would be long, or
// is not due.
func (p *Pool) runInNewProcess(ctx context.Context, in Input) (*worker, core.Message, error) {
	p.mu.Lock()
	toleratesOutage, inOutage := p.toleratesOutage, p.down != nil
	p.mu.Unlock()
	w, err := p.newProcess(in)
	if err != nil {
		return nil, core.Message{}, err
	}
	out, err := p.exchange(ctx, w, in)
	crash, ok := errors.AsType[*ExitError](err)
	if !ok || !toleratesOutage || crash.Timeout > 0 || Interrupted(err) || errors.Is(err, ErrStart) {
		return w, out, err
	}
	length := min(p.watchFor(w.lived), longestWatch)
	if !inOutage && (p.isSlow(w) || !p.noteCrash(in, length)) {
		return w, out, err
	}

	spare, startErr := p.start(in)
	if startErr != nil {
		return nil, core.Message{}, startErr
	}
	p.watch(ctx, spare, length)
	if spare.hasExited() {
		spare.stop(0)
	}
	switch {
	case spare.stopped && spare.exitedLike(crash):
		return spare, core.Message{}, fmt.Errorf("%w: it exits even without a message: %w", ErrStart, crash)
	case ctx.Err() != nil:
		return spare, core.Message{}, ctx.Err()
	case p.isStopping(): // the watch may have been too short to show that the command starts
		return spare, core.Message{}, err
	}
	p.noteStarted()
	if inOutage { // the outage may have ended between the two starts
		return spare, core.Message{}, errRunAgain
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nextWatch = time.Now().Add(watchSpacing * length)
	return spare, core.Message{}, err
}

// noteCrash records that a new process has crashed on a message, and reports whether a watch of the
// given length is due.
func (p *Pool) noteCrash(in Input, length time.Duration) (watchDue bool) {
	drops := p.DropsOverflow != nil && p.DropsOverflow(in.Endpoint, in.Subscription)
	p.mu.Lock()
	defer p.mu.Unlock()
	if drops && !p.crashing {
		p.nextWatch = time.Now().Add(watchSpacing * length)
	}
	p.crashing = true
	return !time.Now().Before(p.nextWatch)
}

// watch waits up to d for an idle process to exit. A shutdown ends the wait.
func (p *Pool) watch(ctx context.Context, w *worker, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	poll := time.NewTicker(stoppingPoll)
	defer poll.Stop()
	for !p.isStopping() {
		select {
		case <-ctx.Done():
			return
		case <-w.exited:
			return
		case <-poll.C:
		}
	}
}

func (p *Pool) isStopping() bool { return p.Stopping != nil && p.Stopping() }

// noteStarted records that a new process works, which ends any outage.
func (p *Pool) noteStarted() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down != nil {
		p.mu.After(func() { p.Command.Logger.Info("command has started again", "command", p.Command.Path) })
	}
	p.toleratesOutage, p.crashing = !p.NoOutages, false
	p.down, p.slow = nil, nil
}

// noteFailedStart begins or continues an outage, and returns its error. It returns err itself if the
// pool tolerates no outage. w is the process that failed, or nil.
func (p *Pool) noteFailedStart(w *worker, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.toleratesOutage {
		return err
	}
	if p.down == nil {
		p.delays = backoff.Sequence{First: firstStartDelay, Limit: longestStartDelay}
		p.nextStart = time.Now().Add(p.delays.Next())
	}
	p.slow = nil
	if exit, ok := errors.AsType[*ExitError](err); ok && w != nil && p.isSlow(w) {
		p.slow = &slowStart{exit: exit, took: w.lived}
	}
	p.down = &hostlink.HandlerDownError{Reason: err.Error(), Recovered: p.isUp}
	p.mu.After(func() {
		p.Command.Logger.Warn("messages wait for the command to start, and use no attempts", "error", err)
	})
	return p.down
}

// isSlow reports whether a process that has exited lived for longer than a call may wait.
func (p *Pool) isSlow(w *worker) bool { return w.lived > cmp.Or(p.patience, startPatience) }

func (p *Pool) isUp() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.down == nil
}

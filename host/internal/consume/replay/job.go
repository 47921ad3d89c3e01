// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// minWindow is the least number of messages that a replay may queue for the workers. A
	// longer queue would delay live messages.
	minWindow = 8
	// A replay stops reading letters once those that wait for a retry reach either of these limits.
	maxWaiting = 256
	maxBytes   = 16 << 20
	// Results are recorded together. A crash replays the unrecorded messages again.
	recordInterval = 100 * time.Millisecond
	recordCount    = 256
	// maxCrashes is how many crashes stop a replay, since one of its messages may be causing them.
	maxCrashes = 3
)

// message holds a dead letter from the time it is read until its last attempt.
type message struct {
	dlq.Letter
	attempt uint32
	due     time.Time
	local   *stream.Local
}

func (m *message) size() int64 {
	return int64(m.Message.Size() + cmp.Or(m.Original, &core.Message{}).Size())
}

// job runs one replay. Other goroutines use only its names, cancel, results and the atomics.
type job struct {
	dlq.Replay
	r        *Replayer
	injector *stream.Injector // nil if the service lacks the subscription
	log      *slog.Logger
	limiter  *rate.Limiter
	memory   *budget.Share
	ctx      context.Context // ends when no more messages may start
	cancel   context.CancelFunc
	results  chan *message // receives finished attempts; its capacity limits the messages in flight
	finished atomic.Bool
	turn     atomic.Bool  // the job may read letters now
	stalled  atomic.Bool  // the job can do nothing until a retry is due
	bytes    atomic.Int64 // the total size of the job's letters that are in flight or waiting

	after     string // the ID of the last letter started
	page      page
	pace      local.Pace
	exhausted bool
	inFlight  int
	waiting   []*message
	idle      bool // no letter runs or is about to, so a crash is not this replay's fault

	succeeded, failed int // the number of letters with each result in this run
	saved             status
	unrecorded        dlq.Progress
	recorded          time.Time
}

// status holds the fields of a [dlq.Progress] that overwrite the stored values.
type status struct {
	dlq.Checkpoint
	waiting int
	due     time.Time
	err     string
}

func newJob(r *Replayer, p dlq.Replay) *job {
	at := targetOf(&p)
	t, known := r.Targets[at]
	j := &job{
		Replay: p, saved: status{p.Checkpoint, p.Waiting, p.Due, p.Error}, r: r, results: make(chan *message, max(minWindow, 2*t.Capacity)),
		log: r.Log.With("endpoint", at.Endpoint, "subscription", at.Name, "replay", p.ID),
	}
	if known {
		j.injector = t.NewInjector()
	}
	j.turn.Store(true)
	j.Trial = cmp.Or(p.Trial, dlq.DefaultTrial)
	if p.Rate > 0 { // allow a burst of 10 ms worth of letters, to make up for late timers
		j.limiter = rate.NewLimiter(rate.Limit(p.Rate), 1+int(min(p.Rate/100, math.MaxInt16)))
	}
	j.ctx, j.cancel = context.WithCancel(r.running)
	return j
}

func (j *job) run() {
	defer monitor.Signal(j.r.wake)
	defer j.finished.Store(true)
	defer j.cancel()
	switch {
	case j.injector == nil:
		j.stop(j.r.unknownTarget(targetOf(&j.Replay)))
	case j.Starts >= maxCrashes:
		j.stop(fmt.Sprintf("the service crashed %d times without finishing a message: inspect the oldest pending dead letters", j.Starts))
	default:
		lograte.Log(j.log, slog.LevelInfo, fate.LogReplay, "replaying dead letters", "count", j.Pending)
		j.Starts++ // j.deliver stores this count before any message runs, which is how crashes are detected
		j.deliver()
		j.Starts, j.waiting, j.page = 0, nil, page{} // these letters stay pending
		lograte.Log(j.log, slog.LevelInfo, fate.LogReplay, "replay ended", "succeeded", j.succeeded, "failed", j.failed)
	}
	for !j.record() {
		if !j.sleep(pollInterval) {
			return
		}
	}
}

// deliver runs until every letter was tried, or the job is cancelled and its handlers have returned.
func (j *job) deliver() {
	j.memory = j.r.Memory.Add(maxBytes, nil)
	defer j.r.Memory.Remove(j.memory)
	for {
		wait := recordInterval
		j.checkIdle()
		due := j.checkpoint().Starts > j.saved.Starts || time.Since(j.recorded) >= recordInterval || len(j.unrecorded.Succeeded)+len(j.unrecorded.Failed) >= recordCount
		failed := due && !j.record()
		j.page.expire()
		if failed {
			wait = pollInterval
		} else if j.ctx.Err() == nil && !j.idle {
			wait = min(j.startRetries(), j.startNew())
		}
		ended := j.ctx.Err() != nil
		if ended {
			j.injector.Withdraw()
		}
		if j.inFlight == 0 && (ended || j.exhausted && len(j.waiting) == 0) || !j.sleep(wait) {
			return
		}
	}
}

// checkIdle updates idle and stalled.
func (j *job) checkIdle() {
	waits := j.inFlight == 0 && len(j.waiting) > 0 && time.Until(j.nextRetry().due) > recordInterval
	stalled := waits && j.room() <= 0
	j.idle = stalled || waits && !j.turn.Load()
	if was := j.stalled.Swap(stalled); stalled && !was {
		monitor.Signal(j.r.wake)
	}
}

// nextRetry returns the waiting message that is due first. There must be one.
func (j *job) nextRetry() *message {
	return slices.MinFunc(j.waiting, func(a, b *message) int { return a.due.Compare(b.due) })
}

// sleep waits up to d for results and applies them. It returns false once the host is closing.
func (j *job) sleep(d time.Duration) bool {
	timer, open := time.NewTimer(d), true
	defer timer.Stop()
	select {
	case m := <-j.results:
		j.apply(m)
	case <-timer.C:
	case <-j.r.closing:
		open = false
	}
	for len(j.results) > 0 {
		j.apply(<-j.results)
	}
	return open
}

// startRetries starts the retries that are due, and returns the delay until the next check.
func (j *job) startRetries() time.Duration {
	wait := pollInterval
	j.waiting = slices.DeleteFunc(j.waiting, func(m *message) bool {
		if until := time.Until(m.due); until > 0 {
			wait = min(wait, until)
		} else if j.inFlight < cap(j.results) {
			j.start(m)
			return true
		}
		return false
	})
	return wait
}

// room returns how many more letters may start, apart from the rate limit.
func (j *job) room() int {
	n := cap(j.results) - j.inFlight
	if tried := j.Succeeded + j.Failed + j.succeeded + j.failed; !j.KeepGoing && tried < j.Trial {
		n = min(n, j.Trial-tried-j.inFlight-len(j.waiting))
	}
	if j.exhausted || len(j.waiting) >= maxWaiting || j.bytes.Load() >= maxBytes {
		return 0
	}
	return n
}

// startNew starts as many letters as it may, and returns the delay until the next check.
func (j *job) startNew() time.Duration {
	n, wait := j.room(), recordInterval
	if n <= 0 || !j.turn.Load() {
		return wait
	}
	bytes := j.memory.Room(j.bytes.Load()+j.page.bytes, j.waitingBytes())
	if bytes <= 0 && len(j.page.messages) == 0 {
		return wait
	}
	if j.limiter != nil {
		tokens := j.limiter.Tokens()
		n = min(n, int(tokens))
		if n == 0 {
			return time.Duration(math.Ceil(min((1-tokens)/j.Rate*float64(time.Second), float64(wait))))
		}
	}
	if len(j.page.messages) == 0 {
		letters, err := j.r.Store.ReadReplay(j.ctx, j.ID, j.after, max(n, j.pace.Get(time.Now())), int(bytes))
		if !j.r.succeeded(err) {
			return pollInterval
		}
		j.exhausted = len(letters) == 0
		j.page = newPage(letters)
	}
	n = min(n, len(j.page.messages))
	if j.limiter != nil {
		j.limiter.AllowN(time.Now(), n)
	}
	for range n {
		m := j.page.pop()
		j.after = m.ID
		j.bytes.Add(m.size())
		j.start(m)
	}
	return 0
}

// waitingBytes returns the size of the letters that wait for a retry, or are blocked in their subscription.
func (j *job) waitingBytes() int64 {
	n := j.injector.WaitingBytes(j.memory)
	for _, m := range j.waiting {
		n += m.size()
	}
	return n
}

func (j *job) start(m *message) {
	m.attempt++
	m.local = &stream.Local{Identity: m.Identity, MessageID: m.MessageID, Done: func() { j.results <- m }, Delivery: frame.Delivery{
		Message: m.Message, Attempt: m.attempt, Carry: m.Carry,
		Identity: fmt.Appendf(nil, "replay-%s-%x-%s", j.ID, j.Requested.UnixNano(), m.ID), // a new identity for each replay, so that MaxElapsed starts over
	}}
	at := targetOf(&j.Replay)
	if at.Endpoint != j.Endpoint {
		m.local.Delivery.Carry = nil // the carry data belongs to another transport
	}
	if at.Endpoint != j.Endpoint || at.Name != j.Subscription {
		m.local.Identity = nil // the target's inbox could mistake the message for a duplicate, and skip the handler
	}
	if m.Unreadable {
		m.local.Delivery.Undecodable = &core.Fault{Code: core.FaultInvalid, Message: "the transport could not read this message"}
	}
	j.inFlight++
	j.injector.Inject(m.local)
}

// apply records the result of one attempt. A message without a result stays pending.
func (j *job) apply(m *message) {
	j.inFlight--
	verdict, failure := m.local.Verdict, m.local.Letter
	if failure != nil {
		m.Error, m.ErrorType, m.Stack = failure.Error, failure.ErrorType, failure.Stack
		m.Type = cmp.Or(failure.Type, m.Type) // keep the stored type if the target subscription does not read types
		m.History = settlement.AppendAttempt(m.History, dlq.Attempt{Number: uint64(m.attempt), Time: failure.Time, Error: m.Error, Replay: j.ID})
	}
	if verdict.Kind == core.VerdictRequeue {
		m.due = time.Now().Add(verdict.Delay)
		j.waiting = append(j.waiting, m)
		return
	}
	j.bytes.Add(-m.size())
	j.pace.Add(time.Now())
	switch {
	case failure != nil:
		m.Replays++
		m.Message = core.Message{}
		j.failed, j.Starts = j.failed+1, 0
		j.unrecorded.Failed = append(j.unrecorded.Failed, m.Letter)
		j.FailedInARow++
		if j.FailedInARow >= j.Trial && !j.KeepGoing && j.State == dlq.ReplayRunning {
			j.stop(fmt.Sprintf("%d in a row failed again; the last error was: %s", j.Trial, m.Error))
		}
	case verdict.Kind == core.VerdictAck:
		j.succeeded, j.Checkpoint = j.succeeded+1, dlq.Checkpoint{}
		j.unrecorded.Succeeded = append(j.unrecorded.Succeeded, m.ID)
	}
}

func (j *job) stop(reason string) {
	lograte.Log(j.log, slog.LevelWarn, fate.LogReplay, "replay stopped", "reason", reason)
	j.State, j.unrecorded.Stop = dlq.ReplayStopped, reason
	j.cancel()
}

// checkpoint returns the checkpoint to store. While the job is idle, the current start does not count as a
// possible crash.
func (j *job) checkpoint() dlq.Checkpoint {
	c := j.Checkpoint
	if j.idle {
		c.Starts = max(c.Starts-1, 0)
	}
	return c
}

// record writes the unrecorded results and reports whether that worked.
func (j *job) record() bool {
	p, now := j.unrecorded, status{Checkpoint: j.checkpoint(), waiting: len(j.waiting)}
	if now.waiting > 0 {
		m := j.nextRetry()
		now.due, now.err = m.due, m.Error
	}
	p.Checkpoint, p.Waiting, p.Due, p.Error = &now.Checkpoint, now.waiting, now.due, now.err
	if (len(p.Succeeded)+len(p.Failed) > 0 || p.Stop != "" || now != j.saved) && !j.r.succeeded(j.r.Store.RecordReplay(j.r.open, j.ID, p)) {
		return false
	}
	j.unrecorded, j.saved, j.recorded = dlq.Progress{}, now, time.Now()
	return true
}

// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Delays between the tries of a Task. Jitter spreads copies that failed together.
const (
	firstDelay      = 100 * time.Millisecond
	maxDelay        = 5 * time.Second
	maxEndlessDelay = 30 * time.Second
	jitter          = 0.25
)

const (
	// DefaultTimeout is how long a copy is tried unless the host sets another timeout.
	DefaultTimeout = 60 * time.Second
	// MinTry is the time that the last try before a deadline gets.
	MinTry = time.Second
	// minReceiptWait applies, even past the deadline, when a missing receipt counts as
	// sent. A destination without a peer refuses only after a while (5 s on ZeroMQ),
	// and that loss must be reported.
	minReceiptWait = 10 * time.Second
)

// Task publishes one copy or dead letter, trying again after transient failures.
// Set the exported fields, then call Start.
type Task struct {
	Window   *Window // nil if Endpoint is not configured
	Endpoint string
	Clock    *clock.Clock
	Message  frame.Outgoing
	// Deadline ends the tries. If it is zero the task starts after a delay and never
	// gives up, not even after a permanent refusal.
	Deadline time.Time
	// QueueTimeout, if set, extends the wait for a receipt past the deadline, until no earlier publish
	// has had a receipt for that long.
	QueueTimeout time.Duration
	// ResendUnknown sends the message again when its receipt is inconclusive.
	ResendUnknown bool
	// RequireReader turns a confirmation into a refusal if the destination has no subscriber.
	RequireReader bool
	// LeaveOutages ends the task at the first failure that is not the message's fault, which
	// includes a missing receipt. The caller waits for the outage to end.
	LeaveOutages bool
	// TakesTurns applies the endpoint's retry rate limit while the destination is failing. The task may then
	// reach its deadline after one try, so its failure must not lose the message.
	TakesTurns bool
	// Done is called exactly once, with no lock held. It must not block.
	Done func(Outcome)

	mu        monitor.Monitor
	state     taskState
	alarm     clock.Alarm
	due       time.Time // when the alarm fires; zero if it is not set
	tries     uint64
	current   *Item
	waiter    *Waiter     // nil until the task waits for the retry rate limit
	interrupt fate.Result // the result passed to Interrupt; ResultDone if there is none
	outcome   Outcome
	expected  bool // the message was added to Window.Retries
}

// Outcome is how a Task ended.
type Outcome struct {
	Result    fate.Result
	Fault     *core.Fault // the fault of the last try
	Unrouted  bool        // confirmed, but the destination has no reader
	Outage    bool        // the task ended because of an outage; see Task.LeaveOutages
	Blame     Blame       // what caused Fault; only valid if Outage is set
	MaybeSent bool        // a try has had no conclusive receipt
	Resent    int         // how many receipts with an unknown result led to another try
}

type taskState uint8

const (
	taskIdle         taskState = iota // before the first try, or between tries
	taskAwaitingTurn                  // between tries, waiting for the retry rate limit
	taskSending                       // awaiting a receipt
	taskDone
)

// Start begins the first try. Done may be called before it returns.
func (t *Task) Start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.alarm.Fire = t.fire
	switch {
	case t.state == taskDone:
	case t.Deadline.IsZero():
		t.backOff(false)
	default:
		t.try()
	}
}

// Interrupt ends the task with r instead of sending again. A try that the plugin
// already has may still succeed.
func (t *Task) Interrupt(r fate.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interrupt = r
	if t.state == taskIdle || t.state == taskAwaitingTurn || t.state == taskSending && t.Window.Cancel(t.current) {
		t.finish(r)
	}
}

// Abandon ends the task with ResultCut without waiting for a receipt.
func (t *Task) Abandon() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == taskSending && !t.Window.Cancel(t.current) {
		t.outcome.MaybeSent = true
	}
	if t.state != taskDone {
		t.finish(fate.ResultCut)
	}
}

// Fault returns why the latest try failed, or nil.
func (t *Task) Fault() *core.Fault {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outcome.Fault
}

// Receive implements Receiver.
func (t *Task) Receive(try uint64, r frame.Receipt) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == taskSending && try == t.tries {
		t.onReceipt(r)
	}
}

func (t *Task) try() {
	t.tries++
	if t.Window == nil {
		t.onReceipt(frame.Receipt{Status: frame.ReceiptRefused, Fault: NotConfigured(t.Endpoint)})
		return
	}
	if m := &t.Message; t.tries == 1 && m.Purpose == uint8(transportpb.Purpose_PURPOSE_RETRY) && m.DeliverAfter == 0 {
		t.expected = true // expect the message before sending it, because it can arrive before its receipt
		t.Window.retries.Add(FingerprintOf(m.Message.Payload), time.Now())
	}
	due := t.Deadline
	if least := time.Now().Add(minReceiptWait); !t.ResendUnknown && due.Before(least) {
		due = least
	}
	p := &Item{Out: t.Message, Kind: KindCopy, Fixed: t.LeaveOutages, Receiver: t, Token: t.tries}
	t.current = p
	t.enter(taskSending, due)
	t.mu.After(func() { t.Window.Send(p) })
}

func (t *Task) onReceipt(r frame.Receipt) {
	if r.Unrouted && t.RequireReader {
		r = refusal(&core.Fault{Code: core.FaultNotFound, Message: "nobody subscribes to the destination"})
	}
	t.outcome.Fault = r.Fault
	t.noteStatus(r.Status)
	switch refused := r.Status == frame.ReceiptRefused; {
	case r.Status == frame.ReceiptConfirmed:
		t.outcome.Unrouted = r.Unrouted
		t.finish(fate.ResultDone)
	case t.LeaveOutages && t.Window != nil && t.Window.RejectsReply(&t.Message, r):
		t.finish(fate.ResultRefused)
	case t.leavesOutage(r):
		t.finish(fate.ResultTransient)
	case t.Deadline.IsZero(), refused && r.Fault != nil && r.Fault.Transient:
		t.backOff(t.takesTurn(r))
	case refused:
		t.finish(fate.ResultRefused)
	case !t.ResendUnknown:
		t.finish(fate.ResultUnknown)
	default:
		t.outcome.Resent++
		t.backOff(t.takesTurn(r))
	}
}

func (t *Task) noteStatus(s frame.ReceiptStatus) {
	if s != frame.ReceiptConfirmed && s != frame.ReceiptRefused {
		t.outcome.MaybeSent = true
	}
}

// leavesOutage reports whether a failure ends the task as an outage, and notes that in its outcome.
func (t *Task) leavesOutage(r frame.Receipt) bool {
	if t.LeaveOutages {
		t.outcome.Blame = t.Window.Blame(r)
		t.outcome.Outage = t.outcome.Blame != BlameMessage
	}
	return t.outcome.Outage
}

// takesTurn reports whether the try after a failure is subject to the endpoint's retry rate limit.
func (t *Task) takesTurn(r frame.Receipt) bool {
	return t.TakesTurns && t.Window != nil && t.Window.Blame(r) == BlameDestination
}

// backOff schedules the next try. The last one comes shortly before the deadline.
func (t *Task) backOff(takeTurn bool) {
	if t.interrupt != fate.ResultDone {
		t.finish(t.interrupt)
		return
	}
	limit, asked := maxDelay, time.Duration(0)
	if t.Deadline.IsZero() {
		limit = maxEndlessDelay
	}
	if f := t.outcome.Fault; f != nil {
		asked = f.RetryAfter
	}
	now := time.Now()
	next := now.Add(max(asked, backoff.Jitter(backoff.Delay(firstDelay, limit, max(int(t.tries)-1, 0)), jitter)))
	if !t.Deadline.IsZero() && next.After(t.Deadline) {
		next = t.Deadline.Add(-MinTry)
		if !now.Before(next) || now.Add(asked).After(next) {
			t.finish(fate.ResultTransient)
			return
		}
	}
	switch {
	case takeTurn && t.Deadline.IsZero():
		t.awaitTurn(next, time.Time{})
	case takeTurn && next.Before(t.Deadline.Add(-MinTry)):
		t.awaitTurn(next, t.Deadline.Add(-MinTry))
	default:
		t.enter(taskIdle, next)
	}
}

// awaitTurn schedules a try between the two given times, once the retry rate limit allows. If until is zero,
// there is no deadline.
func (t *Task) awaitTurn(from, until time.Time) {
	if t.waiter == nil {
		t.waiter = t.Window.NewWaiter(t.Message.Message.Name, t.onTurn)
	}
	t.enter(taskAwaitingTurn, until)
	t.waiter.Retry(time.Until(from))
}

func (t *Task) onTurn() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == taskAwaitingTurn {
		t.try()
	}
}

func (t *Task) fire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.due.IsZero() || time.Now().Before(t.due): // the alarm was reset while it was firing
	case t.state == taskIdle:
		t.try()
	case t.state == taskAwaitingTurn:
		t.finish(fate.ResultTransient)
	default:
		t.onTimeout()
	}
}

// onTimeout handles a missing receipt. If the message was never sent, it keeps the previous try's
// fault, which explains more than a timeout does.
func (t *Task) onTimeout() {
	if due := t.Window.Advanced(t.current).Add(t.QueueTimeout); time.Now().Before(due) {
		t.enter(taskSending, due)
		return
	}
	unsent := t.Window.Cancel(t.current)
	r := TimeoutReceipt(unsent)
	t.noteStatus(r.Status)
	if !unsent || t.outcome.Fault == nil {
		t.outcome.Fault = r.Fault
	}
	switch {
	case t.Deadline.IsZero():
		t.backOff(t.takesTurn(r))
	case t.leavesOutage(r) || unsent || t.ResendUnknown:
		t.finish(fate.ResultTransient)
	default:
		t.finish(fate.ResultUnknown)
	}
}

func (t *Task) enter(state taskState, until time.Time) {
	t.state, t.due = state, until
	if until.IsZero() {
		t.Clock.Unset(&t.alarm)
	} else {
		t.Clock.Set(&t.alarm, until)
	}
}

func (t *Task) finish(r fate.Result) {
	t.enter(taskDone, time.Time{})
	t.outcome.Result = r
	if sent := r == fate.ResultDone && !t.outcome.Unrouted || r == fate.ResultUnknown; t.expected && !sent {
		t.Window.retries.Remove(FingerprintOf(t.Message.Message.Payload))
	}
	if t.waiter != nil {
		t.mu.After(func() { t.waiter.End(r == fate.ResultDone) })
	}
	t.mu.After(func() { t.Done(t.outcome) })
}

// TimeoutReceipt stands in for a receipt that did not arrive in time.
func TimeoutReceipt(unsent bool) frame.Receipt {
	status, text := frame.ReceiptUnknown, "no receipt within the publish timeout"
	if unsent {
		status, text = frame.ReceiptRefused, "not sent within the publish timeout"
	}
	return frame.Receipt{Status: status, Fault: &core.Fault{Code: core.FaultTimeout, Transient: true, Message: text}}
}

// NotConfigured is the fault of a publish to an endpoint that does not exist.
func NotConfigured(endpoint string) *core.Fault {
	return &core.Fault{Code: core.FaultNotFound, Message: "endpoint " + endpoint + " is not attached"}
}

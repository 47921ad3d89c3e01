// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

var errRenewed = errors.New("an outage has outlasted the broker's delivery limit, so the message goes back to its queue")

// transfer sends a delivery to wait in the journal or its queue, without using an attempt. Its methods
// return the same result as Settle.
type transfer struct{ s *Settlement }

// start sends the delivery to the place where it must wait. If the handler has succeeded, unsent are its
// remaining publishes.
func (t transfer) start(unsent []Publish) (reusable bool) {
	s := t.s
	switch s.decision.fate.Action {
	case fate.WaitInJournal:
		return t.store(t.pastInOutage(unsent))
	case fate.WaitInQueue:
		t.renew()
		return false
	default:
		return ending{s}.yield()
	}
}

// store puts the delivery in the journal as a local retry, or returns it there.
func (t transfer) store(past *stream.Past) (reusable bool) {
	s := t.s
	s.run.purpose, s.item.Past = diverting, past
	planner{&s.attempt, &s.decision, &s.run}.planStorage()
	return s.advance(fate.ResultDone)
}

// pastInOutage returns what the journal must keep with a message that waits out an outage.
//
// Storing the publishes with a local retry keeps key order and crash safety without a second store.
func (t transfer) pastInOutage(unsent []Publish) *stream.Past {
	s, past := t.s, t.s.item.Past // a stored retry shares its Past with the local queue
	if !s.stored() {
		past = &stream.Past{Attempts: max(s.Delivery.Number, 1) - 1, Span: s.Delivery.Span()}
	}
	cause := s.decision.outage
	past.OverQuota, past.Claim = cause.quota, s.run.keepsClaim
	outgoing := make([]stored.Outgoing, len(unsent))
	for i := range unsent {
		p := &unsent[i]
		outgoing[i] = stored.NewOutgoing(p.To.Endpoint, new(p.Frame(s.item.Delivery().Carry)))
		outgoing[i].Chosen, outgoing[i].Tries = !p.Fixed, p.Tries
	}
	past.Publishes = stored.EncodePublishes(outgoing)
	if cause.to.Endpoint == "" {
		if s.e.Phase() != Running && len(unsent) == 0 && s.needsStoring() { // see unfinishedPast
			past.Backlog, past.Due = true, s.item.Received
		}
		return past
	}
	past.Awaits = core.Destination{Endpoint: cause.to.Endpoint, Name: strings.Clone(cause.to.Name)} // cloned, because its buffer is reused
	if cause.blame != fate.BlameDependency {
		past.Due = time.Now().Add(plainRetry)
		if !cause.quota { // a backlog stops reading at its limit, which would let one topic block the others
			past.Backlog = len(unsent) == 0 && cause.blame == fate.BlameConnection && s.e.o.DropsOverflow
			s.e.backlogs.add(past, s.stored())
		}
	}
	// Record the error, so that an operator sees it in the list of retries.
	if n := len(past.History); n == 0 || past.History[n-1].Number <= past.Attempts {
		note := dlq.Attempt{Number: past.Attempts + 1, Time: time.Now().UTC(), Error: "waits for " + stored.AwaitsName(cause.to) + " to accept a publish"}
		past.History = AppendAttempt(past.History, note)
	}
	return past
}

// AwaitReceipts continues a delivery that was just stored claimed. It bypasses the workers,
// because no pause, shutdown or busy handler may keep a receipt from being recorded. The caller holds the lock.
func (e *Executor) AwaitReceipts(item *stream.Item) {
	if e.Phase() == Closed {
		e.Discard(item, 0, false)
		return
	}
	if line := item.Line(); line != nil { // the journal blocks the key, so the settlement need not own it
		item.OrderKey = line.Key
	}
	s := e.Get()
	s.Begin(item)
	s.Key = item.OrderKey
	e.Lock.After(s.SendStored)
}

// SendStored sends the publishes of a delivery whose handler has already succeeded, after Begin. The caller does not
// hold the lock, and must not touch s afterwards.
func (s *Settlement) SendStored() {
	var result HandlerResult
	s.Open()
	s.Decide(&result, false)
	if s.Settle(&result) {
		s.e.Put(s)
	}
}

// finishReleased removes an entry whose publishes were confirmed after its release, so that a restart or another
// replica does not repeat them. That counts as one more delivery, which is acked. The caller does not hold the lock.
func (e *Executor) finishReleased(id string, d *Delivery) {
	if claimed := e.o.Local.Remove(id); claimed { // the new delivery finds the receipts, and is counted instead
		return
	}
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.Source.CountDelivery()
	e.tally.add(ResultAcked, false)
	if e.o.Finished != nil {
		e.report(&Finished{Delivery: *d, Handler: HandlerResult{Outcome: plainAck}}, ResultAcked, false)
	}
}

// storedResult returns what is left to do for a delivery that comes from the journal after its
// handler has succeeded. If that fails, the next attempt runs the handler.
func (e *Executor) storedResult(item *stream.Item) HandlerResult {
	outgoing, err := item.Past.Publishes.Decode(item.Delivery().Carry)
	if err != nil {
		return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: err}
	}
	// The destination's maximum delay is not stored. Assume zero, so that the journal implements any delay.
	noDelays := new(core.Publishing)
	publishes := make([]Publish, len(outgoing))
	for i := range outgoing {
		c, due := &outgoing[i].Copy, outgoing[i].Due
		publishes[i] = Publish{
			To: c.To, Caps: noDelays, Message: c.Message, Purpose: uint8(c.Purpose), WithCarry: len(c.Carry) > 0,
			Fixed: !outgoing[i].Chosen, Tries: outgoing[i].Tries,
			Options: c.Options, DedupID: c.DedupID, DeliverAfter: max(time.Until(due), 0),
		}
		if !due.IsZero() {
			publishes[i].Schedule = &frame.Schedule{At: due}
		}
	}
	return HandlerResult{Outcome: plainAck, Publishes: publishes, Failed: e.o.PublishFailed}
}

// NearDeliveryLimit reports whether a delivery that has to wait must be republished to its queue, before
// ack timeouts make the source discard it.
func (e *Executor) NearDeliveryLimit(item *stream.Item) bool {
	if item.Caps.MaxDeliveries == 0 {
		return false
	}
	a := attempt{e: e, item: item, caps: item.Caps, deliveries: item.Delivery().Attempt}
	return a.fateOf(fate.Failure{Blame: fate.BlameDependency}).Refuge == fate.WaitInQueue
}

// renew publishes the message to the subscription's own address and then acks it, which starts
// the broker's count of deliveries again.
func (t transfer) renew() {
	s, r := t.s, &t.s.run
	if r.result.Failed != nil { // the handler will run again, so report this run as failed
		r.result.Failed(&s.Delivery, errRenewed)
	}
	r.purpose = renewing
	r.result = HandlerResult{Outcome: plainAck, Publishes: []Publish{{
		To:      core.Destination{Endpoint: s.e.Sender.Endpoint, Name: s.caps.Address},
		Message: s.Delivery.Message, Purpose: uint8(transportpb.Purpose_PURPOSE_RETRY), WithCarry: true, Fixed: true,
	}}}
	sendAll(s)
}

const (
	// MaxBacklog is how many of a subscription's messages may wait in the journal for one failing
	// destination.
	MaxBacklog = 10_000
	// plainRetry is the retry delay of an entry that waits for a destination. It applies if the journal or a replica
	// ignores Awaits, and is short enough that the destination still counts as failing at the next try.
	plainRetry = 30 * time.Second
	// refusedRetry is the time between the probes of a destination that refuses messages.
	refusedRetry = 5 * time.Second
	// A destination that has accepted a message within recentlyAccepted is probably a full queue that is being
	// read. It is probed every busyRetry.
	recentlyAccepted = 10 * time.Second
	busyRetry        = time.Second
)

// backlogs counts a subscription's messages that wait in the journal for failing destinations. At
// MaxBacklog, the subscription stops reading. The subscription's lock guards it.
type backlogs struct {
	e *Executor
	// all has the journal's counts from before each destination's outage.
	all     map[core.Destination]localretry.Stats
	grouped bool           // the journal is known to record what its entries wait for
	full    stall.Blockage // why the subscription does not read
	// reruns has the disconnected destinations whose entries are a stream.Past.Backlog.
	reruns []core.Destination
}

// Backlog describes the messages that wait in the journal for one destination.
type Backlog struct {
	To       core.Destination
	Messages int // the number of messages, including those blocked by an earlier one of their key
}

// Backlogs returns the backlogs of failing destinations. The caller holds the lock.
func (e *Executor) Backlogs() (all []Backlog) {
	for to := range e.backlogs.all {
		if e.outageOf(to, true).blame == fate.BlameDestination {
			all = append(all, Backlog{to, e.backlogs.size(to)})
		}
	}
	return all
}

// AwaitedEndpoint returns an endpoint that stored messages wait for, because it fails or is slow, or "".
// The caller holds the lock.
func (e *Executor) AwaitedEndpoint() string {
	for _, w := range stored.Waits(e.o.Local.Stats()) {
		if w.Awaits != stored.Spool() {
			return w.Awaits.Endpoint
		}
	}
	return e.outages.congestion.endpoint
}

// BacklogFull returns why a backlog stops the subscription from reading, or zero. The caller holds the lock.
func (e *Executor) BacklogFull() stall.Blockage { return e.backlogs.full }

// TakeReconnected returns the destinations that have reconnected since a stream.Past.Backlog was stored for them.
// It returns each only once for an outage. The caller holds the lock.
func (e *Executor) TakeReconnected() (reconnected []core.Destination) {
	e.backlogs.reruns = slices.DeleteFunc(e.backlogs.reruns, func(to core.Destination) bool {
		if e.outageOf(to, true).blame == fate.BlameConnection {
			return false
		}
		reconnected = append(reconnected, to)
		return true
	})
	return reconnected
}

// HasReruns reports whether messages that were stored for a destination have yet to run, and would not fail at once.
func (e *Executor) HasReruns(to core.Destination) bool {
	return age(e.outageOf(to, true).since) < fate.OverflowPatience && e.o.Local.Unsent(to) != local.NoneUnsent
}

// ProbeDelay implements local.Target.ProbeDelay. Only a probe can show that a destination has stopped
// refusing. A reconnect or a late receipt is noticed anyway, so those outages need few probes.
func (e *Executor) ProbeDelay(to core.Destination) time.Duration {
	if window := e.o.PublishWindows(to.Endpoint); window != nil {
		window.NoteAwaited(to.Name)
	}
	switch o := e.outageOf(to, true); {
	case o.blame == fate.BlameDependency:
		return 0
	case o.blame == fate.BlameConnection, o.silent:
		return plainRetry
	case time.Since(o.accepted) < recentlyAccepted:
		return max(busyRetry, o.backoff)
	default:
		return max(refusedRetry, o.backoff)
	}
}

// add starts tracking a destination's backlog, before a message is stored for it. The flag returning is set if
// that message comes from the journal. The caller does not hold the lock.
func (bs *backlogs) add(past *stream.Past, returning bool) {
	bs.e.Lock.Lock()
	defer bs.e.Lock.Unlock()
	to := past.Awaits
	if past.Backlog && !slices.Contains(bs.reruns, to) {
		bs.reruns = append(bs.reruns, to)
	}
	if _, ok := bs.all[to]; ok {
		return
	}
	before := bs.e.o.Local.Stats()
	if returning || local.Awaiting(&before, to) > 0 { // the backlog is older than this outage or process
		before = localretry.Stats{}
	}
	bs.all[to] = before
	bs.e.outages.start()
}

// The remaining methods need the lock.

// size returns the length of a backlog. It includes blocked messages, since every later message of a waiting
// key is stored. If the journal does not record Awaits, it counts all entries added since the outage began.
func (bs *backlogs) size(to core.Destination) int {
	now, before := bs.e.o.Local.Stats(), bs.all[to]
	bs.grouped = bs.grouped || now.Waits != nil
	if !bs.grouped {
		return max(now.Waiting-before.Waiting, 0)
	}
	if n := local.Awaiting(&now, to); n > 0 {
		return n + max(now.Held-before.Held, 0)
	}
	return 0
}

// review forgets the backlogs that are empty or whose outage is over.
func (bs *backlogs) review() {
	for to := range bs.all {
		if bs.size(to)+bs.e.storing == 0 || bs.e.outageOf(to, true).blame == fate.BlameDependency {
			delete(bs.all, to)
		}
	}
	bs.checkLimit()
}

// checkLimit stops or resumes reading. A source that drops messages when it is full is always read.
func (bs *backlogs) checkLimit() {
	e, was := bs.e, bs.full.Reason
	bs.full = stall.Blockage{}
	for to := range bs.all {
		if !e.o.DropsOverflow && bs.size(to) >= MaxBacklog {
			bs.full.Reason = fmt.Sprintf("reading has stopped, because %d messages wait in the journal for %s", MaxBacklog, cmp.Or(to.Name, "endpoint "+to.Endpoint))
			bs.full.Fix = "fix the destination, or remove them with longshore retries cancel"
		}
	}
	switch full := bs.full; {
	case was == "" && full.Reason != "":
		e.Lock.After(func() { lograte.Log(e.Sender.Log, slog.LevelWarn, fate.LogFull, full.String()) })
		e.Dispatcher.UpdateCredit()
	case was != "" && full.Reason == "":
		e.Lock.After(func() {
			lograte.Log(e.Sender.Log, slog.LevelInfo, fate.LogFull, "reading resumes, because the journal has room again")
		})
		e.Dispatcher.UpdateCredit()
	}
}

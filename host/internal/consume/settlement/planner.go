// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// This file makes the plan for a handler's result. It then counts the call, records the failure, and builds the
// dead letter or retry copy, in the order of planner.plan.

// decision holds a message's fate, and the input and output of fate.BuildPlan. It is reused for the next
// delivery, which usually has the same profile.
type decision struct {
	fate   fate.Fate
	outage outage // the outage that the message must wait for, if any

	fate.Case
	plan    fate.Plan
	profile *core.Capabilities // the capabilities that Case was built for
	// fastAck is the verdict for a success, if its plan has no other step and no hook observes it.
	fastAck core.VerdictKind
}

func (d *decision) setProfile(e *Executor, caps *core.Capabilities) {
	o := &e.o
	d.profile = caps
	d.Case = fate.Case{Source: *caps, Retry: o.RetryTo, Dead: o.Dead, Journal: o.Copies.HasStore(), Outcome: plainAck}
	if o.RetryFunc != nil && d.Retry.State == fate.RouteNone {
		d.Retry.State = fate.RouteOpen // until RetryFunc fails
	}
	fate.BuildPlan(&o.Policy, &d.Case, &d.plan)
	observed := o.Observe != nil || o.Finished != nil || e.OnResult != nil || o.MaxElapsed > 0
	d.fastAck = core.VerdictUnspecified
	switch first, second := &d.plan.Steps[0], &d.plan.Steps[1]; {
	case observed || d.plan.Notes != 0:
	case first.Do == fate.ActAck && d.ignoresAnswer(first):
		d.fastAck = core.VerdictAck
	case first.Level == fate.LevelWarnOnce && !first.End && second.Do == fate.ActRelease && d.ignoresAnswer(second):
		d.fastAck = core.VerdictRelease // the source has no acks
	}
}

// ignoresAnswer reports whether the plan can end without waiting for the result of a verdict step. That is so if a
// failure would only be logged, which the stream does itself.
func (d *decision) ignoresAnswer(step *fate.Step) bool {
	if !step.End || step.Else == 0 {
		return step.End
	}
	failure := &d.plan.Steps[step.Else]
	return failure.Do == fate.ActLog && failure.Code == fate.LogUnsettled && failure.End
}

// ran reports whether a handler ran. It did not if the delivery count was already over the limit.
func (d *decision) ran() bool { return d.plan.Notes&fate.NoteOverCap == 0 }

// copyStep returns the first step that concerns a copy or dead letter, or nil.
func (d *decision) copyStep() *fate.Step {
	for i := range d.plan.N {
		if d.plan.Steps[i].To != fate.TargetNone {
			return &d.plan.Steps[i]
		}
	}
	return nil
}

// route returns where the plan's copy goes, or would have gone.
func (d *decision) route() *fate.Route {
	step := d.copyStep()
	if step != nil && step.To == fate.TargetDead || step == nil && d.Outcome.Kind == core.OutcomeDeadLetter {
		return &d.Dead
	}
	return &d.Retry
}

// keepsMessage reports whether the plan retries the message or makes a dead letter, unless a step fails.
func (d *decision) keepsMessage() bool {
	for _, step := range d.plan.Steps[:d.plan.N] {
		switch step.Do {
		case fate.ActRequeue, fate.ActRedeliver, fate.ActStore, fate.ActPublish, fate.ActPublishLater:
			return true
		}
		if step.End {
			break
		}
	}
	return false
}

func (d *decision) has(act fate.Act) bool {
	return slices.ContainsFunc(d.plan.Steps[:d.plan.N], func(s fate.Step) bool { return s.Do == act })
}

// planner turns a run's result and the message's fate into a plan. It also builds what the plan
// stores or publishes.
type planner struct {
	*attempt
	decision *decision
	run      *run
}

// LocalRoute returns the route of local retries, which wait in the journal if stored is true, or else in memory.
func LocalRoute(stored bool) fate.Route {
	return fate.Route{
		To: core.Destination{Endpoint: "journal", Name: "local-retries"}, State: fate.RouteOpen, Local: true, Store: stored,
		Caps: core.Publishing{Headers: core.HeadersNativeBytes},
	}
}

// plan makes the plan for the handler's result, and the copy if the plan has one.
func (p planner) plan() {
	e, d, r := p.e, p.decision, p.run
	p.describeCase()
	firstFailure := e.history.noteOutcome(&p.Delivery, &d.Case, p.item.Past)
	p.chooseSteps()
	e.history.countReturn(&p.Delivery, d)
	p.noteCall()
	var history []dlq.Attempt
	if p.retriesLocally() {
		p.notePast(firstFailure, p.noteFailure())
	} else if d.Dead.Store || d.copyStep() != nil && e.o.Copies.HasStore() {
		history = p.noteFailure()
	}
	if step := d.copyStep(); step != nil && !d.route().Store {
		r.copy = p.newCopy(step, firstFailure)
		r.copy.History = history
	}
	if d.Outcome.Kind != core.OutcomeAck {
		p.passSpan()
		e.log.identify(&p.Delivery)
	}
	if e.o.Keep != nil && e.o.Keep(&r.result, &d.plan) {
		p.Delivery.cloneData()
		r.cloned = true
	}
	r.start(&d.plan)
}

// describeCase fills in the input of fate.BuildPlan.
func (p planner) describeCase() {
	d, result := p.decision, &p.run.result
	if d.fate.Reason == fate.NeverRetried && result.asksForRetry() {
		result.Spent = true
	}
	// fate.BuildPlan knows the attempt number, but not the elapsed time or the origin, so adjust the case for those.
	d.Outcome, d.Void, d.Spent = result.Outcome, p.item.Void(), result.Spent || d.fate.Reason == fate.TimeLimit
	d.Held, d.Floor, d.Full = 0, 0, false
	if !p.fromPlugin() {
		d.Retry = fate.Route{} // the message came from the journal, so a retry is a requeue there
	}
	if p.replayed() {
		d.Dead = StoreRoute() // a replayed letter is already in the store
	}
	if d.Outcome.Kind != core.OutcomeAck {
		d.Held = time.Since(p.item.Received)
	}
	if d.fate.Action == fate.Retry {
		d.Floor = p.e.history.minDelay(&p.Delivery, &d.Case)
	}
}

// chooseSteps calls fate.BuildPlan. It calls it again after computing a copy's destination, or if a delayed
// copy has no room at the source or in memory.
func (p planner) chooseSteps() {
	e, d, r := p.e, p.decision, p.run
	policy := &e.o.Policy
	if p.admission == crashing && d.fate.Action == fate.GiveUp {
		policy = p.crashPolicy()
	}
	fate.BuildPlan(policy, &d.Case, &d.plan)
	if step := d.copyStep(); step != nil && step.To == fate.TargetRetry && e.o.RetryFunc != nil {
		if d.Retry, r.routeErr = e.o.RetryFunc(&p.Delivery); r.routeErr != nil {
			d.Retry.State = fate.RouteRefused
		}
		d.profile = nil
		fate.BuildPlan(policy, &d.Case, &d.plan)
	}
	if d.has(fate.ActPublishLater) && !e.o.Copies.HasStore() {
		if size := copies.Size(&p.Delivery.Message, 0); e.o.Copies.Reserve(e.Sender, size) {
			r.reserved = size
		} else {
			d.Full = true
			fate.BuildPlan(policy, &d.Case, &d.plan)
		}
	}
}

// planStorage makes the plan that stores the message in the journal without counting an attempt.
func (p planner) planStorage() {
	d := p.decision
	switch {
	case !p.fromPlugin() && !p.item.Spooled():
		d.Retry = fate.Route{}
	case !d.Retry.Local:
		d.Retry, d.profile = LocalRoute(true), nil
	}
	d.Outcome, d.Void, d.Spent = core.Outcome{Kind: core.OutcomeRetryAfter}, p.item.Void(), false
	fate.BuildPlan(&fate.Policy{Local: true}, &d.Case, &d.plan)
	p.run.start(&d.plan)
}

// crashPolicy prepares the dead letter of a message that crashes the host, and returns its
// policy. Without a dead-letter destination the message goes to the store, so it is never lost.
func (p planner) crashPolicy() *fate.Policy {
	d := p.decision
	if d.Dead.State != fate.RouteOpen {
		d.Dead, d.profile = StoreRoute(), nil
	}
	p.Delivery.ID()
	p.e.log.line(slog.LevelError, fate.LogCrash, &p.Delivery, d, p.run)
	return &fate.Policy{DeadLetter: true}
}

// retriesLocally reports whether the plan ends in a local retry.
func (p planner) retriesLocally() bool {
	d := p.decision
	return slices.ContainsFunc(d.plan.Steps[:d.plan.N], func(step fate.Step) bool {
		return step.Do == fate.ActRedeliver || step.To == fate.TargetRetry && d.Retry.Local || step.Do == fate.ActRequeue && p.inJournal()
	})
}

// notePast stores in the item the history that its next local attempt needs.
func (p planner) notePast(firstFailure time.Time, history []dlq.Attempt) {
	if p.item.Past == nil {
		p.item.Past = new(stream.Past)
	}
	*p.item.Past = stream.Past{Attempts: p.Delivery.Number, FirstFailure: firstFailure, Span: p.Delivery.Span(), History: history}
}

// callLog counts the handler calls that did not end in an ack. Acks are counted elsewhere anyway, so a
// success costs nothing here.
type callLog struct {
	mu      sync.Mutex
	calls   diagnosis.Calls
	attempt uint64 // the attempt number of the latest failure
}

// Calls returns the totals of the handler calls. Snoozes and waits for an outage do not count. The
// caller holds the lock.
func (e *Executor) Calls() diagnosis.Calls {
	e.calls.mu.Lock()
	defer e.calls.mu.Unlock()
	calls := e.calls.calls
	calls.Passed += e.tally.results[ResultAcked]
	return calls
}

// noteCall counts the handler call for which the plan was made.
func (p planner) noteCall() {
	result, log := &p.run.result, &p.e.calls
	if result.Outcome.Kind == core.OutcomeAck || p.admission != admitted {
		return
	}
	failed := result.Err != nil || result.asksForRetry() || result.Outcome.Kind == core.OutcomeDeadLetter
	var text string
	if result.Err != nil {
		text = strings.Clone(errtext.Truncate(result.Err.Error(), errtext.Long)) // cloned, because its buffer is reused
	}
	var id string
	if failed {
		id = strings.Clone(errtext.OneLine(p.Delivery.ID(), errtext.Short))
	}
	place := p.retryPlace()
	log.mu.Lock()
	defer log.mu.Unlock()
	if !failed {
		log.calls.Passed++
		return
	}
	log.calls.Failed++
	// Messages with equal contents can share an ID, so an attempt number that has not risen also means a new message.
	if number := p.Delivery.Number; id != log.calls.MessageID || number != 0 && number <= log.attempt {
		log.calls.Changes++
	}
	log.calls.Error, log.calls.MessageID, log.attempt = text, id, p.Delivery.Number
	if place == "" {
		log.calls.Final++
		return
	}
	log.calls.RetriesWait = place
	if due := time.Now().Add(result.Outcome.After); due.After(log.calls.RetriesDue) {
		log.calls.RetriesDue = due
	}
}

// retryPlace returns where the plan's retry waits, or "" if it has none.
func (p planner) retryPlace() string {
	d := p.decision
	for _, step := range d.plan.Steps[:d.plan.N] {
		isCopy := step.To == fate.TargetRetry
		switch {
		case step.Do == fate.ActRedeliver, step.Do == fate.ActHold, step.Do == fate.ActRequeue && p.replayed():
			return diagnosis.InMemory
		case step.Do == fate.ActRequeue && p.inJournal(), isCopy && step.Do == fate.ActStore:
			return diagnosis.InJournal
		case isCopy && step.Do == fate.ActPublishLater:
			return diagnosis.InMemory
		case step.Do == fate.ActRequeue, isCopy && step.Do == fate.ActPublish:
			return diagnosis.AtBroker
		case step.End:
			return ""
		}
	}
	return ""
}

// These limits keep a subscription's attempt histories below about 50 MB.
const (
	maxHistories = 16 << 10
	maxAttempts  = 10
)

// StoreRoute returns the route to the dead-letter store.
func StoreRoute() fate.Route {
	return fate.Route{
		To: core.Destination{Endpoint: "journal", Name: "dead-letters"}, State: fate.RouteOpen, Store: true,
		Caps: core.Publishing{Headers: core.HeadersNativeBytes, Confirms: core.ConfirmStored, Retains: core.RetainTransport},
	}
}

// AppendAttempt returns a new history that ends with a. A full history keeps its first
// attempt and the latest ones.
func AppendAttempt(history []dlq.Attempt, a dlq.Attempt) []dlq.Attempt {
	a.Error = strings.Clone(errtext.Truncate(a.Error, errtext.Short))
	history = slices.Concat(history, []dlq.Attempt{a})
	return slices.Delete(history, 1, 1+max(len(history)-maxAttempts, 0))
}

// failureText returns the error text of a failed attempt, as the journal and the source store it.
func (p planner) failureText() string {
	if err := p.run.result.Err; err != nil {
		return strings.Clone(errtext.Truncate(err.Error(), core.MaxReasonBytes))
	}
	return "the handler's result was " + p.decision.Outcome.Kind.String()
}

// lastError returns the error text to send with a requeue. It is empty unless a handler has just failed,
// so that the source keeps the text of the last real failure.
func (p planner) lastError() string {
	switch r := p.run; {
	case r.purpose != settling, !p.decision.ran():
		return ""
	case r.result.Snooze && r.result.Err == nil: // a snooze over its limits is not an error
		return ""
	default:
		return convert.LastError(p.failureText())
	}
}

// noteFailure remembers a failed attempt, and returns the message's history. If the plan stores
// a dead letter, it builds the record.
func (p planner) noteFailure() []dlq.Attempt {
	e, d, in := p.e, p.decision, &p.Delivery
	ran := d.ran()
	// A rule can ack a panic or an undecodable message, but that is no success.
	succeeded := d.Outcome.Kind == core.OutcomeAck && d.Outcome.Cause != core.CausePanic && d.Outcome.Cause != core.CauseUndecodable
	if ran && (succeeded || d.Outcome.Kind == core.OutcomeLeave && e.Phase() != Running) {
		return nil
	}
	l := &dlq.Letter{Time: time.Now().UTC(), Error: p.failureText()}
	l.Type = in.shortType()
	if r := &p.run.result; r.Err != nil {
		l.ErrorType = errtext.TypeName(r.Err)
		l.Stack = errtext.Truncate(r.Stack, core.MaxStackBytes)
	}
	if p.replayed() {
		p.item.Local.Letter = l
		return nil
	}
	attempt := dlq.Attempt{Number: in.Number, Time: l.Time, Error: l.Error}
	if past := p.item.Past; past != nil {
		l.History = past.History
	}
	if p.retriesLocally() {
		return AppendAttempt(l.History, attempt)
	}
	l.Endpoint, l.Subscription, l.MessageID, l.Attempts = e.Sender.Endpoint, e.Sender.Subscription, strings.Clone(in.ID()), in.Number
	key := []byte(l.MessageID)
	switch {
	case e.o.Collect != nil:
	case p.item.Past != nil:
		l.History = AppendAttempt(l.History, attempt)
	case ran:
		l.History = e.attempts.update(key, func(h []dlq.Attempt) []dlq.Attempt {
			// If the history already has this attempt number, its entries from there on are of an earlier message with this ID.
			if i := slices.IndexFunc(h, func(a dlq.Attempt) bool { return a.Number >= in.Number }); i >= 0 {
				h = h[:i]
			}
			return AppendAttempt(h, attempt)
		})
	default:
		l.History, _ = e.attempts.get(key)
		l.Error, l.Attempts = "redelivered after the last attempt, probably because of a crash or an ack timeout", uint64(e.o.Policy.MaxAttempts)
	}
	if d.copyStep() != nil && d.route().Store {
		p.run.copy = p.newLetterRecord(l)
	}
	return l.History
}

// newLetterRecord completes l with the message. The result shares no memory with the delivery.
func (p planner) newLetterRecord(l *dlq.Letter) *copies.Record {
	l.Message, l.Carry, l.Unreadable = p.Delivery.Message.Clone(), bytes.Clone(p.item.Delivery().Carry), p.Delivery.Undecodable != nil
	if p.Key != "" && p.Key != stored.KeyOf(&l.Message) {
		l.OrderKey = []byte(stored.OrderKey(p.Key))
	}
	if p.e.o.Inbox {
		l.Identity = bytes.Clone(p.Delivery.Identity)
	}
	if from := p.e.o.Collect; from != nil {
		readCause(l, *from)
	} else {
		l.Origin = p.origin()
	}
	l.Message.Headers = l.Message.Headers.Without(core.CountHeader, core.FirstFailureHeader)
	r := &copies.Record{Sender: p.e.Sender, Out: frame.Outgoing{Message: l.Message}, Letter: l}
	l.Key = p.journalKey(r.Destination(), l.Message.Payload)
	return r
}

// origin describes where the broker had the message. A stored retry keeps the position and the
// identity of its first delivery.
func (a *attempt) origin() string {
	place := a.Delivery.Position
	if len(place) == 0 {
		place = a.Delivery.Identity
	}
	return strings.Clone(errtext.OneLine(frame.DescribeOrigin(a.e.o.OriginFormat, place), errtext.Short))
}

// letterOf returns the dead letter of a record from newLetterRecord.
func letterOf(r *copies.Record) *dlq.Letter {
	r.Letter.Message = r.Out.Message
	return r.Letter
}

// readCause restores the original message and its failure from the headers of a dead letter. If
// from is not zero, it overrides the subscription that the headers name.
func readCause(l *dlq.Letter, from core.Destination) {
	h := l.Message.Headers
	take := func(name string, limit int) string {
		value := errtext.Truncate(h.Value(name), limit)
		h = h.Without(name)
		return value
	}
	if encoded, err := core.DecodeHeaders(h.Value(core.EncodedHeader)); err == nil {
		h = slices.Concat(encoded, h.Without(core.EncodedHeader))
	}
	from = cmp.Or(from, core.Destination{Endpoint: take(core.EndpointHeader, core.MaxNameBytes), Name: take(core.SubscriptionHeader, core.MaxNameBytes)})
	if from.Endpoint != "" && from.Name != "" {
		l.Endpoint, l.Subscription, l.Message.Name = from.Endpoint, from.Name, from.Name
	}
	if !l.Unreadable {
		l.Error = cmp.Or(take(core.ReasonHeader, core.MaxReasonBytes), "unknown: the message has no "+core.ReasonHeader+" header")
	}
	l.ErrorType, l.Stack = take(core.ErrorHeader, core.MaxNameBytes), take(core.StackHeader, core.MaxStackBytes)
	l.Type = errtext.OneLine(take(core.TypeHeader, core.MaxNameBytes), core.MaxNameBytes)
	l.Attempts, _ = h.Count()
	if at, err := time.Parse(time.RFC3339, take(core.TimeHeader, core.MaxNameBytes)); err == nil && at.Unix() > 0 && at.Before(l.Time.AddDate(1, 0, 0)) {
		l.History = AppendAttempt(nil, dlq.Attempt{Number: l.Attempts, Time: at.UTC(), Error: l.Error})
	}
	l.Message.Headers = h.Without(core.AttemptsHeader)
	l.MessageID, l.Carry = l.Message.ID(), nil // the carry data belongs to the dead-letter topic's transport
}

// newCopy builds the retry copy or dead letter of a step. It shares no memory with the
// delivery.
func (p planner) newCopy(step *fate.Step, firstFailure time.Time) *copies.Record {
	e, route, m := p.e, p.decision.route(), p.Delivery.Message
	purpose := transportpb.Purpose_PURPOSE_RETRY
	if step.To == fate.TargetDead {
		purpose = transportpb.Purpose_PURPOSE_DEAD_LETTER
		var cause *core.DeadLetter
		if h := route.Caps.Headers; h == core.HeadersNativeText || h == core.HeadersNativeBytes || e.o.Causes {
			cause = p.newCause(firstFailure)
		} else if e.o.MaxElapsed > 0 {
			// Remove this old time, or a consumer of the dead letter would count it against its own MaxElapsed.
			m.Headers = m.Headers.Without(core.FirstFailureHeader)
		}
		m.Headers = m.Headers.ForDeadLetter(step.Count, cause, route.Caps, len(m.Payload))
	} else {
		m.Headers = m.Headers.ForCopy(make(core.Headers, 0, len(m.Headers)+1), step.Count)
		if !firstFailure.IsZero() {
			m.Headers = m.Headers.WithFirstFailure(firstFailure)
		}
		if reference, ok := m.Headers.Get(core.SchemaHeader); ok { // keep the schema header only if it fits the destination's limits
			m.Headers = m.Headers.Without(core.SchemaHeader)
			AddIfFits(&m, route.Caps, core.Header{Name: core.SchemaHeader, Value: reference})
		}
	}
	if p.Delivery.Message.Headers.Has(core.SchemaHeader) && !m.Headers.Has(core.SchemaHeader) {
		e.log.droppedSchema(&p.Delivery, route.To)
	}
	m.Name = route.To.Name
	r := &copies.Record{
		Sender: e.Sender, Endpoint: route.To.Endpoint, Retains: route.Caps.Retains,
		Out:        frame.Outgoing{Message: m.Clone(), Purpose: uint8(purpose), Carry: bytes.Clone(p.item.Delivery().Carry)},
		Generation: p.run.generation, Delivery: p.run.id, Attempt: p.Delivery.Number,
	}
	if route.Caps.Dedups {
		r.Out.DedupID = e.ids.next(&p.Delivery, step.To, route.To)
	}
	if e.o.Copies.HasStore() {
		r.Key = p.journalKey(r.Destination(), r.Out.Message.Payload)
	}
	return r
}

// journalKey returns the value for copies.Record.Key, or "" if a redelivery cannot be recognised. The key
// includes a hash of the payload, because a recreated stream can reuse identities.
func (a *attempt) journalKey(to core.Destination, payload []byte) string {
	var identity string
	switch {
	case a.ticket != nil:
		identity = a.ticket.Row()
	case len(a.Delivery.Identity) > 0 && a.item.Returns():
		identity = string(a.Delivery.Identity)
	default:
		return ""
	}
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%q %q %q %q %d ", a.e.Sender.Endpoint, a.e.Sender.Subscription, identity, to, a.Delivery.Attempt.Copies) // hashes do not fail
	h.Write(payload)
	// Start the key with the identity. Identities tend to ascend, so a batch then touches few index pages.
	return fmt.Sprintf("%.32x-%.12x", identity, h.Sum(nil))
}

func (p planner) newCause(firstFailure time.Time) *core.DeadLetter {
	d := &core.DeadLetter{
		Endpoint: p.e.Sender.Endpoint, Subscription: p.e.Sender.Subscription, Type: p.Delivery.Type,
		Attempts: p.Delivery.Number, Time: time.Now(), Stack: p.run.result.Stack, FirstFailure: firstFailure,
	}
	if err := p.run.result.Err; err != nil {
		d.Error = errtext.TypeName(err)
		d.Reason, d.Stack = p.run.result.publicFailure()
	}
	return d
}

// dedupIDs generates the IDs of copies for destinations that discard duplicates.
type dedupIDs struct {
	prefix string // unique to this subscription and run
	count  atomic.Uint64
}

// next returns the id of a copy. If the message has an identity, a redelivery of the
// same attempt in this run gets the same id. Another run gets another id, because it may
// belong to another consumer group, whose dead letter is no duplicate.
func (d *dedupIDs) next(of *Delivery, kind fate.Target, to core.Destination) string {
	if len(of.Identity) == 0 {
		return d.prefix + "-" + strconv.FormatUint(d.count.Add(1), 36)
	}
	h := fnv.New128a()
	for _, part := range []string{d.prefix, string(of.Identity), kind.String(), to.String(), strconv.FormatUint(of.Attempt.Copies+1, 10)} {
		_, _ = fmt.Fprintf(h, "%d:%s", len(part), part) // hashes do not fail
	}
	return hex.EncodeToString(h.Sum(nil))
}

// passSpan leaves the span of a failed attempt where the next one finds it: in the copy's
// headers, or else in the history. Tracing must not push a copy over its destination's limits.
func (p planner) passSpan() {
	d := &p.Delivery
	span := d.Span()
	switch {
	case span == "":
	case p.run.copy != nil && !p.decision.route().Local: // also a dead letter, whose plan may fall back to a local retry
		m := &p.run.copy.Out.Message
		m.Headers = m.Headers.Without(core.FailedSpanHeader)
		AddIfFits(m, p.decision.route().Caps, core.Header{Name: core.FailedSpanHeader, Value: []byte(span)})
	case len(d.Identity) > 0 && !p.retriesLocally():
		p.e.history.spans.update(d.Identity, func(string) string { return span })
	}
}

// AddIfFits adds a header to m, unless m has it or the destination would refuse the result.
// It leaves the array behind m.Headers unchanged.
func AddIfFits(m *core.Message, to core.Publishing, h core.Header) bool {
	with := *m
	with.Headers = append(slices.Clip(m.Headers), h)
	if m.Headers.Has(h.Name) || !to.Headers.Carries(h) ||
		to.MaxHeaders > 0 && len(with.Headers) > to.MaxHeaders || to.MaxBytes > 0 && int64(with.Size()) > to.MaxBytes {
		return false
	}
	*m = with
	return true
}

// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// emptyFetchInterval is the least time between fetches that find nothing, so that a client
	// that cannot block does not spin.
	emptyFetchInterval = 5 * time.Millisecond
	// recoveryTime is how long Poll must last before an idle subscription counts as healthy again.
	recoveryTime = 500 * time.Millisecond
	// silencePoll is how often Poll checks whether an unresponsive host has come back.
	silencePoll = 250 * time.Millisecond
	// backlogInterval is the time between requests for the backlog, and the timeout of each.
	backlogInterval = 5 * time.Second
	// backlogLifetime is how long a backlog count stays valid. It matters if the next request overruns its
	// timeout, which happens with clients that take no context.
	backlogLifetime = 2 * backlogInterval
)

// Subscription is the input to one call of [Session.Read].
type Subscription struct {
	pluginapi.Registration
	// Capabilities are those from CheckSource. Read may narrow them before it calls Poll, to
	// match what it has learned from the broker. If a later Read narrows them further than the
	// first, the host reopens the subscription if its retry policy still fits.
	Capabilities core.Capabilities
	// Opened is when the first Read called Poll. It is zero in that Read. If the broker has lost
	// the subscription's position since, start no later than this.
	Opened time.Time

	reader  *reader
	session *session
	ctx     context.Context //nolint:containedctx // the context of the Read call
	cancel  context.CancelCauseFunc
	seek    func(context.Context, pluginapi.Position) error

	confirm func(context.Context) (time.Duration, error)

	handBack     func(context.Context, []any) error
	countUnacked func(context.Context) (int, error)
	fetchLimit   int
	ackBatch     int

	neverAckUnseen bool
	warning        atomic.Value // the string last passed to SetWarning

	onDemand func(wanted bool) error
	wanted   bool // the value last passed to onDemand

	countBacklog func(context.Context) (pluginapi.Stats, error)
	backlog      atomic.Pointer[backlog] // the latest backlog count; nil while unknown
}

type fetchFunc = func(context.Context, pluginapi.Room) error

// backlog is a result of the OnBacklogStats function.
type backlog struct {
	stats     pluginapi.Stats
	countedAt time.Time
}

// Poll tells the host that the subscription is open, and then calls fetch whenever the host
// has room. It returns the first error of fetch, or the reason why Read's context ended.
// By then Settle has seen the last verdict that needs the consumer. Call it once.
//
// fetch waits for messages and passes them to Put. It should return as soon as it has any,
// and stay within room, although the excess is buffered. It may return with none. Its
// context ends when the host wants no more messages for now; its error is then ignored.
func (s *Subscription) Poll(fetch func(ctx context.Context, room pluginapi.Room) error) error {
	r := s.reader
	if r.buffer != nil {
		// The host planned its retries with the capabilities of the first Read.
		if field := r.buffer.caps.Wider(s.Capabilities); field != "" {
			s.flushAcks(s.ctx) // send them now, because the reopened subscription will not have these acks
			return fmt.Errorf("%w (%s)", errNarrowed, field)
		}
	}
	var watcher sync.WaitGroup
	defer watcher.Wait() // runs after the deferred call below has canceled s.ctx
	defer r.attach(s)()
	if s.countBacklog != nil {
		watcher.Go(s.watchBacklog)
	}
	buf := r.buffer
	if r.leased() {
		s.flushAcks(s.ctx) // send pending acks first, or a fetch could return their messages again
		watcher.Go(s.keepResending)
	}
	if s.batchesAcks() {
		watcher.Go(s.flushIdleAcks)
	}
	if s.restoresOrder() || buf.ledger.locksKeys {
		r.extendAll(s.ctx)
	}
	if r.leased() && buf.caps.Extend {
		watcher.Go(func() { r.extendBuffered(s.ctx) })
	}
	fetch = s.overlapped(fetch)
	recovered := time.AfterFunc(recoveryTime, func() { r.recovered(s) })
	defer recovered.Stop()
	for {
		wanted, ok := buf.awaitDemand(s.ctx, s.wanted)
		if !ok {
			return context.Cause(s.ctx)
		}
		if err := s.setDemand(wanted); err != nil {
			return err
		}
		if r.leased() && r.hostSilent() { // do not fetch for an unresponsive host, because the leases would only expire
			backoff.Sleep(s.ctx, silencePoll)
			continue
		}
		if g := buf.currentGap(); g != nil && wanted {
			if err := s.searchGap(g, fetch); err != nil {
				return err
			}
			continue
		}
		found, err := s.fetchOnce(nil, fetch)
		if err != nil {
			return err
		}
		if found && recovered.Stop() {
			r.recovered(s)
		}
	}
}

// fetchOnce calls fetch if beginFetch allows it, and reports whether fetch found messages.
func (s *Subscription) fetchOnce(g *gap, fetch fetchFunc) (found bool, err error) {
	buf := s.reader.buffer
	ctx, room, ok := buf.beginFetch(s.ctx, g)
	if !ok {
		return false, nil
	}
	began := time.Now()
	err = callDriver(s.reader.link.log, "Read", func() error { return fetch(ctx, room) })
	canceled := ctx.Err() != nil
	found = buf.endFetch()
	if canceled {
		return false, nil //nolint:nilerr // the error of an interrupted fetch means nothing
	}
	if err == nil && !found {
		backoff.Sleep(s.ctx, emptyFetchInterval-time.Since(began))
	}
	return found, err
}

// Stopping returns a channel that is closed when fetch will not be called again, as at shutdown.
//
// On some brokers, a canceled request can leave messages leased to nobody. There, fetch may ignore
// its own context and Put what arrives later. It must still return soon after this channel closes or
// Read's context ends.
func (s *Subscription) Stopping() <-chan struct{} { return s.reader.stopping.Done() }

// Unsettled returns how many of the deliveries given to Put are neither settled nor void. Call it
// only from fetch.
func (s *Subscription) Unsettled() int {
	buf := s.reader.buffer
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return buf.ledger.unsettled
}

// OnDemand sets the function that is called when the host starts and stops wanting messages. Set it
// if the client receives messages outside fetch, as with a prefetch. Call OnDemand before Poll.
//
// change(true) precedes the first fetch of a Read, and the first one after a pause. change(false)
// follows when the subscription is paused or its circuit breaker opens, but not when the host's
// window is merely full, and not at shutdown. It should stop the broker from sending messages.
//
// The deliveries that were already Put stay valid, and running handlers go on settling them. To take
// back the others, use [Subscription.HandOver]. change never overlaps fetch, and its error ends Poll.
func (s *Subscription) OnDemand(change func(wanted bool) error) { s.onDemand = change }

func (s *Subscription) setDemand(wanted bool) error {
	changed := wanted != s.wanted
	s.wanted = wanted
	if !changed || s.onDemand == nil {
		return nil
	}
	return callDriver(s.reader.link.log, "OnDemand", func() error { return s.onDemand(wanted) })
}

// Put passes messages to the host, in order. Call it only from fetch. The slice may be reused,
// but not the payloads and headers.
//
// Handle is any value that Settle needs. Set Scope for cumulative acks and for Revoke. With
// [core.UnsettledOnTimeout], a lease of MaxHold starts now. Set Identity there, so that
// a redelivery voids the earlier delivery. With Extend, the lease is extended while the delivery
// waits for room in the host, and with Refunds the delivery is requeued instead. With OrdersKeys, the
// broker's lease must have begun at most a tenth of MaxHold ago.
func (s *Subscription) Put(deliveries ...pluginapi.Delivery) { s.reader.buffer.put(deliveries) }

// Revoke voids the deliveries of a scope that the broker is taking away, as in a rebalance.
// Once it returns, no verdict for them reaches Settle, and fetch must not Put messages that it
// read from the scope earlier. It may be called from any goroutine, but not from Settle.
func (s *Subscription) Revoke(scope string) {
	if s.reader.current.Load() == s {
		s.reader.buffer.revoke(scope)
	}
}

// HandOver is like Revoke, but first lets the host finish the messages of the scopes that it has
// started, so that their next consumer does not overtake them. Other scopes continue meanwhile.
// Stop fetching from the scopes before the call, and commit their acks after it. Put drops their
// messages during the call. With [core.UnsettledLost], HandOver only revokes.
//
// Give ctx a deadline that leaves time for that commit. The host cancels its handlers shortly
// before it. HandOver revokes the scopes in any case, and returns an error if the host had not
// finished. It may be called from any goroutine, but not from fetch or Settle.
//
// With leases and Refunds, Read itself may call HandOver before Poll, if the broker will refuse the acks of
// earlier Reads' deliveries. HandOver then refunds those deliveries instead of revoking them, and waits until
// Settle has applied all verdicts. The host may keep a running handler's delivery, if it has no scope and no
// order depends on it.
func (s *Subscription) HandOver(ctx context.Context, scopes ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	r := s.reader
	switch {
	case r.current.Load() == s:
	case !s.Opened.IsZero() && s.ctx.Err() == nil && r.leased() && r.buffer.caps.Refunds:
		return s.refundEarlier(ctx, scopes)
	default:
		return nil
	}
	err := s.reader.buffer.handOver(ctx, s, scopes)
	for _, scope := range scopes {
		s.Revoke(scope)
	}
	return err
}

// SourceLost voids all deliveries, and tells the host that they will not come again. Call it on
// finding that the broker has lost the queue or group, before Fail or returning an error.
// It may be called from any goroutine, but not from Settle.
func (s *Subscription) SourceLost() {
	s.reader.mu.Lock()
	buf := s.reader.buffer
	s.reader.mu.Unlock()
	if buf != nil && s.ctx.Err() == nil {
		buf.revokeAll(false)
	}
}

// Fail ends Poll with err. Use it for failures that the client reports in a callback, which
// fetch would not notice while the host has no room. It may be called from any goroutine.
func (s *Subscription) Fail(err error) { s.cancel(err) }

// SetProblem marks the subscription as down, with err as the reason, while Read continues. Use it
// for a problem that the client overcomes by itself, such as a group that it cannot join yet. A nil
// err clears the problem, and so does a later Read that succeeds. Other subscriptions and
// publishes are not affected. It may be called from any goroutine.
func (s *Subscription) SetProblem(err error) { s.reader.setProblem(s, err) }

// SetWarning lists something that is wrong with the source among the host's problems, until it is
// called with "" or Read ends. The text ends with the fix. Unlike with SetProblem, the host stays ready.
// It may be called from any goroutine.
func (s *Subscription) SetWarning(text string) { s.warning.Store(text) }

// Report tells the host of an error that concerns no delivery. Call it only from fetch.
func (s *Subscription) Report(r pluginapi.Report) { s.reader.buffer.report(r) }

// CaughtUp tells the host that the backlog is empty. It is optional. Call it only from fetch.
func (s *Subscription) CaughtUp() { s.reader.buffer.markCaughtUp() }

// OnSeek sets the function that moves the consumer's position. Call it before Poll, and set
// Driver.Seeks. seek never overlaps fetch. If it succeeds, all earlier deliveries
// become void. See [pluginapi.Seeker] for its errors.
func (s *Subscription) OnSeek(seek func(ctx context.Context, to pluginapi.Position) error) {
	s.seek = seek
}

// OnConfirm sets the function that asks the broker whether this consumer still owns its messages.
// Set it if the broker gives the messages of a silent consumer to another one, so that key order
// survives a frozen process. Call OnConfirm before Poll, in every Read. It has no effect with
// [core.UnsettledOnTimeout]. With OrdersKeys and Extend, the leases then confirm ownership instead.
//
// confirm returns how long after its start the broker would wait for a silent consumer. It must
// fail if the broker has taken messages back that have not been revoked. It runs concurrently with
// fetch, and must return when its context ends. See [pluginapi.OwnershipConfirmer].
func (s *Subscription) OnConfirm(confirm func(ctx context.Context) (time.Duration, error)) {
	s.confirm = confirm
}

// OnBacklogStats sets the function that asks the broker how many messages the subscription's group
// has not finished. The host shows the numbers in its health and metrics. Call OnBacklogStats before
// Poll. count runs every five seconds, concurrently with fetch, and must return when its context
// ends. The backlog is unknown after an error, and while count is overdue.
//
// count sets Backlog. If the broker reports them, it also sets BacklogUnacked, BacklogRetries,
// BacklogBlocked and Delayed. It sets [pluginapi.Stats.CountedAt] only if it omits no messages, because
// "longshore move" then takes a count of zero to mean that none remain.
func (s *Subscription) OnBacklogStats(count func(ctx context.Context) (pluginapi.Stats, error)) {
	s.countBacklog = count
}

// watchBacklog updates s.backlog until Read's context ends.
func (s *Subscription) watchBacklog() {
	log := s.reader.buffer.log
	for again := true; again; again = backoff.Sleep(s.ctx, backlogInterval) {
		ctx, cancel := context.WithTimeout(s.ctx, backlogInterval)
		var b backlog
		err := callDriver(log, "OnBacklogStats", func() (err error) {
			b.stats, err = s.countBacklog(ctx)
			return err
		})
		cancel()
		if err != nil {
			log.Debug("get the backlog", "error", err)
			s.backlog.Store(nil)
			continue
		}
		b.countedAt = time.Now()
		s.backlog.Store(&b)
	}
}

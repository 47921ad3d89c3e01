// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

const (
	// pullTimeout gives a full pull time to arrive over a slow network.
	pullTimeout = 30 * time.Second
	// heartbeatsPerPull sets how soon a lost pull is noticed, as after a server's crash. The client
	// gives up when it has missed two heartbeats.
	heartbeatsPerPull = 12
	// pullGrace is how long a pull stays open after the host stops reading. Messages that are
	// on their way when it closes return only after the ack wait.
	pullGrace = 250 * time.Millisecond
	// renewalsPerLease matches the host's safety margin, which is a twentieth of the lease.
	renewalsPerLease = 20
	// identityBytes is the size of a delivery's identity: its sequence and time in the stream.
	identityBytes = 16
)

// reader passes a consumer's messages to the host. It pulls only as many as the host has room
// for, because the server starts a message's lease and counts a delivery when it sends it. One
// pull is open at a time, which keeps the stream's order.
type reader struct {
	session  *session
	sub      *driver.Subscription
	consumer jetstream.Consumer
	origin   *origin
	ctx      context.Context //nolint:containedctx // of Read; a pull outlives the fetch that opens it

	mu          sync.Mutex             // held by fetch, and by renew between fetches
	pull        jetstream.MessageBatch // nil if no pull is open
	arrivals    <-chan jetstream.Msg   // the open pull's messages
	cancelPull  context.CancelFunc
	pulledNone  bool            // the latest pull has had no message
	owed        int             // messages that the latest pull may still get
	owedBytes   int             // bytes that it may still get
	owedUntil   time.Time       // the latest pull does not expire before then
	singleUntil time.Time       // messages are pulled one at a time until then
	largest     int             // bytes of the largest recent message; it decays with each pull
	waiting     []jetstream.Msg // received, but not yet passed to the host
	deliveries  []pluginapi.Delivery
}

// Read implements [driver.Session].
func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	defer context.AfterFunc(s.ctx, func() { sub.Fail(context.Cause(s.ctx)) })()
	var o settings.SubscribeOptions
	if err := sub.Options.Bind(&o); err != nil {
		return err
	}
	consumer, err := s.openConsumer(ctx, sub, &o)
	if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultNotFound && !sub.Opened.IsZero() {
		f.Transient = true // wait for the stream to be created again
	}
	if err != nil {
		return err
	}
	info := consumer.CachedInfo()
	if o.Temporary {
		defer s.deleteTemporary(ctx, info)
	}
	// The server ignores a pull without a reply subject, but checks the permission for it.
	pullSubject := jetstream.DefaultAPIPrefix + "CONSUMER.MSG.NEXT." + info.Stream + "." + info.Name
	defer s.denials.watch(info.Stream+"."+info.Name, sub.Fail)() // covers pulls and acks
	if err := s.probe(ctx, pullSubject, func() error { return s.conn.Publish(pullSubject, nil) }); err != nil {
		return err
	}

	var renewer sync.WaitGroup
	defer renewer.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &reader{session: s, sub: sub, consumer: consumer, ctx: ctx, largest: int(s.conn.MaxPayload())}
	r.origin = &origin{stream: info.Stream, name: info.Name, created: info.Created}
	defer r.origin.closed.Store(true)
	stopWatching, err := r.watchAdvisories()
	if err != nil {
		return err
	}
	defer stopWatching()
	renewer.Go(func() { r.renew(max(sub.Capabilities.MaxHold/renewalsPerLease, time.Millisecond)) })
	sub.OnBacklog(r.backlog)
	return sub.Poll(r.fetch)
}

// deleteTemporary deletes a temporary consumer, unless Read is going to start again.
func (s *session) deleteTemporary(ctx context.Context, info *jetstream.ConsumerInfo) {
	if !errors.Is(context.Cause(ctx), context.Canceled) {
		return
	}
	if _, err := call(context.WithoutCancel(ctx), s, "DELETE."+info.Stream+"."+info.Name, func(ctx context.Context) (any, error) {
		return nil, s.js.DeleteConsumer(ctx, info.Stream, info.Name)
	}); err != nil {
		s.log.Warn("the temporary consumer was not deleted, but it will expire", "consumer", info.Name, "error", err)
	}
}

// backlog also restarts Read if the consumer was deleted or changed, which a pull may not notice.
func (r *reader) backlog(ctx context.Context) (int, error) {
	current, err := r.session.lookUp(ctx, r.origin)
	if errors.Is(err, driver.ErrStale) {
		r.sub.Fail(r.deleted())
	}
	if err != nil {
		return 0, err
	}
	if a, b := &r.consumer.CachedInfo().Config, &current.Config; a.AckWait != b.AckWait || a.MaxDeliver != b.MaxDeliver ||
		len(b.BackOff) > 0 || b.HeadersOnly || a.FilterSubject != b.FilterSubject || !slices.Equal(a.FilterSubjects, b.FilterSubjects) ||
		a.MaxRequestBatch != b.MaxRequestBatch || a.MaxRequestExpires != b.MaxRequestExpires || a.MaxRequestMaxBytes != b.MaxRequestMaxBytes {
		r.sub.Fail(transient(core.FaultConflict, "consumer %s was changed", r.origin.name))
	}
	return int(min(current.NumPending, math.MaxInt32)) + current.NumAckPending, nil
}

func (r *reader) deleted() error {
	return transient(core.FaultNotFound, "consumer %s of stream %s was deleted or is unavailable", r.origin.name, r.origin.stream)
}

func (r *reader) fetch(ctx context.Context, room pluginapi.Room) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.collect(); len(r.waiting) == 0; r.collect() {
		if r.arrivals == nil {
			if reported, err := r.endPull(); reported || err != nil {
				return err
			}
			if err := r.startPull(room); err != nil {
				return err
			}
		}
		select {
		case m, ok := <-r.arrivals:
			r.receive(m, ok)
		case <-ctx.Done():
			time.AfterFunc(pullGrace, r.cancelPull)
			return nil
		}
	}
	return r.put(room)
}

func (r *reader) startPull(room pluginapi.Room) (err error) {
	info := r.consumer.CachedInfo()
	timeout := capped(pullTimeout, info.Config.MaxRequestExpires)
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	options := []jetstream.FetchOpt{jetstream.FetchContext(ctx)}
	if timeout == pullTimeout { // a shorter pull would need heartbeats that a busy client misses
		options = append(options, jetstream.FetchHeartbeat(pullTimeout/heartbeatsPerPull))
	}
	messages, bytes := capped(room.Messages, info.Config.MaxRequestBatch), int(min(room.Bytes, math.MaxInt32))
	r.owedBytes, r.owedUntil = math.MaxInt32, time.Now().Add(timeout/2)
	switch {
	case r.pulledNone || time.Now().Before(r.singleUntil):
		messages = 1 // the last pull may have been empty because the next message exceeds its byte limit
	case info.Cluster == nil:
		r.owedBytes = capped(bytes, info.Config.MaxRequestMaxBytes)
		options = append(options, jetstream.FetchMaxBytes(r.owedBytes))
	default:
		// In a cluster, the status that ends a pull with a byte limit overtakes the pull's messages,
		// and the client then drops them. Estimate how many messages fit instead.
		messages = max(min(messages, bytes/max(r.largest, 1)), 1)
		r.largest -= r.largest / 4
	}
	r.pull, err = r.consumer.Fetch(messages, options...)
	if err != nil {
		cancel()
		return fmt.Errorf("pull messages: %w", err)
	}
	r.arrivals, r.cancelPull, r.pulledNone, r.owed = r.pull.Messages(), cancel, true, messages
	return nil
}

// endPull handles the result of the last pull. It may report an error to the host.
func (r *reader) endPull() (reported bool, err error) {
	if r.pull == nil {
		return false, nil
	}
	err = r.pull.Error()
	r.cancelPull()
	r.pull = nil
	switch {
	case err == nil && r.owed > 0 && r.owedBytes > 2*int(r.session.conn.MaxPayload()) && time.Now().Before(r.owedUntil):
		err = errors.New("it ended early") // the client hides the statuses 404 and 408
	case errors.Is(err, nats.ErrNoResponders):
		if _, err := r.session.lookUp(r.ctx, r.origin); err != nil {
			return false, r.deleted()
		}
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, jetstream.ErrBatchCompleted), errors.Is(err, jetstream.ErrNoHeartbeat), errors.Is(err, jetstream.ErrConsumerLeadershipChanged):
		return false, nil
	case errors.Is(err, jetstream.ErrConsumerDeleted), errors.Is(err, jetstream.ErrServerShutdown):
		return false, r.deleted()
	}
	// The client takes an empty message with a Status header for an error, and drops the rest of
	// the pull. Pulling one at a time keeps it from doing so again when they are all redelivered.
	if time.Now().After(r.singleUntil) {
		r.sub.Report(pluginapi.Report{Fault: transient(core.FaultInvalid,
			"pull from consumer %s: %v; check its max_waiting, and that the stream has no empty message with a Status header", r.origin.name, err)})
	}
	r.singleUntil = time.Now().Add(2 * r.consumer.CachedInfo().Config.AckWait)
	return true, nil
}

// collect moves the messages that have arrived to r.waiting.
func (r *reader) collect() {
	for {
		select {
		case m, ok := <-r.arrivals:
			r.receive(m, ok)
		default:
			return
		}
	}
}

func (r *reader) receive(m jetstream.Msg, ok bool) {
	if ok {
		r.waiting, r.pulledNone = append(r.waiting, m), false
	} else {
		r.arrivals = nil
	}
}

// put passes on the waiting messages that fit. The others stay here, where renew sees them.
func (r *reader) put(room pluginapi.Room) error {
	n := min(len(r.waiting), room.Messages)
	handles, identities := make([]handle, n), make([]byte, 0, n*identityBytes)
	for i := 0; i < n && room.Bytes > 0; i++ {
		m := r.waiting[i]
		meta, err := m.Metadata()
		if err != nil {
			return transient(core.FaultInternal, "read a message's metadata: %v", err)
		}
		identities = binary.BigEndian.AppendUint64(identities, meta.Sequence.Stream)
		identities = binary.BigEndian.AppendUint64(identities, uint64(meta.Timestamp.UnixNano()))
		handles[i] = handle{reply: m.Reply(), origin: r.origin}
		message := core.Message{Name: m.Subject(), Headers: decodeHeaders(m.Headers()), Payload: m.Data()}
		r.deliveries = append(r.deliveries, pluginapi.Delivery{
			Handle: &handles[i], Message: message, Identity: slices.Clip(identities[i*identityBytes:]),
			Attempt: uint32(min(meta.NumDelivered, math.MaxUint32)), PublishedAt: meta.Timestamp,
		})
		size := message.Size()
		room.Bytes, r.largest = room.Bytes-int64(size), max(r.largest, size)
		r.owed, r.owedBytes = r.owed-1, r.owedBytes-size-len(m.Subject())-len(m.Reply())-len(message.Headers)*len(": \r\n")
	}
	r.sub.Put(r.deliveries...)
	r.waiting = slices.Delete(r.waiting, 0, len(r.deliveries))
	r.deliveries = slices.Delete(r.deliveries, 0, len(r.deliveries))
	return nil
}

// renew keeps renewing the leases of messages that arrived after the host stopped reading. The
// host assumes that a lease starts when it gets the message.
func (r *reader) renew(interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-r.ctx.Done():
			return
		}
		r.mu.Lock()
		r.collect()
		for _, m := range r.waiting {
			_ = m.InProgress() // fails only with the connection, which ends Read
		}
		r.mu.Unlock()
	}
}

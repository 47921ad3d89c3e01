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
	// pullTimeout is how long a pull request stays open. It is long enough for a full batch to
	// arrive over a slow network.
	pullTimeout = 30 * time.Second
	// heartbeatsPerPull determines how quickly the client detects a lost pull request, for example
	// after a server crash. The client abandons a pull after two missed heartbeats.
	heartbeatsPerPull = 12
	// pullGrace is how long a pull stays open after the host stops reading. It lets messages in
	// transit arrive. Any that arrive after the pull has closed are not redelivered until the ack
	// wait expires.
	pullGrace = 250 * time.Millisecond
	// renewalsPerLease is the minimum number of times per ack wait that the reader renews the leases of
	// buffered messages. At most a twentieth of a lease has then passed when the host gets the message,
	// which is the safety margin that the host allows.
	renewalsPerLease = 20
	// identityBytes is the size of a delivery's identity, which consists of the message's stream
	// sequence number and timestamp.
	identityBytes = 16
)

// reader passes a consumer's messages to the host.
//
// It pulls only as many messages as the host has room for. As soon as the server sends a message,
// it starts the ack wait (the message's lease) and increments the delivery count. Only one pull
// request is open at a time, which preserves the stream's order.
type reader struct {
	session     *session
	sub         *driver.Subscription
	consumer    jetstream.Consumer
	origin      *origin
	placeholder *nats.Subscription // reserves a NATS subscription until the first pull
	ctx         context.Context    //nolint:containedctx // Read's context, because a pull outlives the fetch call that opens it

	mu          sync.Mutex             // guards the fields below; the fetch method holds it throughout
	pull        jetstream.MessageBatch // the open pull request, or nil
	arrivals    <-chan jetstream.Msg   // the open pull's messages
	cancelPull  context.CancelFunc
	closeTimer  *time.Timer     // cancels the pull after an interrupted fetch, as at shutdown
	paused      bool            // the host has paused the subscription
	pulledNone  bool            // the latest pull has received no message
	owed        int             // how many more messages the latest pull may deliver
	owedBytes   int             // how many more bytes the latest pull may deliver
	owedUntil   time.Time       // the earliest time at which the latest pull can expire
	singleUntil time.Time       // until this time, messages are pulled one at a time
	largest     int             // size in bytes of the largest recent message; decays with each pull from a cluster
	waiting     []jetstream.Msg // messages that have arrived but have not been passed to the host
	deliveries  []pluginapi.Delivery
	sequence    sequence
}

// Read implements [driver.Session].
func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	defer context.AfterFunc(s.ctx, func() { sub.Fail(context.Cause(s.ctx)) })()
	var o settings.SubscribeOptions
	if err := sub.Options.Bind(&o); err != nil {
		return err
	}
	consumer, err := s.openConsumer(ctx, sub, &o)
	if err != nil {
		return err
	}
	info := consumer.CachedInfo()
	if o.Temporary {
		defer s.deleteTemporary(ctx, info)
	}
	from := &origin{stream: info.Stream, name: info.Name, created: info.Created}
	defer s.denials.watch(info.Stream+"."+info.Name, func(d denial) { // matches the subjects of both pulls and acks
		s.ackDenials.add(from, d)
		sub.Fail(d.fault())
	})()
	// Check the permission to pull by sending a pull request without a reply subject. The server
	// checks the permission, and then ignores the request.
	pull := "CONSUMER.MSG.NEXT." + info.Stream + "." + info.Name
	if err := s.probe(ctx, pull, func() error { return s.conn.Publish(apiPrefix(s.settings)+pull, nil) }); err != nil {
		return err
	}
	if err := s.checkAcks(ctx, from); err != nil {
		return err
	}

	var renewer sync.WaitGroup
	defer renewer.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &reader{session: s, sub: sub, consumer: consumer, origin: from, ctx: ctx, largest: int(s.conn.MaxPayload())}
	defer r.origin.closed.Store(true)
	stopWatching, err := r.watchAdvisories()
	if err != nil {
		return err
	}
	defer stopWatching()
	r.placeholder, err = s.reservePull(ctx)
	if err != nil {
		return err
	}
	defer unsubscribe(r.placeholder)
	if sub.KeepOrder {
		r.keepOrder()
	}
	renewer.Go(r.renew)
	sub.OnBacklogStats(r.backlog)
	sub.OnDemand(r.setDemand)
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

// backlog returns the number of undelivered and unacked messages. It also restarts Read if the
// consumer was deleted or reconfigured, because an open pull may not detect that. A pull does not show
// a pause either, so backlog reports one that holds up messages.
func (r *reader) backlog(ctx context.Context) (pluginapi.Stats, error) {
	began := time.Now()
	current, err := r.session.lookUp(ctx, r.origin)
	if errors.Is(err, driver.ErrStale) {
		r.sub.Fail(r.deleted())
	}
	if err != nil {
		return pluginapi.Stats{}, err
	}
	if a, b := &r.consumer.CachedInfo().Config, &current.Config; a.AckWait != b.AckWait || a.MaxDeliver != b.MaxDeliver ||
		len(b.BackOff) > 0 || b.HeadersOnly || a.FilterSubject != b.FilterSubject || !slices.Equal(a.FilterSubjects, b.FilterSubjects) ||
		a.MaxRequestBatch != b.MaxRequestBatch || a.MaxRequestExpires != b.MaxRequestExpires || a.MaxRequestMaxBytes != b.MaxRequestMaxBytes {
		r.sub.Fail(transient(core.FaultConflict, "consumer %s was changed", r.origin.name))
	}
	unread := int(min(current.NumPending, math.MaxInt32))
	if until := current.Config.PauseUntil; current.Paused && until != nil && unread+current.NumAckPending > 0 {
		r.sub.SetProblem(transient(core.FaultUnavailable, "consumer %s of stream %s is paused until %s; end the pause with nats consumer resume",
			r.origin.name, r.origin.stream, until.UTC().Format(time.RFC3339)))
	} else {
		r.sub.SetProblem(nil)
	}
	return pluginapi.Stats{Backlog: unread + current.NumAckPending, BacklogUnacked: current.NumAckPending, CountedAt: began}, nil
}

func (r *reader) deleted() error {
	return transient(core.FaultNotFound, "consumer %s of stream %s was deleted", r.origin.name, r.origin.stream)
}

func (r *reader) fetch(ctx context.Context, room pluginapi.Room) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keepPull()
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
			r.closeTimer = time.AfterFunc(pullGrace, r.cancelPull)
			return nil
		}
	}
	if ctx.Err() != nil {
		return nil // the host has stopped asking; keep the messages in r.waiting, where renew extends their leases
	}
	return r.put(room)
}

func (r *reader) startPull(room pluginapi.Room) (err error) {
	info := r.consumer.CachedInfo()
	timeout := capped(pullTimeout, info.Config.MaxRequestExpires)
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	options := []jetstream.FetchOpt{jetstream.FetchContext(ctx)}
	// Only full-length pull requests get heartbeats. A shorter one would need them so often that a
	// busy client would miss them.
	if timeout == pullTimeout {
		options = append(options, jetstream.FetchHeartbeat(pullTimeout/heartbeatsPerPull))
	}
	messages, bytes := capped(room.Messages, info.Config.MaxRequestBatch), int(min(room.Bytes, math.MaxInt32))
	r.owedBytes, r.owedUntil = math.MaxInt32, time.Now().Add(timeout/2)
	switch {
	case r.pulledNone || time.Now().Before(r.singleUntil):
		// Pull one message with no byte limit. The last pull may have been empty because the next
		// message exceeded its byte limit. endPull explains the other case, singleUntil.
		messages = 1
	case info.Cluster == nil:
		r.owedBytes = capped(bytes, info.Config.MaxRequestMaxBytes)
		options = append(options, jetstream.FetchMaxBytes(r.owedBytes))
	default:
		// Do not use a byte limit in a cluster. The status message that ends such a pull can arrive
		// before the pull's messages, and the client then drops them. Instead, estimate how many
		// messages fit.
		messages = max(min(messages, bytes/max(r.largest, 1)), 1)
		r.largest -= r.largest / 4
	}
	unsubscribe(r.placeholder)
	r.pull, err = r.consumer.Fetch(messages, options...)
	if err != nil {
		cancel()
		return fmt.Errorf("pull messages: %w", err)
	}
	r.arrivals, r.cancelPull, r.pulledNone, r.owed = r.pull.Messages(), cancel, true, messages
	return nil
}

// endPull closes the finished pull, if there is one, and handles its error. The first result is true if
// the pull failed but reading can continue. Such a failure is reported to the host, unless it repeats
// before r.singleUntil.
func (r *reader) endPull() (reported bool, err error) {
	if r.pull == nil {
		return false, nil
	}
	err = r.pull.Error()
	r.cancelPull()
	r.pull = nil
	switch {
	case err == nil && r.owed > 0 && r.owedBytes > 2*int(r.session.conn.MaxPayload()) && time.Now().Before(r.owedUntil):
		// The pull ended before it reached any of its limits. The client does not return an error
		// for the statuses 404 and 408.
		err = errors.New("it ended early")
		r.sequence.abandon(0)
	case errors.Is(err, nats.ErrNoResponders):
		if _, err := r.session.lookUp(r.ctx, r.origin); errors.Is(err, driver.ErrStale) {
			return false, r.deleted()
		} else if err != nil {
			return false, err
		}
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, jetstream.ErrBatchCompleted), errors.Is(err, jetstream.ErrNoHeartbeat), errors.Is(err, jetstream.ErrConsumerLeadershipChanged):
		return false, nil
	case errors.Is(err, jetstream.ErrConsumerDeleted):
		return false, r.deleted()
	case errors.Is(err, jetstream.ErrServerShutdown):
		return false, transient(core.FaultUnavailable, "the server of consumer %s is shutting down", r.origin.name)
	}
	// The client mistakes an empty message with a Status header for a server error, and drops the
	// remaining messages of the pull. Pull one message at a time for a while, so that the same
	// messages are not dropped again when they are redelivered.
	if time.Now().After(r.singleUntil) {
		r.sub.Report(pluginapi.Report{Fault: transient(core.FaultInvalid,
			"pull from consumer %s: %v; its leader may be changing, it may have reached max_waiting, or the stream may hold an empty message with a Status header", r.origin.name, err)})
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
	if !ok {
		r.arrivals = nil
		// The client returns no error if it gives up waiting for the server to expire a pull.
		if err := r.pull.Error(); err != nil && !errors.Is(err, jetstream.ErrBatchCompleted) || time.Now().After(r.owedUntil) {
			r.sequence.abandon(0) // the server learns that this pull has ended before it gets the next, so add no time
		}
		return
	}
	r.waiting, r.pulledNone = append(r.waiting, m), false
	if r.sub.KeepOrder {
		r.sequence.follow(m, r.sub)
	}
}

// put passes as many waiting messages to the host as it has room for. The rest stay in r.waiting,
// where renew extends their leases.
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

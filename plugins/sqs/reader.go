// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	// stateLifetime is how long the backlog and the redrive policy are cached.
	stateLifetime = time.Minute
	// countLag is how long AWS may take to count a new message. The backlog's time is backdated by this much,
	// so that a migration to another broker does not consider the queue drained too early.
	countLag = time.Minute
	// busyPoll is how long a poll waits while the subscription has work. Shutdown lets such a poll finish, because
	// a canceled poll could still receive the messages that shutdown requeues, and make them invisible again.
	busyPoll = time.Second
	// assumedSize is the message size that limitFor assumes until a message arrives. It is small enough that, with
	// the host's default window, the first poll can ask for SQS's maximum of ten messages.
	assumedSize = maxBytes / 2

	countAttribute = types.MessageSystemAttributeNameApproximateReceiveCount
	groupAttribute = types.MessageSystemAttributeNameMessageGroupId
	movedAttribute = types.MessageSystemAttributeNameDeadLetterQueueSourceArn
	sentAttribute  = types.MessageSystemAttributeNameSentTimestamp
)

var errRedriveChanged = &core.Fault{Code: core.FaultConflict, Transient: true, Message: "the queue's redrive policy has changed"}

// reader receives the messages of one subscription.
type reader struct {
	session *session
	sub     *driver.Subscription
	queue   address
	url     string
	redrive redrivePolicy
	unwraps bool
	pace    pace
	size    atomic.Int64 // the average message size in the latest poll; 0 before the first message

	state queueState // the cached queue attributes; only the backlog method uses them
}

// handle identifies one delivery. It stays valid through a reconnect.
type handle struct {
	reader      *reader
	id          string
	receipt     string
	polledAt    time.Time
	hiddenUntil time.Time // the earliest time at which the visibility timeout can end
	message     message   // the received message, kept so that a reject can copy it to the dead-letter queue
}

func (s *session) Read(ctx context.Context, sub *driver.Subscription) error {
	queue, options, err := parseSource(sub.Registration)
	if err != nil {
		return err
	}
	state, err := s.client.queueState(ctx, queue)
	if err != nil {
		return err
	}
	if err := s.client.checkPermissions(ctx, queue, state.url); err != nil {
		return err
	}
	if f := state.redrive.checkCount(); f != nil && sub.Opened.IsZero() {
		s.log.Warn(f.Error(), "subscription", sub.Name)
	}
	sub.Capabilities.MaxDeliveries = state.redrive.maxReceives
	if state.redrive.maxReceives == 0 {
		sub.Capabilities.Reject = core.RejectNone
	}
	r := &reader{session: s, sub: sub, queue: queue, url: state.url, redrive: state.redrive, unwraps: options.UnwrapSNS, state: state}
	sub.OverlapFetches(maxEntries)
	sub.BatchAcks(maxEntries)
	sub.OnBacklogStats(r.backlog)
	sub.OnHandBack(func(ctx context.Context, handles []any) error { return r.hide(ctx, handles, 0) })
	return sub.Poll(func(_ context.Context, room pluginapi.Room) error {
		return r.fetch(ctx, r.limitFor(room)) // use Read's context, so that a pause does not cancel the poll
	})
}

// limitFor returns how many messages to ask for. SQS cannot limit a poll by bytes, so this estimates how many fit.
// Extra messages would wait in the plugin, and a shutdown would raise their receive count for nothing.
func (r *reader) limitFor(room pluginapi.Room) int {
	fit := room.Bytes/cmp.Or(r.size.Load(), assumedSize) + 1
	return int(min(int64(max(room.Messages, r.pace.lastSecond())), fit))
}

func (r *reader) fetch(ctx context.Context, limit int) error {
	began := time.Now()
	received, err := r.poll(ctx, limit)
	if len(received) == 0 {
		return err
	}
	deliveries := make([]pluginapi.Delivery, len(received))
	handles := make([]any, len(received))
	size := 0
	for i := range received {
		deliveries[i] = r.delivery(&received[i], began)
		handles[i] = deliveries[i].Handle
		size += deliveries[i].Message.Size()
	}
	r.size.Store(int64(max(size/len(received), 1)))
	if r.keepsOrder() { // the response to a slow poll may be old, and key order needs leases that are not near expiry
		switch err := r.renew(ctx, handles); {
		case errors.Is(err, driver.ErrStale):
			r.session.log.Warn("messages arrived after their visibility timeout; SQS will redeliver them", "subscription", r.sub.Name)
			return nil
		case err != nil:
			return err
		}
	}
	r.sub.Put(deliveries...)
	return nil
}

func (r *reader) keepsOrder() bool { return r.sub.KeepOrder && r.queue.isFIFO() }

// renew extends the leases from a poll until nine tenths of a lease are certainly left, as the driver assumes.
// That takes no request after a fast poll, and a second one with a longer lease if the first is slow.
//
// It returns ErrStale if the leases may have expired first. A successful extension proves nothing, because a
// server may accept an old receipt handle while another replica has the message.
func (r *reader) renew(ctx context.Context, handles []any) error {
	lease, first := r.sub.Capabilities.MaxHold, handles[0].(*handle)
	for hold := lease; time.Until(first.hiddenUntil) < lease-lease/10; hold *= 2 {
		deadline := first.hiddenUntil
		if time.Now().After(deadline) {
			return driver.ErrStale
		}
		if err := r.hide(ctx, handles, hold); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return driver.ErrStale
		}
	}
	return nil
}

func (r *reader) poll(ctx context.Context, limit int) ([]types.Message, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wait, grace := maxPoll, time.Duration(0)
	if r.sub.Unsettled() > 0 || r.pace.lastSecond() > 0 {
		wait, grace = busyPoll, 2*busyPoll
	}
	if r.keepsOrder() { // end the poll early enough to renew the leases before they expire
		wait = min(wait, (r.sub.Capabilities.MaxHold * 2 / 3).Truncate(time.Second))
	}
	closer := time.AfterFunc(grace, func() {
		select {
		case <-r.sub.Stopping():
			cancel()
		case <-ctx.Done():
		}
	})
	defer closer.Stop()
	in := &sqs.ReceiveMessageInput{
		QueueUrl:                    &r.url,
		MaxNumberOfMessages:         int32(limit),
		VisibilityTimeout:           seconds(r.sub.Capabilities.MaxHold),
		WaitTimeSeconds:             seconds(wait),
		MessageAttributeNames:       []string{"All"},
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{countAttribute, groupAttribute, movedAttribute, sentAttribute},
	}
	if r.queue.isFIFO() {
		in.ReceiveRequestAttemptId = new(rand.Text()) // after a broken connection, the SDK's retry gets the same messages
	}
	request := r.session.client.request("sqs:ReceiveMessage", r.queue, longTimeout)
	out, err := r.session.client.sqs.ReceiveMessage(ctx, in, request.sqsOptions)
	if err != nil {
		return nil, request.convert(err)
	}
	return out.Messages, nil
}

func (r *reader) delivery(received *types.Message, polledAt time.Time) pluginapi.Delivery {
	m := fromSQS(received)
	h := &handle{
		reader: r, id: aws.ToString(received.MessageId), receipt: aws.ToString(received.ReceiptHandle),
		polledAt: polledAt, hiddenUntil: polledAt.Add(r.sub.Capabilities.MaxHold), message: m,
	}
	if r.unwraps {
		m = unwrapSNS(m)
	}
	count, _ := strconv.ParseUint(received.Attributes[string(countAttribute)], 10, 32)
	d := pluginapi.Delivery{Handle: h, Identity: []byte(h.id), Attempt: uint32(max(count, 1)), Carry: m.carry(r.queue)}
	if received.Attributes[string(movedAttribute)] != "" {
		d.Attempt = r.session.counts.attempt(h.id, d.Attempt)
	}
	d.Message, d.Undecodable = m.decode(r.queue)
	d.Message.Name = r.sub.Name
	if millis, err := strconv.ParseInt(received.Attributes[string(sentAttribute)], 10, 64); err == nil {
		d.PublishedAt = time.UnixMilli(millis)
	}
	return d
}

// hide sets the visibility timeout of deliveries, and returns the first error.
func (r *reader) hide(ctx context.Context, handles []any, timeout time.Duration) (first error) {
	verdicts := make([]pluginapi.Verdict, len(handles))
	for i, h := range handles {
		verdicts[i] = pluginapi.Verdict{Handle: h, Kind: core.VerdictExtend, Hold: timeout}
	}
	r.session.Settle(ctx, verdicts, func(_ int, err error) { first = cmp.Or(first, err) })
	return first
}

// backlog returns the queue's statistics. If the redrive policy has changed, it also restarts Read, so that
// the host checks its attempt limit again.
func (r *reader) backlog(ctx context.Context) (pluginapi.Stats, error) {
	if time.Since(r.state.readAt) >= stateLifetime {
		state, err := r.session.client.queueState(ctx, r.queue)
		if err != nil {
			return pluginapi.Stats{}, err
		}
		r.state = state
	}
	if r.state.redrive != r.redrive {
		r.sub.Fail(errRedriveChanged)
	}
	s := &r.state
	return pluginapi.Stats{Backlog: s.unread + s.unacked, BacklogUnacked: s.unacked, Delayed: s.delayed, CountedAt: s.readAt.Add(-countLag)}, nil
}

// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// redriveTimeout limits copying to the dead-letter queue. It is short, because lease extensions wait for it.
const redriveTimeout = 5 * time.Second

var (
	errBehindFailure = &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "an earlier message of its group was not deleted"}
	errLeaseEnded    = &core.Fault{Code: core.FaultTimeout, Transient: true, Message: "the visibility timeout ended during slow deletes; raise visibility_timeout"}
)

// change is a request to delete a delivered message, or to set its visibility timeout.
type change struct {
	*handle
	timeout time.Duration
	rejects bool // if true, the message is copied to the dead-letter queue before it is deleted
	fail    func(error)
}

func (change) size() int { return 0 }

// orderKey makes a FIFO group's deletes run in order, so that a message is never deleted while an older one stays.
func (c change) orderKey() string {
	if !c.reader.queue.isFIFO() {
		return ""
	}
	return c.message.group
}

func (s *session) Settle(ctx context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.open, cancel)()
	last := make(map[any]int) // the index of each delivery's last verdict, which overrides any earlier extension
	for i, v := range verdicts {
		last[v.Handle] = i
	}
	var removals, timeouts []change
	for i, v := range verdicts {
		c := change{handle: v.Handle.(*handle), timeout: v.Hold, fail: func(err error) { fail(i, err) }}
		if v.Kind != core.VerdictExtend {
			c.reader.pace.add()
		}
		switch {
		case last[v.Handle] != i:
		case v.Kind == core.VerdictAck, v.Kind == core.VerdictReject:
			c.rejects = v.Kind == core.VerdictReject
			removals = append(removals, c)
		case v.Kind == core.VerdictRequeue:
			c.timeout = s.possibleDelay(c.handle, v.Delay)
			timeouts = append(timeouts, c)
		default:
			timeouts = append(timeouts, c)
		}
	}
	apply(ctx, timeouts, s.client.hideBatch) // do this first, because deleting a long group takes many requests
	s.remove(ctx, removals)
}

// remove deletes messages. It deletes a group's messages one after another, and after a failure it keeps
// the rest of that group.
//
// The driver checks the leases only before Settle, and they can end between two requests. Another replica may
// then have an earlier message of the group. To keep key order, the later ones must stay so that they follow it.
func (s *session) remove(ctx context.Context, removals []change) {
	failed := make(map[string]bool) // by order key
	for _, turn := range turns(removals) {
		var deletes, rejects []change
		for _, i := range turn {
			c, key := removals[i], removals[i].orderKey()
			c.fail = func(err error) {
				removals[i].fail(err)
				failed[key] = key != "" && err != nil
			}
			switch {
			case failed[key]:
				c.fail(errBehindFailure)
			case c.reader.keepsOrder() && time.Now().After(c.hiddenUntil):
				c.fail(errLeaseEnded)
			case c.rejects:
				rejects = append(rejects, c)
			default:
				deletes = append(deletes, c)
			}
		}
		apply(ctx, deletes, s.client.deleteBatch)
		apply(ctx, s.redrive(ctx, rejects), s.client.deleteBatch)
	}
}

// possibleDelay shortens a delay to the longest that SQS accepts. If SQS refused the delay, the message would
// be redelivered much sooner.
func (s *session) possibleDelay(h *handle, delay time.Duration) time.Duration {
	left := max(maxInvisible-time.Since(h.polledAt)-shortTimeout, 0)
	if delay > left {
		s.log.Warn("a retry will be early, because SQS hides a message for at most 12 hours; use local retries with a journal",
			"subscription", h.reader.sub.Name, "delay", delay, "actual", left)
	}
	return min(delay, left)
}

// redrive copies messages to the dead-letter queue, because SQS has no reject. It returns those that it
// copied. SQS moves the others itself, once they reach maxReceiveCount.
func (s *session) redrive(ctx context.Context, rejects []change) (copied []change) {
	if len(rejects) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, redriveTimeout)
	defer cancel()
	target := rejects[0].reader.redrive.target
	messages := make([]*message, len(rejects))
	for i, c := range rejects {
		messages[i] = new(c.message)
		if target.isFIFO() {
			messages[i].dedupID = c.id
		}
	}
	s.client.sendAll(ctx, target, messages, func(i int, err error) {
		if err != nil {
			rejects[i].fail(fmt.Errorf("move to the dead-letter queue: %w", err))
			return
		}
		copied = append(copied, rejects[i])
	})
	return copied
}

// apply sends changes in batches, and reports their failures.
func apply(ctx context.Context, changes []change, send func(context.Context, []change) []error) {
	for len(changes) > 0 {
		errs := sendRound(changes, 0, func(batch []change) []error { return send(ctx, batch) })
		errs = refuseRest(errs, len(changes))
		for i, err := range errs {
			if blamesMessage(err) { // the receipt handle has expired
				err = fmt.Errorf("%w: %w", driver.ErrStale, err)
			}
			if hasCode(err, core.FaultDenied) { // stop the subscription, because further polls would only raise the receive counts
				changes[i].reader.sub.Fail(err)
			}
			changes[i].fail(err)
		}
		changes = changes[len(errs):]
	}
}

// checkPermissions fails if the IAM policy does not allow settling. It uses an invalid receipt handle, which
// works because SQS checks permissions first.
func (c *client) checkPermissions(ctx context.Context, queue address, url string) error {
	probe := []change{{handle: &handle{reader: &reader{queue: queue, url: url}, receipt: probeName}}}
	for _, err := range append(c.deleteBatch(ctx, probe), c.hideBatch(ctx, probe)...) {
		if hasCode(err, core.FaultDenied) {
			return err
		}
	}
	return nil
}

func (c *client) deleteBatch(ctx context.Context, batch []change) []error {
	from := batch[0].reader
	in := &sqs.DeleteMessageBatchInput{QueueUrl: &from.url}
	for i, d := range batch {
		in.Entries = append(in.Entries, types.DeleteMessageBatchRequestEntry{Id: entryID(i), ReceiptHandle: &d.receipt})
	}
	r := c.batchRequest("sqs:DeleteMessage", from.queue, shortTimeout)
	out, err := c.sqs.DeleteMessageBatch(ctx, in, r.sqsOptions)
	if err != nil {
		return allFailed(len(batch), r.convert(err))
	}
	errs := r.results(len(batch), out.Failed)
	for _, deleted := range out.Successful {
		errs.set(deleted.Id, nil)
	}
	return errs
}

func (c *client) hideBatch(ctx context.Context, batch []change) []error {
	from := batch[0].reader
	in := &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: &from.url}
	for i, d := range batch {
		in.Entries = append(in.Entries, types.ChangeMessageVisibilityBatchRequestEntry{
			Id: entryID(i), ReceiptHandle: &d.receipt, VisibilityTimeout: seconds(d.timeout),
		})
	}
	r := c.batchRequest("sqs:ChangeMessageVisibility", from.queue, shortTimeout)
	sentAt := time.Now()
	out, err := c.sqs.ChangeMessageVisibilityBatch(ctx, in, r.sqsOptions)
	if err != nil {
		return allFailed(len(batch), r.convert(err))
	}
	errs := r.results(len(batch), out.Failed)
	for _, changed := range out.Successful {
		errs.set(changed.Id, nil)
	}
	for i, err := range errs {
		if err == nil {
			batch[i].hiddenUntil = sentAt.Add(batch[i].timeout)
		}
	}
	return errs
}

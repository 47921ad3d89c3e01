// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/longshore-go/longshore/core"
)

func (m *message) orderKey() string {
	if m.dedupID == "" { // only FIFO messages have a deduplication ID
		return ""
	}
	return m.group
}

// sendAll publishes messages and reports the result of each. Once the destination has failed, sendAll fails the
// remaining messages unsent, so that they neither overtake the failed ones nor time out one after another.
func (c *client) sendAll(ctx context.Context, to address, messages []*message, report func(i int, err error)) {
	send := func(batch []*message) []error { return c.sendOrShorten(ctx, to, batch) }
	lists := turns(messages)
	order := slices.Concat(lists...)
	for _, list := range lists {
		turn := make([]*message, len(list))
		for k, i := range list {
			turn[k] = messages[i]
		}
		for len(turn) > 0 && len(order) > 0 {
			errs := sendRound(turn, to.requestBytes(), send)
			turn = turn[len(errs):]
			for _, err := range refuseRest(errs, len(order)) {
				report(order[0], err)
				order = order[1:]
			}
		}
	}
}

// refuseRest pads errs to length n with refusals, if any error in it means that the destination has failed.
func refuseRest(errs []error, n int) []error {
	i := slices.IndexFunc(errs, func(err error) bool { return err != nil && !blamesMessage(err) })
	if i < 0 {
		return errs
	}
	cause := errs[i]
	if !hasCode(cause, core.FaultNotFound, core.FaultDenied, core.FaultExhausted) {
		cause = &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: cause.Error()}
	}
	return append(errs, allFailed(n-len(errs), cause)...)
}

func (c *client) sendOrShorten(ctx context.Context, to address, batch []*message) []error {
	errs := c.sendBatch(ctx, to, batch)
	for i, m := range batch {
		if m.deadLetter == nil || !hasCode(errs[i], core.FaultTooLarge) {
			continue
		}
		for _, shorter := range shorterForms(*m.deadLetter, to) {
			errs[i] = c.sendBatch(ctx, to, []*message{shorter})[0]
			if !hasCode(errs[i], core.FaultTooLarge) {
				break
			}
		}
	}
	return errs
}

func (c *client) sendBatch(ctx context.Context, to address, batch []*message) []error {
	send := c.sendToQueue
	if to.isTopic {
		send = c.sendToTopic
	}
	errs, err := send(ctx, to, batch)
	if err == nil {
		return errs
	}
	if len(batch) == 1 || !blamesMessage(err) {
		return allFailed(len(batch), err)
	}
	// AWS can refuse a whole request because of one message. Send each alone to find out which.
	for len(errs) < len(batch) {
		i := len(errs)
		errs = append(errs, refuseRest(c.sendBatch(ctx, to, batch[i:i+1]), len(batch)-i)...)
	}
	return errs
}

func (c *client) sendToQueue(ctx context.Context, to address, batch []*message) ([]error, error) {
	url, err := c.cachedURL(ctx, to)
	if err != nil {
		return nil, err
	}
	in := &sqs.SendMessageBatchInput{QueueUrl: &url}
	for i, m := range batch {
		in.Entries = append(in.Entries, m.toSQS(entryID(i)))
	}
	r := c.batchRequest("sqs:SendMessage", to, longTimeout)
	out, err := c.sqs.SendMessageBatch(ctx, in, r.sqsOptions)
	if err != nil {
		return nil, r.convert(err)
	}
	errs := r.results(len(batch), out.Failed)
	for _, sent := range out.Successful {
		errs.set(sent.Id, nil)
	}
	return errs, nil
}

func (c *client) sendToTopic(ctx context.Context, to address, batch []*message) ([]error, error) {
	in := &sns.PublishBatchInput{TopicArn: &to.name}
	for i, m := range batch {
		in.PublishBatchRequestEntries = append(in.PublishBatchRequestEntries, m.toSNS(entryID(i)))
	}
	r := c.batchRequest("sns:Publish", to, longTimeout)
	out, err := c.sns.PublishBatch(ctx, in, r.snsOptions)
	if err != nil {
		return nil, r.convert(err)
	}
	errs := allFailed(len(batch), errNoResult)
	for _, f := range out.Failed {
		errs.set(f.Id, r.fault(aws.ToString(f.Code), aws.ToString(f.Message), f.SenderFault))
	}
	for _, sent := range out.Successful {
		errs.set(sent.Id, nil)
	}
	return errs, nil
}

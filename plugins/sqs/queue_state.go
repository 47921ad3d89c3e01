// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

// queueState holds the attributes of a queue.
type queueState struct {
	url                      string
	unread, unacked, delayed int
	redrive                  redrivePolicy
	readAt                   time.Time
}

func (c *client) queueState(ctx context.Context, queue address) (state queueState, err error) {
	const (
		unread  = types.QueueAttributeNameApproximateNumberOfMessages
		unacked = types.QueueAttributeNameApproximateNumberOfMessagesNotVisible
		delayed = types.QueueAttributeNameApproximateNumberOfMessagesDelayed
		redrive = types.QueueAttributeNameRedrivePolicy
	)
	if state.url, err = c.cachedURL(ctx, queue); err != nil {
		return state, err
	}
	r := c.request("sqs:GetQueueAttributes", queue, shortTimeout)
	in := &sqs.GetQueueAttributesInput{QueueUrl: &state.url, AttributeNames: []types.QueueAttributeName{unread, unacked, delayed, redrive}}
	began := time.Now()
	out, err := c.sqs.GetQueueAttributes(ctx, in, r.sqsOptions)
	if err != nil {
		return state, r.convert(err)
	}
	state.readAt = began
	state.unread, _ = strconv.Atoi(out.Attributes[string(unread)])
	state.unacked, _ = strconv.Atoi(out.Attributes[string(unacked)])
	state.delayed, _ = strconv.Atoi(out.Attributes[string(delayed)])
	state.redrive, err = parseRedrivePolicy(out.Attributes[string(redrive)])
	return state, err
}

// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/core"
)

// queueState holds the attributes of a queue.
type queueState struct {
	url             string
	unread, unacked int
	redrive         redrivePolicy
	readAt          time.Time
}

// redrivePolicy is zero if the queue has none.
type redrivePolicy struct {
	target      address
	maxReceives uint32
}

func (c *client) queueState(ctx context.Context, queue address) (state queueState, err error) {
	const (
		unread  = types.QueueAttributeNameApproximateNumberOfMessages
		unacked = types.QueueAttributeNameApproximateNumberOfMessagesNotVisible
		redrive = types.QueueAttributeNameRedrivePolicy
	)
	if state.url, err = c.cachedURL(ctx, queue); err != nil {
		return state, err
	}
	r := c.request("sqs:GetQueueAttributes", queue, shortTimeout)
	in := &sqs.GetQueueAttributesInput{QueueUrl: &state.url, AttributeNames: []types.QueueAttributeName{unread, unacked, redrive}}
	out, err := c.sqs.GetQueueAttributes(ctx, in, r.sqsOptions)
	if err != nil {
		return state, r.convert(err)
	}
	state.readAt = time.Now()
	state.unread, _ = strconv.Atoi(out.Attributes[string(unread)])
	state.unacked, _ = strconv.Atoi(out.Attributes[string(unacked)])
	state.redrive, err = parseRedrivePolicy(out.Attributes[string(redrive)])
	return state, err
}

func parseRedrivePolicy(text string) (redrivePolicy, error) {
	if text == "" {
		return redrivePolicy{}, nil
	}
	policy := struct {
		DeadLetterTargetARN string
		MaxReceiveCount     json.Number // a number or a string
	}{MaxReceiveCount: "10"} // AWS's default
	jsonErr := json.Unmarshal([]byte(text), &policy)
	target, targetErr := parseAddress(policy.DeadLetterTargetARN)
	count, countErr := strconv.ParseUint(policy.MaxReceiveCount.String(), 10, 32)
	if errors.Join(jsonErr, targetErr, countErr) != nil {
		return redrivePolicy{}, &core.Fault{Code: core.FaultInvalid, Message: fmt.Sprintf("cannot read the queue's redrive policy %q; correct or remove it", text)}
	}
	return redrivePolicy{target: target, maxReceives: uint32(count)}, nil
}

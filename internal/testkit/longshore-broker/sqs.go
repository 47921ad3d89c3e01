// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"context"
	"path"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/longshore-go/longshore/internal/testkit/moto"
)

// maxReceiveCount is high enough for every conformance case, and low enough for the suite to reach.
const maxReceiveCount = 10

// createSQSQueue creates a queue with a redrive policy. The plugin needs that policy to reject messages.
func createSQSQueue(ctx context.Context, d destination) error {
	dead := "dead" + path.Ext(d.name) // a FIFO queue needs a FIFO dead-letter queue
	if _, err := moto.CreateQueue(ctx, d.Endpoint, dead, nil); err != nil {
		return err
	}
	_, err := moto.CreateQueue(ctx, d.Endpoint, d.name, moto.Redrive(dead, maxReceiveCount))
	return err
}

func limitSQSQueue(ctx context.Context, d destination) error {
	client := moto.SQS(d.Endpoint)
	queue, err := client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: &d.name})
	if err != nil {
		return err
	}
	_, err = client.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
		QueueUrl: queue.QueueUrl, Attributes: map[string]string{"MaximumMessageSize": strconv.Itoa(sizeLimit)},
	})
	return err
}

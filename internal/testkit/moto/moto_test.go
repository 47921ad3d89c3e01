// SPDX-License-Identifier: Apache-2.0

//go:build integration

package moto_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestLateExtensionLocksItsGroupAgain(t *testing.T) {
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, endpoint := t.Context(), daemon.Start(t, moto.Setup).URL
	client := moto.SQS(endpoint)
	queue, err := moto.CreateQueue(ctx, endpoint, "q.fifo", nil)
	check(queue, err)
	for _, body := range []string{"a1", "b1", "b2"} { // the letter is the message group
		check(client.SendMessage(ctx, &sqs.SendMessageInput{
			QueueUrl: &queue, MessageBody: &body, MessageGroupId: new(body[:1]), MessageDeduplicationId: &body,
		}))
	}
	receive := func(limit, timeout int32) *sqs.ReceiveMessageOutput {
		out, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &queue, MaxNumberOfMessages: limit, VisibilityTimeout: timeout})
		check(out, err)
		return out
	}
	b1 := receive(2, 1).Messages[1]
	waittest.Until(t, "a1 has timed out, together with b1", func() bool { return len(receive(1, 600).Messages) > 0 })

	check(client.ChangeMessageVisibility(ctx, &sqs.ChangeMessageVisibilityInput{QueueUrl: &queue, ReceiptHandle: b1.ReceiptHandle, VisibilityTimeout: 600}))
	for _, m := range receive(10, 600).Messages {
		t.Errorf("got %s while b1 is hidden", *m.Body)
	}
}

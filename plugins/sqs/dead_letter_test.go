// SPDX-License-Identifier: Apache-2.0

//go:build integration

package sqs

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestHostWithNoPlaceForDeadLettersNeedsARedrivePolicy(t *testing.T) {
	const undecodable = "not a number"
	// prepare puts an undecodable message in the queue, and adds a handler with the default rules.
	prepare := func(t *testing.T, f *fixture, name, url string) {
		_, err := moto.SQS(f.url).SendMessage(t.Context(), &sqs.SendMessageInput{QueueUrl: &url, MessageBody: new(undecodable)})
		check(t, err)
		host.Handle(f.aws.Subscription(name), func(_ context.Context, m *host.Message[int]) error {
			t.Errorf("the handler got %d", m.Value)
			return nil
		})
	}
	t.Parallel()

	t.Run("without one, startup fails before it receives a message", func(t *testing.T) {
		t.Parallel()
		f := fixtureOf(t, servicetest.NewWithoutJournal(t))
		name, url := f.queue("", nil)
		prepare(t, f, name, url)
		f.ExpectRefused(name, "DeadLetterTo", "there is no place for dead letters")
		m := f.receive(url)
		servicetest.Expect(t, "payload and receive count", []string{*m.Body, m.Attributes["ApproximateReceiveCount"]}, undecodable, "1")
	})

	t.Run("with one, an undecodable message goes to the dead-letter queue", func(t *testing.T) {
		t.Parallel()
		f := fixtureOf(t, servicetest.NewWithoutJournal(t))
		dead, deadURL := f.queue("", nil)
		name, url := f.queue("", moto.Redrive(dead, 1000)) // SQS itself would not move the message during the test
		prepare(t, f, name, url)
		f.start()
		servicetest.Expect(t, "dead letter", []string{*f.receive(deadURL).Body}, undecodable)
	})
}

// receive waits for a message with the plain AWS client.
func (f *fixture) receive(url string) types.Message {
	f.t.Helper()
	in := &sqs.ReceiveMessageInput{
		QueueUrl: &url, WaitTimeSeconds: 1,
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameApproximateReceiveCount},
	}
	var got []types.Message
	waittest.Until(f.t, "a message is in "+url, func() bool {
		out, err := moto.SQS(f.url).ReceiveMessage(f.t.Context(), in)
		check(f.t, err)
		got = out.Messages
		return len(got) > 0
	})
	return got[0]
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"crypto/rand"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// closedReplyQueue returns the name of a queue that the broker has named, and then deleted.
func (f *fixture) closedReplyQueue() string {
	f.t.Helper()
	q, err := f.ch.QueueDeclare("", false, true, true, false, nil)
	f.check(err)
	_, err = f.ch.QueueDelete(q.Name, false, false, false)
	f.check(err)
	return q.Name
}

// replyTo sends and receives a request with the given reply-to address, and returns its reply.
func (f *fixture) replyTo(address string) pluginapi.Outgoing {
	f.t.Helper()
	queue := f.queue(rand.Text(), "classic")
	f.inject("", queue, amqp.Publishing{ReplyTo: address})
	request := f.receive(f.subscribe(queue, settings.SubscribeOptions{QueueType: "classic"}), 1)[0]
	reply := servicetest.Message(request.Message.Headers.Value("reply-to"), "pong", "correlation-id", "c-7")
	reply.Purpose, reply.Carry = pluginapi.PurposeReply, request.Carry
	return reply
}

func TestAReplyToAMissingQueueIsRefusedAsNotFound(t *testing.T) {
	f := newFixture(t)
	temporary, named := f.replyTo(f.closedReplyQueue()), f.replyTo(f.prefix+"answers")
	servicetest.Expect(t, "receipts", f.publish(f.connect(), temporary, named), "refused not-found", "refused not-found")
}

func TestAReplyHasABinaryCorrelationIDAsItsProperty(t *testing.T) {
	const id = "\xff\x00\xfe"
	f := newFixture(t)
	queue := f.queue("answers", "classic")
	reply := servicetest.Message(queue, "pong", "correlation-id", id)
	reply.Purpose = pluginapi.PurposeReply
	servicetest.Expect(t, "receipt", f.publish(f.connect(), reply), "confirmed")
	if got := f.get(queue); got.CorrelationId != id || len(got.Headers) > 0 {
		t.Errorf("got the property %q and the headers %v, want only the property %q", got.CorrelationId, got.Headers, id)
	}
}

func TestAnUnroutableReplyGetsAdviceThatAppliesToReplies(t *testing.T) {
	f := newFixture(t)
	c := f.connect()
	for address, want := range map[string]string{
		f.prefix + "answers":                    "declare it before sending requests, since auto_create does not create reply queues",
		f.exchange("answers", "topic") + "/key": "start the subscriber first, or bind a queue",
	} {
		r := servicetest.Publish(f.context(), t, c, f.replyTo(address))[0]
		if got := r.Fault.Error(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want the advice %q", got, want)
		}
	}
}

func TestADirectReplyToAClientThatHasLeftDoesNotFail(t *testing.T) {
	f := newFixture(t)
	_, err := f.ch.Consume("amq.rabbitmq.reply-to", "client", true, false, false, false, nil)
	f.check(err)
	reply := f.replyTo("amq.rabbitmq.reply-to")
	f.check(f.ch.Close())
	servicetest.Expect(t, "receipt", f.publish(f.connect(), reply), "confirmed")
}

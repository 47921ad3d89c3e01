// SPDX-License-Identifier: Apache-2.0

//go:build integration

package sqs

import (
	"context"
	"crypto/rand"
	"errors"
	"os/exec"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

var motoServer = daemon.Shared{Setup: moto.Setup}

func init() { closeMoto = motoServer.Close }

// fixture is a service connected to moto, an AWS emulator.
type fixture struct {
	*servicetest.Service
	t   *testing.T
	url string
	aws *host.Endpoint
}

// newFixture returns a fixture, and makes the test parallel.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return fixtureOf(t, servicetest.New(t))
}

func fixtureOf(t *testing.T, s *servicetest.Service) *fixture {
	f := &fixture{Service: s, t: t, url: motoServer.Server(t).URL}
	f.aws = f.Endpoint("aws", host.Plugin{InProcess: New()}, moto.Settings(f.url))
	return f
}

// eachKind runs test for a standard queue and for a FIFO queue, passing the suffix of the queue's name.
func eachKind(t *testing.T, test func(t *testing.T, suffix string)) {
	t.Parallel()
	t.Run("standard", func(t *testing.T) { test(t, "") })
	t.Run("FIFO", func(t *testing.T) { test(t, ".fifo") })
}

func (f *fixture) start() {
	f.Start()
	f.t.Cleanup(f.Stop)
}

func (f *fixture) queue(suffix string, attributes map[string]string) (name, url string) {
	name = rand.Text() + suffix
	url, err := moto.CreateQueue(f.t.Context(), f.url, name, attributes)
	check(f.t, err)
	return name, url
}

// collect returns a function that checks the payload and headers of the subscription's next message.
func (f *fixture) collect(sub *host.Subscription, rules ...host.Rule) (expect func(string)) {
	messages := make(chan string, 10)
	host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error {
		messages <- servicetest.Text("", m.Value, m.Headers().Without("content-type", notificationHeader))[1:]
		return nil
	}, rules...)
	return func(want string) {
		f.t.Helper()
		servicetest.Expect(f.t, "message", []string{waittest.Receive(f.t, messages)}, want)
	}
}

func (f *fixture) sender(name string) func(payload string, opts ...host.SendOption) {
	p := host.To[[]byte](f.Host, f.aws.To(name))
	return func(payload string, opts ...host.SendOption) {
		_, err := p.Publish(f.t.Context(), []byte(payload), opts...)
		check(f.t, err)
	}
}

func TestMessagesPassToAndFromBoto3Unchanged(t *testing.T) {
	f := newFixture(t)
	_, in := f.queue("", nil)
	_, out := f.queue("", nil)
	expect := f.collect(f.aws.Subscription(in), host.Forward(f.aws.To(out)))
	f.start()
	python, err := moto.Python()
	check(t, err)
	peer := exec.CommandContext(t.Context(), python, "testdata/peer.py", in, out)
	peer.Env = moto.Env(f.url)
	if output, err := peer.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	expect(" größer <&> 日本 😀\r\n")
	expect(`{"id": 7} Type=paid cents=250 raw=ab`)
	expect("\x00\xff a:b=c")
}

func TestFIFOQueueDropsADuplicateOfADeletedMessage(t *testing.T) {
	f := newFixture(t)
	queue, _ := f.queue(".fifo", nil)
	expect, send := f.collect(f.aws.Subscription(queue)), f.sender(queue)
	f.start()
	// Each later message of the key arrives only after the earlier ones are deleted.
	for _, payload := range []string{"a", "b", "c"} {
		send("a", host.WithKey("k"), host.WithDedupID("a"))
		send(payload, host.WithKey("k"), host.WithDedupID(payload))
		expect(payload + " partition-key=k")
	}
}

// topic creates a topic with one subscribed queue.
func (f *fixture) topic(suffix, rawDelivery string) (arn, queue string) {
	queue, _ = f.queue(suffix, nil)
	create := &sns.CreateTopicInput{Name: &queue}
	if suffix != "" {
		create.Attributes = map[string]string{"FifoTopic": "true"}
	}
	created, err := moto.SNS(f.url).CreateTopic(f.t.Context(), create)
	check(f.t, err)
	_, err = moto.SNS(f.url).Subscribe(f.t.Context(), &sns.SubscribeInput{
		TopicArn: created.TopicArn, Protocol: new("sqs"), Endpoint: new(moto.QueueARN(queue)),
		Attributes: map[string]string{"RawMessageDelivery": rawDelivery},
	})
	check(f.t, err)
	return *created.TopicArn, queue
}

func TestTopicReachesItsQueueWithAndWithoutAnEnvelope(t *testing.T) {
	t.Parallel()
	// moto loses a raw delivery that has a Binary attribute, whichever client sends it.
	for raw, header := range map[string]string{"true": "text", "false": "\xff"} {
		t.Run("raw="+raw, func(t *testing.T) {
			eachKind(t, func(t *testing.T, suffix string) {
				f := newFixture(t)
				arn, queue := f.topic(suffix, raw)
				expect := f.collect(f.aws.Subscription(queue, host.Options(settings.SubscribeOptions{UnwrapSNS: true})))
				send := f.sender(arn)
				f.start()
				for _, payload := range []string{`{"a": "ü&+"}`, "\x00"} {
					send(payload, host.WithKey("a b"), host.WithHeader("h", header))
					want := payload + " h=" + header + " partition-key=a b"
					if raw == "false" {
						want += " sns-topic-arn=" + arn
					}
					expect(want)
				}
			})
		})
	}
}

func TestFailingMessageIsRetriedLocallyAndStored(t *testing.T) {
	eachKind(t, func(t *testing.T, suffix string) {
		f := newFixture(t)
		name, _ := f.queue(suffix, nil)
		f.Handle(f.aws.Subscription(name), servicetest.Always(errors.New("no")), host.MaxAttempts(2), servicetest.QuickBackoff())
		send := f.sender(name)
		f.ExpectRoute(core.RetryLocal)
		f.start()
		send("a", host.WithKey("k"))
		servicetest.Expect(t, "attempts", f.AwaitRuns(2), name+" 1 a", name+" 2 a")
		f.Stop()
		servicetest.Expect(t, "dead letters", f.DeadLetters(), name+" a")
	})
}

func TestFailingMessageEndsInTheQueueOfTheRedrivePolicyWithoutAJournal(t *testing.T) {
	eachKind(t, func(t *testing.T, suffix string) {
		t.Parallel()
		f := fixtureOf(t, servicetest.NewWithoutJournal(t))
		dead, _ := f.queue(suffix, nil)
		movedBySQS, _ := f.queue(suffix, moto.Redrive(dead, 2))
		rejected, _ := f.queue(suffix, moto.Redrive(dead, 5))
		fail := servicetest.Always(errors.New("no"))
		f.Handle(f.aws.Subscription(movedBySQS), fail)
		f.Handle(f.aws.Subscription(rejected), fail, host.MaxAttempts(2))
		expect := f.collect(f.aws.Subscription(dead), host.Lossy()) // this queue has no redrive policy
		senders := map[string]func(string, ...host.SendOption){movedBySQS: f.sender(movedBySQS), rejected: f.sender(rejected)}
		f.start()
		for name, send := range senders {
			send("a", host.WithKey("k"))
			expect("a partition-key=k")
			servicetest.Expect(t, "attempts", f.AwaitRuns(2), name+" 1 a", name+" 2 a")
		}
	})
}

func TestDelaysThatSQSLacksWaitInTheJournal(t *testing.T) {
	f := newFixture(t)
	ordered, _ := f.queue(".fifo", nil)
	plain, url := f.queue("", nil)
	expect := f.collect(f.aws.Subscription(ordered))
	sendOrdered, sendPlain := f.sender(ordered), f.sender(plain)
	f.start()

	began := time.Now()
	sendOrdered("a", host.WithDelay(time.Second))
	expect("a")
	if waited := time.Since(began); waited < time.Second {
		t.Errorf("arrived after %v, want at least 1s", waited)
	}

	sendPlain("in SQS", host.WithDelay(15*time.Minute))
	sendPlain("in the journal", host.WithDelay(16*time.Minute))
	const delayed = "ApproximateNumberOfMessagesDelayed"
	in := &sqs.GetQueueAttributesInput{QueueUrl: &url}
	in.AttributeNames = append(in.AttributeNames, delayed)
	out, err := moto.SQS(f.url).GetQueueAttributes(t.Context(), in)
	check(t, err)
	servicetest.Expect(t, "delayed in SQS", []string{out.Attributes[delayed]}, "1")
}

func TestSubscriptionWaitsForADeletedQueue(t *testing.T) {
	f := newFixture(t)
	name, url := f.queue("", nil)
	f.Handle(f.aws.Subscription(name, host.Window(1, 0)), func(m *host.Message[[]byte]) (err error) {
		if string(m.Value) == "delete" {
			_, err = moto.SQS(f.url).DeleteQueue(t.Context(), &sqs.DeleteQueueInput{QueueUrl: &url})
		}
		return err
	})
	send := f.sender(name)
	f.start()
	send("delete")
	f.AwaitDown(name, "create it")
	_, err := moto.CreateQueue(t.Context(), f.url, name, nil)
	check(t, err)
	send("back")
	servicetest.Expect(t, "runs", f.AwaitRuns(2), name+" 1 delete", name+" 1 back")
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"os"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/moto"
)

const (
	fifo = ".fifo"
	// fifoTakeover replaces takeover on FIFO queues. A group's messages are deleted one after another, so an ack
	// can take 30 requests, and a busy moto needs 200 ms for each. A late ack would cause a duplicate without a kill.
	fifoTakeover = "15s"
)

// The rounds that keep order use FIFO queues, and the others use standard queues.
func TestGuaranteesHoldOnSQS(t *testing.T) {
	t.Parallel()
	url := daemon.Start(t, moto.Setup).URL
	s := newSuite(t, func(t *testing.T) source {
		return source{
			Plugin: sqsPlugin(t), Settings: moto.Settings(url), Options: object{"visibility_timeout": takeover},
			OrderedOptions: object{"visibility_timeout": fifoTakeover},
			sender:         moto.Settings(url), partitioned: true,
			Route: core.RetryNack, LimitedDelay: true,
			create: func(name string, m mode) string {
				if m.Ordered {
					name += fifo
				}
				createQueue(t, url, name)
				return name
			},
		}
	})
	s.testAlone(t)
	// moto is slow, so a short run skips the group tests. TestReplicasTakeOverOnSQS still covers takeovers.
	if *faultRounds > 0 {
		s.testGroup(t, groupPlan{name: "group", size: 3, faults: memberFaults}, nil) // no broker restarts, because moto would lose its messages
	}
}

func TestReplicasTakeOverOnSQS(t *testing.T) { testReplicas(t, onSQS) }

// onSQS configures a cluster for SQS FIFO queues. An SNS topic copies the payments to the service and to the test.
func onSQS(c *cluster) clusterBroker {
	url := daemon.Start(c.t, moto.Setup).URL
	c.config.Plugin, c.config.Settings = sqsPlugin(c.t), moto.Settings(url)
	c.config.JobOptions = object{"visibility_timeout": takeover}
	c.config.PaymentOptions = c.config.JobOptions
	c.config.Suffix, c.config.OutboxKey = fifo, "books"
	peerPayments := c.config.topic(peerGroup)
	queues := map[string]string{}
	for _, name := range []string{jobsTopic, paymentsTopic, receiptsTopic, peerGroup} {
		queues[c.config.topic(name)] = createQueue(c.t, url, c.config.topic(name))
	}
	return clusterBroker{
		peerOptions:  object{},
		paymentsTo:   createFanOut(c.t, url, c.config.topic(paymentsTopic), peerPayments),
		peerPayments: peerPayments,
		withKey:      host.WithKey,
		awaitEmpty: func(queue, _ string) {
			c.await("an empty "+queue, func() bool { return isEmpty(c.t, url, queues[queue]) })
		},
	}
}

func sqsPlugin(t *testing.T) host.Plugin {
	const noMetadata = "AWS_EC2_METADATA_DISABLED"
	check(t, os.Setenv(noMetadata, "true")) // a parallel test cannot use t.Setenv
	p := plugin(t, "sqs")
	p.Env = []string{noMetadata}
	return p
}

func createQueue(t *testing.T, url, name string) (queueURL string) {
	queueURL, err := moto.CreateQueue(t.Context(), url, name, nil)
	check(t, err)
	return queueURL
}

// createFanOut returns the ARN of a new FIFO topic that delivers to the queues.
func createFanOut(t *testing.T, url string, queues ...string) string {
	client := moto.SNS(url)
	topic, err := client.CreateTopic(t.Context(), &sns.CreateTopicInput{Name: new("all" + fifo), Attributes: map[string]string{"FifoTopic": "true"}})
	check(t, err)
	for _, queue := range queues {
		_, err := client.Subscribe(t.Context(), &sns.SubscribeInput{
			TopicArn: topic.TopicArn, Protocol: new("sqs"), Endpoint: new(moto.QueueARN(queue)),
			Attributes: map[string]string{"RawMessageDelivery": "true"},
		})
		check(t, err)
	}
	return *topic.TopicArn
}

func isEmpty(t *testing.T, url, queueURL string) bool {
	queue, err := moto.SQS(url).GetQueueAttributes(t.Context(), &sqs.GetQueueAttributesInput{
		QueueUrl: &queueURL, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
	})
	check(t, err)
	const count = "ApproximateNumberOfMessages"
	return queue.Attributes[count] == "0" && queue.Attributes[count+"NotVisible"] == "0" && queue.Attributes[count+"Delayed"] == "0"
}

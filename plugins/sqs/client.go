// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

// maxCachedURLs bounds the cache of queue URLs, because a handler can publish to any name.
const maxCachedURLs = 1024

// client holds the SDK's clients and their connections.
type client struct {
	sqs       *sqs.Client
	sns       *sns.Client
	region    string
	transport *http.Transport
	refusal   atomic.Pointer[loginError] // set once AWS has refused the credentials

	mu   sync.Mutex
	urls map[address]string
}

// request holds the options of one SDK call, and converts its errors.
type request struct {
	client   *client
	action   string // the action's name in an IAM policy
	to       address
	attempts *attempts
	// hasEntries means that an invalid-parameter error concerns a message or a receipt handle, not the queue.
	hasEntries bool
}

func newClient(cfg aws.Config) *client {
	return &client{
		sqs: sqs.NewFromConfig(cfg), sns: sns.NewFromConfig(cfg),
		region: cfg.Region, transport: newTransport(&cfg), urls: make(map[address]string),
	}
}

func (c *client) request(action string, to address, timeout time.Duration) request {
	to.region = cmp.Or(to.region, c.region)
	return request{client: c, action: action, to: to, attempts: newAttempts(c.transport, timeout)}
}

func (c *client) batchRequest(action string, to address, timeout time.Duration) request {
	r := c.request(action, to, timeout)
	r.hasEntries = true
	return r
}

func (r request) sqsOptions(o *sqs.Options) {
	o.Region = r.to.region
	o.HTTPClient = r.attempts
}

func (r request) snsOptions(o *sns.Options) {
	o.Region = r.to.region
	o.HTTPClient = r.attempts
}

// cachedURL is like findURL, but uses the cache. That is safe, because a recreated queue has the same URL.
func (c *client) cachedURL(ctx context.Context, queue address) (string, error) {
	c.mu.Lock()
	url, ok := c.urls[queue]
	c.mu.Unlock()
	if ok {
		return url, nil
	}
	return c.findURL(ctx, queue)
}

// findURL asks SQS for a queue's URL.
func (c *client) findURL(ctx context.Context, queue address) (string, error) {
	r := c.request("sqs:GetQueueUrl", queue, shortTimeout)
	in := &sqs.GetQueueUrlInput{QueueName: &queue.name, QueueOwnerAWSAccountId: optional(queue.account)}
	out, err := c.sqs.GetQueueUrl(ctx, in, r.sqsOptions)
	if err != nil {
		return "", r.convert(err)
	}
	if out.QueueUrl == nil {
		return "", r.convert(errNotSQS)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.urls) >= maxCachedURLs {
		clear(c.urls)
	}
	c.urls[queue] = *out.QueueUrl
	return *out.QueueUrl, nil
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

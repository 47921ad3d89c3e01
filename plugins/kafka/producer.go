// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// producer owns a client that only publishes. It replaces the client if a broker refuses it a
// producer ID, because the client keeps that error and never asks again.
type producer struct {
	newClient func() (*kgo.Client, error)

	mu     sync.Mutex
	client *kgo.Client // nil before the first publish, and after a refusal
	closed bool
}

// open returns the client, or the broker's reason for refusing it a producer ID. The client itself
// retries after other errors.
func (p *producer) open(ctx context.Context) (*kgo.Client, error) {
	client, err := p.current()
	if err != nil {
		return nil, err
	}
	_, _, err = client.ProducerID(ctx)
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && !refusal.Retriable {
		p.discard(client)
		return nil, err
	}
	return client, nil
}

// current returns the client, and creates one if there is none.
func (p *producer) current() (client *kgo.Client, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, kgo.ErrClientClosed
	}
	if p.client == nil {
		p.client, err = p.newClient()
	}
	return p.client, err
}

// discard closes client, unless it has already been replaced. It cannot send anything without a
// producer ID, so it cannot overtake its successor.
func (p *producer) discard(client *kgo.Client) {
	p.mu.Lock()
	isCurrent := p.client == client
	if isCurrent {
		p.client = nil
	}
	p.mu.Unlock()
	if isCurrent {
		client.Close()
	}
}

// forget makes the client drop what it knows about a topic.
func (p *producer) forget(topic string) {
	p.mu.Lock()
	client := p.client
	p.mu.Unlock()
	if client != nil {
		client.PurgeTopicsFromProducing(topic)
	}
}

func (p *producer) close() {
	p.mu.Lock()
	client := p.client
	p.client, p.closed = nil, true
	p.mu.Unlock()
	if client != nil {
		client.Close()
	}
}

// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// refreshTimeout limits a refresh of the broker list. It is short because a frozen broker would delay the next ping.
const refreshTimeout = time.Second

// producers holds the clients that publish. AbortPublishes replaces the whole set.
type producers struct {
	ctx    context.Context //nolint:containedctx // canceled by close
	cancel context.CancelFunc
	normal producer
	gate   responseGate // the client hook that the normal producer uses
	large  producer     // publishes the records above max_message_size; see largeOptions
}

func (s *session) newProducers() *producers {
	p := new(producers)
	p.ctx, p.cancel = context.WithCancel(s.ctx)
	p.normal.newClient = func() (*kgo.Client, error) {
		return s.newClient(p.ctx, append(s.producerOptions(), kgo.WithHooks(&p.gate))...)
	}
	p.large.newClient = func() (*kgo.Client, error) { return s.newClient(p.ctx, s.largeOptions()...) }
	return p
}

// AbortPublishes implements [pluginapi.PublishAborter]. Subscriptions have their own clients, so they
// stay in their groups.
func (s *session) AbortPublishes(context.Context) error {
	s.producers.Swap(s.newProducers()).close()
	return nil
}

func (p *producers) close() {
	p.cancel()
	p.normal.close()
	p.large.close()
}

// producer owns a client that only publishes. It replaces the client if a broker refuses it a
// producer ID, because the client keeps that error and never asks again.
type producer struct {
	newClient func() (*kgo.Client, error)

	mu     sync.Mutex
	client *kgo.Client // nil before the first publish, and after a refusal
	closed bool
}

// open returns the client. It returns an error if the broker refuses to give the client a producer ID.
// The client itself retries after other errors.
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

// discard closes client, unless it has already been replaced. The client has no producer ID, so it
// cannot send old records after its replacement has started.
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

// forget makes the client drop its cached state for a topic.
func (p *producer) forget(topic string) {
	p.mu.Lock()
	client := p.client
	p.mu.Unlock()
	if client != nil {
		client.PurgeTopicsFromProducing(topic)
	}
}

// refreshBrokers updates the client's broker list if it is longer than the number of working brokers, so that
// the client stops sending requests to a removed broker. The client's own refresh is too slow: it can ask a
// frozen broker several times in a row, and waits ten seconds each time.
func (p *producer) refreshBrokers(ctx context.Context, working int) {
	p.mu.Lock()
	client := p.client
	p.mu.Unlock()
	if client == nil || len(client.DiscoveredBrokers()) <= working {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	_, _ = brokersRequest().RequestWith(ctx, client) // after a failure, the next ping asks another broker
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

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// publishInterval is the time between two messages of a key.
const publishInterval = 100 * time.Millisecond

// load publishes to the source. A message's ID grows with time, and its key is the ID modulo keys.
type load struct {
	broker broker
	urls   []string
	topics topics
	ledger *ledger

	rounds atomic.Int64
}

// nextID returns an ID above those of all messages so far. No later message has a lower ID.
func (l *load) nextID() int { return int(l.rounds.Load()+1) * keys }

// run publishes until ctx ends.
func (l *load) run(ctx context.Context) {
	var senders sync.WaitGroup
	for key := range keys {
		senders.Go(func() {
			// Switch nodes after every error, so that the load recovers sooner than the consumers under test.
			next := 0
			persist(ctx, func() error {
				url := l.urls[next%len(l.urls)]
				next++
				return l.send(ctx, url, key)
			})
		})
	}
	senders.Wait()
}

// send publishes the messages of a key through one node, until ctx ends or a publish fails.
func (l *load) send(ctx context.Context, url string, key int) error {
	p, err := l.broker.dial(url, l.topics)
	if err != nil {
		return err
	}
	p.close = sync.OnceFunc(p.close)
	defer p.close()
	for pace := time.Tick(publishInterval); ctx.Err() == nil; <-pace {
		id := int(l.rounds.Add(1))*keys + key
		if err := publish(p, id); err != nil {
			l.ledger.record(id, history.Event{Kind: history.Published, Outcome: history.Failed, Text: err.Error()})
			return err
		}
		l.ledger.record(id, history.Event{Kind: history.Published})
	}
	return nil
}

func publish(p producer, id int) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	keepOpen := context.AfterFunc(ctx, p.close)
	defer keepOpen()
	return p.publish(ctx, id)
}

// SPDX-License-Identifier: Apache-2.0

// Package feed implements a subscription. It runs one library consumer for each
// partition and passes their messages to an [intake.Intake]. The library's multi-topic
// consumers cannot seek, and do not say which partition has reconnected.
package feed

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/intake"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// maxOpening is how many partitions subscribe at once at startup.
const maxOpening = 16

// Config describes a subscription.
type Config struct {
	Client  *client.Client
	Options settings.SubscribeOptions // Options.Subscription must be set
	Topics  map[topic.Name]string     // maps each topic to the name that handlers see
	Pattern *topic.Pattern            // set instead of Topics for a pattern subscription
	Intake  intake.Config

	ChunkTimeout time.Duration // overrides the timeout for incomplete chunked messages in tests; 0 for the default
}

// Feed is an open subscription.
type Feed struct {
	*intake.Intake
	config  Config
	log     *slog.Logger
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	skipped map[string]bool // topics that match the pattern but cannot be read; used only by discovery
	count   atomic.Int64    // the number of partitions

	problems problems
	stats    atomic.Pointer[pluginapi.Stats] // the latest statistics; nil until the first measurement

	mu         sync.Mutex
	partitions map[topic.Name]*partition
}

// Open subscribes to all partitions that exist, and keeps looking for new ones.
func Open(ctx context.Context, c Config) (*Feed, error) {
	// Failover assigns partitions by consumer name, so all of the feed's consumers need the same name.
	c.Options.ConsumerName = cmp.Or(c.Options.ConsumerName, "longshore-"+rand.Text())
	f := &Feed{
		Intake: intake.New(c.Intake), config: c, log: c.Client.Log.With("subscription", c.Options.Subscription),
		partitions: map[topic.Name]*partition{},
	}
	f.ctx, f.cancel = context.WithCancel(c.Client.Context())
	if err := f.start(ctx); err != nil {
		_ = f.Close(ctx) // ignore a failure to close, because err is more useful
		return nil, cmp.Or(context.Cause(c.Client.Context()), err)
	}
	f.running.Go(f.discover)
	if c.Intake.Profile.Ack != core.AckNone {
		f.running.Go(f.measure)
	}
	return f, nil
}

func (f *Feed) start(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.ctx, cancel)()
	var found map[topic.Name]string
	err := f.retry(ctx, func() (err error) {
		found, err = f.resolve(ctx)
		return err
	})
	if err != nil {
		return err
	}
	var opening sync.WaitGroup
	var first sync.Once
	slots := make(chan struct{}, maxOpening)
	for n, name := range found {
		p := f.add(n, name)
		slots <- struct{}{}
		opening.Go(func() {
			defer func() { <-slots }()
			if failure := f.retry(ctx, func() error { return p.open(ctx) }); failure != nil {
				first.Do(func() { err = failure })
				cancel()
				return
			}
			f.running.Go(p.run)
		})
	}
	opening.Wait()
	return err
}

// retry repeats a startup step as operation_retries allows.
func (f *Feed) retry(ctx context.Context, step func() error) error {
	s := f.config.Client.Settings
	for n := 1; ; n++ {
		err := step()
		if err == nil {
			return nil
		}
		why := client.Explain(fmt.Sprintf("subscribe as %q (attempt %d)", f.config.Options.Subscription, n), err)
		if !why.Transient || s.OperationRetries != nil && n >= *s.OperationRetries {
			return why
		}
		if n == 1 {
			f.log.Warn("Pulsar subscription cannot start yet", "error", why)
		}
		if !backoff.Sleep(ctx, time.Duration(s.OperationRetryDelay)) {
			return why
		}
	}
}

func (f *Feed) add(n topic.Name, name string) *partition {
	p := newPartition(f, message.NewSource(n, name))
	if p.client.Admin.Configured() {
		p.LedgerClosed = p.ledgerClosed
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.partitions[n] = p
	f.count.Add(1)
	return p
}

func (f *Feed) remove(p *partition) {
	p.cancel()
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.partitions, p.Topic)
	f.count.Add(-1)
}

func (f *Feed) snapshot() map[topic.Name]*partition {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.partitions)
}

// Close flushes acks and closes the consumers. Unacked messages are redelivered.
func (f *Feed) Close(ctx context.Context) error {
	if n := f.Flush(ctx); n > 0 {
		f.log.Warn("acks were not confirmed; these messages will be redelivered", "messages", n)
	}
	f.cancel()
	return client.Do(ctx, func() error {
		f.running.Wait()
		f.Wait()
		return nil
	})
}

// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// roundTimeouts is a client hook that restarts a topic's publish timeout whenever a broker confirms one of its
// batches. On a slow link, queued records would otherwise time out although earlier ones are getting through.
type roundTimeouts struct {
	mu     sync.Mutex
	timers map[string]*time.Timer // by topic, while its records are being sent
}

// start returns the context for one call of sendRound. After publishTimeout without a confirmation, it is
// canceled with the cause [context.DeadlineExceeded]. Call stop before starting the same topic again.
func (r *roundTimeouts) start(ctx context.Context, topic string) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(publishTimeout, func() { cancel(context.DeadlineExceeded) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timers == nil {
		r.timers = make(map[string]*time.Timer)
	}
	r.timers[topic] = timer
	return ctx, func() {
		r.mu.Lock()
		delete(r.timers, topic)
		r.mu.Unlock()
		timer.Stop()
		cancel(nil)
	}
}

// OnProduceBatchWritten implements [kgo.HookProduceBatchWritten]. The client calls it only for
// confirmed batches.
func (r *roundTimeouts) OnProduceBatchWritten(_ kgo.BrokerMetadata, topic string, _ int32, _ kgo.ProduceBatchMetrics) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if timer := r.timers[topic]; timer != nil {
		timer.Reset(publishTimeout)
	}
}

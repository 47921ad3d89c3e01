// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/internal/fate"
)

// maxDisconnected limits the size of a disconnectCounts. Otherwise it would keep growing, because an
// entry stays if its message is redelivered to another replica, for example after a rebalance.
const maxDisconnected = 4096

// inboxState is the state shared by a subscription's inbox transactions. The zero value is ready to use.
type inboxState struct {
	duplicates  atomic.Uint64 // the number of messages skipped as duplicates
	disconnects disconnectCounts

	splitLog, lockLog, disconnectLog, conflictLog loglimit.Limiter
}

// warn logs a failure that costs no attempt, unless the handler was cancelled.
func (r inboxRunner) warn(ctx context.Context, log *loglimit.Limiter, text string, attrs ...any) {
	if ctx.Err() != nil {
		return
	}
	if events := log.Allow(); events > 0 {
		lograte.Log(r.served.endpoint.log.With("subscription", r.subscription.name), slog.LevelWarn, fate.LogJournal, text, append(attrs, "since", events)...)
	}
}

// disconnectCounts counts how often each message's inbox transaction lost its connection. It is keyed by
// the hash of the message's inbox mark. The zero value is ready to use.
type disconnectCounts struct {
	mu     sync.Mutex
	counts map[[sha256.Size]byte]int
}

func (c *disconnectCounts) increment(mark []byte) int {
	key := sha256.Sum256(mark)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil || len(c.counts) >= maxDisconnected {
		c.counts = make(map[[sha256.Size]byte]int)
	}
	c.counts[key]++
	return c.counts[key]
}

func (c *disconnectCounts) reset(mark []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.counts) > 0 {
		delete(c.counts, sha256.Sum256(mark))
	}
}

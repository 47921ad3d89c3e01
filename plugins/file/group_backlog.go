// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/position"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
)

// backlogInterval is the pause between two backlog counts, and also the timeout of one count. Counting a
// large backlog for the first time can take several intervals.
const backlogInterval = 5 * time.Second

// backlog counts a group's unread and unacked records. It counts in the background, and only as long as
// its stats method keeps being called.
type backlog struct {
	tracker *position.Tracker
	counter *reader.Counter
	log     *slog.Logger
	running sync.WaitGroup

	mu      sync.Mutex
	latest  pluginapi.Stats
	started time.Time          // when the latest count started
	ended   time.Time          // when the latest count ended
	cancel  context.CancelFunc // ends the running count; nil if there is none
	closed  bool
}

// stats returns the latest result, and starts the next count if it is due.
func (b *backlog) stats() pluginapi.Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.cancel != nil && time.Since(b.started) > backlogInterval:
		return pluginapi.Stats{} // the count is stuck in a read, so the backlog is unknown
	case b.cancel == nil && !b.closed && time.Since(b.ended) >= backlogInterval:
		ctx, cancel := context.WithTimeout(context.Background(), backlogInterval)
		b.started, b.cancel = time.Now(), cancel
		b.running.Go(func() { b.count(ctx) })
	}
	return b.latest
}

func (b *backlog) count(ctx context.Context) {
	var result pluginapi.Stats
	began := time.Now()
	unacked := b.tracker.Unacked() // read this just before Unread reads the cursor's position, so that both describe the same moment
	if unread, err := b.counter.Unread(ctx); err != nil {
		b.log.Debug("count the backlog", "error", err)
	} else {
		result = pluginapi.Stats{Backlog: unacked + unread, BacklogUnacked: unacked, HasBacklog: true, CountedAt: began}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cancel()
	b.latest, b.ended, b.cancel = result, time.Now(), nil
}

// close ends the running count and prevents further ones.
func (b *backlog) close() {
	b.mu.Lock()
	b.closed = true
	if b.cancel != nil {
		b.cancel()
	}
	b.mu.Unlock()
	b.running.Wait()
}

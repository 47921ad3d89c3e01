// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

// NewReplayInjector returns an injector that passes stored dead letters to this consumer's workers.
func (c *Consumer) NewReplayInjector() *stream.Injector {
	return c.source.NewInjector(stream.FromDeadLetter, c.dispatcher.NewSink())
}

// Waiting counts the local retries and the messages that they block, in the journal and in memory.
func (c *Consumer) Waiting() dispatch.Waiting {
	c.mu.Lock()
	defer c.mu.Unlock()
	w, stats := c.dispatcher.Waiting(), c.o.Local.Retries()
	w.Retries += stats.Waiting - stats.Held
	w.BlockedKeys = max(w.BlockedKeys, stats.HeldKeys) // a snoozed journal entry is in both counts, so do not add them
	w.Blocked += stats.Held
	return w
}

// Spooled returns how many messages wait in the journal for a worker.
func (c *Consumer) Spooled() int { return c.o.Local.Spooled() }

// Retrying returns how many local retries wait in memory.
func (c *Consumer) Retrying() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dispatcher.Retrying()
}

func (c *Consumer) queuedRetries() (n int, mayClaim bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dispatcher.Stored()
}

func (c *Consumer) queuedFromSpool() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dispatcher.Spooled()
}

func (c *Consumer) journalAnswered(works bool) {
	c.locked(func() { c.dispatcher.JournalAnswered(works) })
}

func (c *Consumer) lookupAnswered(waited time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dispatcher.LookupAnswered(waited)
}

// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"log/slog"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

// SetCutOff tells the consumer whether this replica has lost a journal that other replicas may still
// reach. If every message needs the journal, the consumer then leaves the source to them, once per outage.
func (c *Consumer) SetCutOff(cutOff bool) {
	if !c.o.NeedsJournal || c.o.DropsOverflow {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	log := c.executor.Sender.Log
	switch {
	case c.retired:
	case cutOff && !c.left:
		fault := c.source.Leave()
		if fault == nil {
			return
		}
		c.left = true
		c.mu.After(func() {
			lograte.Log(log, slog.LevelWarn, fate.LogJournal, "subscription gives way to other replicas",
				"reason", fault.Message, "fix", "check the database, and this replica's connection to it")
		})
	case !cutOff && c.left:
		c.left = false
		c.mu.Notify()
		c.mu.After(func() {
			lograte.Log(log, slog.LevelInfo, fate.LogJournal, "journal is stable; the subscription resumes")
		})
	}
}

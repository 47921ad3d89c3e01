// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// lossyShare is the share of the runs with short durations that use host.Lossy.
const lossyShare = 0.28

// lossRules says whether a subscription may discard messages, and what keeps them if it may not.
type lossRules struct {
	Lossy bool

	// These rules are left to the defaults of a host with a journal. The config holds their effective values.
	DefaultAttempts, DefaultBackoff, DefaultLetters bool

	// AsksForDelay replaces the Backoff rule with handlers that return RetryAfter.
	AsksForDelay bool
}

// withLossRules makes c lossy, or else adds what a host needs to keep every message.
func (c config) withLossRules(d dice) config {
	switch {
	case c.Lossy, !c.Defaults && d.of("lossy").chance(lossyShare):
		c.Lossy = true
	case c.Journal == "none":
		c.replaceJournal(d)
	default:
		c.addServiceDefaults()
	}
	return c
}

// addServiceDefaults fills in the rules that a journal brings.
func (c *config) addServiceDefaults() {
	c.DefaultAttempts = c.MaxAttempts == 0 && c.MaxElapsed == 0 || c.MaxAttempts == defaultAttempts
	c.DefaultBackoff = c.Backoff == 0 || c.Defaults
	c.DefaultLetters = c.DeadLetters == "none" || c.Defaults
	if c.DefaultAttempts {
		c.MaxAttempts = defaultAttempts
	}
	if c.DefaultBackoff {
		c.Backoff = defaultFirstDelay
	}
	if c.DefaultLetters {
		c.DeadLetters = "store"
	}
}

// replaceJournal adds the rules without which a host that has no journal refuses to start.
func (c *config) replaceJournal(d dice) {
	if c.DeadLetters == "none" {
		c.DeadLetters, c.MaxAttempts = "queue", pick(d.of("attempts"), 0, troubledRuns+1, troubledRuns+1)
	}
	if c.source().Counts == core.CountNative {
		return
	}
	// Few seeds would otherwise keep a message unacked until its delayed copy is published.
	if c.Order == "keep" && d.of("copies").chance(0.35) {
		c.Order, c.Route, c.Backoff = "by-key", "copies", cmp.Or(c.Backoff, time.Second)
	}
	// Startup refuses a configured delay before a copy, but cannot know of one that a handler asks for.
	if c.Backoff > 0 && c.Order != "keep" && c.Route != "local" {
		c.AsksForDelay = true
		if c.Reaction == host.AsRetryAfter(c.Backoff/2) {
			c.Reaction = host.AsRetry
		}
	}
}

// firstFailureIsFinal reports whether the subscription has a place for dead letters, but no retry limit.
func (c config) firstFailureIsFinal() bool {
	return c.DeadLetters != "none" && c.MaxAttempts == 0 && c.MaxElapsed == 0
}

// askForDelay adds the retry delay to a handler's error, if no rule sets that delay.
func (c config) askForDelay(err error) error {
	if c.AsksForDelay && err == errHandler { //nolint:errorlint // a wrapped one is an explicit outcome
		return host.RetryAfter(c.Backoff, err)
	}
	return err
}

// survivesCrashes reports whether no crash may lose a message, whatever Host.Explain says.
func (c config) survivesCrashes() bool {
	s := c.source()
	return !c.Lossy && s.Ack != core.AckNone && s.Unsettled != core.UnsettledLost
}

// checkExplained checks that Host.Explain admits to losing a message only under host.Lossy.
func (w *world) checkExplained(table *core.Table) {
	if w.Lossy {
		return
	}
	for _, r := range table.Profiles[0].Rows {
		if r.Outcome == "error" && r.Ends == core.EndingLost {
			w.lockAndFail("", fmt.Sprintf("Explain says that an error loses a message: %s", r.Plan))
		}
	}
	for _, g := range table.Profiles[0].Guarantees {
		if g.MayLose && g.Crash == core.PartyHost && w.survivesCrashes() {
			w.lockAndFail("", fmt.Sprintf("Explain says that a crash can lose a message: %+v", g))
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/webhook"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/hostlink"
)

const (
	defaultSnoozeDelay = time.Second
	shutdownPoll       = 10 * time.Millisecond
	// rerunDelay is the snooze delay after a shutdown interrupts a handler. It gives
	// the shutdown time to reach the subscription before the message runs again.
	rerunDelay = 100 * time.Millisecond
)

// failurePolicy is the error handling that commands and HTTP handlers share.
type failurePolicy struct {
	host        *host.Host
	snoozeDelay time.Duration
}

// applyOutcome converts err to a retry or a snooze if the named outcome is one of
// those. A nonzero delay overrides the default. For other outcomes it returns err
// unchanged. The rules from handlerRules map those, so that longshore explain can show
// them.
func (p failurePolicy) applyOutcome(name string, delay time.Duration, err error) error {
	switch {
	case name == config.OutcomeSnooze:
		return host.Snooze(cmp.Or(delay, p.snoozeDelay), err)
	case name != "" && name != config.OutcomeRetry:
		return err
	case delay > 0:
		return host.RetryAfter(delay, err)
	}
	return host.Retry(err)
}

// applyStatus is applyOutcome for an HTTP response. Its Retry-After header can lengthen the backoff, but not
// shorten it. Servers often send a constant such as 1, which would use up all attempts within seconds.
func (p failurePolicy) applyStatus(name string, status *webhook.StatusError) error {
	if name == config.OutcomeRetry && status.RetryAfter > 0 {
		return host.Retry(&hostlink.MinDelayError{Delay: status.RetryAfter, Err: status})
	}
	return p.applyOutcome(name, status.RetryAfter, status)
}

// snoozeIfShuttingDown handles a failure that may have been caused by the signal that
// is also stopping this process. It snoozes the message if a shutdown begins within
// wait, and otherwise returns nil. During shutdown, a snoozed message stays unacked if
// the transport can redeliver it, and otherwise runs again.
func (p failurePolicy) snoozeIfShuttingDown(m *host.Message[core.Message], began time.Time, wait time.Duration, err error) error {
	for deadline := time.Now().Add(wait); !p.shuttingDown(); time.Sleep(shutdownPoll) {
		if time.Now().After(deadline) {
			return nil
		}
	}
	// This call began well into the shutdown, so it was already the rerun of a snoozed
	// message. Leave its failure to the retry policy, because snoozing again could
	// prolong the shutdown indefinitely.
	if m.Snoozes() > 0 && began.Sub(p.host.Health().Since) >= rerunDelay {
		return nil
	}
	return host.Snooze(rerunDelay, err)
}

func (p failurePolicy) shuttingDown() bool { return p.host.Health().State == host.StateStopping }

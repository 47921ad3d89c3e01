// SPDX-License-Identifier: Apache-2.0

package core

import (
	"fmt"
	"time"
)

// ackTimeout checks that local retries without a journal fit in an ack timeout that cannot be
// extended. The message stays unacked through all of its attempts.
func (k *checker) ackTimeout(s *Capabilities) {
	if !k.retry.Local || k.retry.Store || s.MaxHold == 0 || s.Extend || k.p.DeadLetter && !k.p.capped() {
		return
	}
	const fix = "add a journal, so that retries wait there, or raise the transport's ack timeout"
	timeout, longest := shortDuration(s.MaxHold), k.d.LongestBackoff
	fewAttempts := k.p.MaxAttempts > 0 && longest <= (s.MaxHold-1)/time.Duration(max(k.p.MaxAttempts-1, 1))
	littleTime := k.p.Elapsed && k.d.MaxElapsed < s.MaxHold-longest
	switch {
	case longest >= s.MaxHold:
		k.refuse("Backoff", fmt.Sprintf("the maximum delay %s reaches the ack timeout of %s, and a local retry without a journal waits unacked",
			shortDuration(longest), timeout), "lower the maximum delay of Backoff, "+fix)
	case !fewAttempts && !littleTime:
		k.warn("LocalRetries", fmt.Sprintf("a message stays unacked through its retries, which can outlast the ack timeout of %s; "+
			"the transport then redelivers it, out of order and without the attempts made here", timeout), fix)
	}
}

// order warns when the source can spread a key over several replicas.
func (k *checker) order(s *Capabilities) {
	switch {
	case !k.d.KeepOrder:
	case s.Order == OrderNone:
		k.warn("KeepOrder", "order is kept only within one instance: this source does not keep a key in order or on one replica",
			"run one instance, or use a subscription that keeps each key on one replica")
	case s.Order == OrderPerScope && k.retry.Store && !k.d.SharedJournal:
		k.warn("KeepOrder", "order is kept only within one instance: if a key moves to another replica, its waiting messages stay in this journal",
			"run one instance for each journal and source, or share a PostgreSQL journal")
	}
}

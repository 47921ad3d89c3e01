// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"cmp"
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// statsInterval is how often a subscription is asked for its [Stats].
const statsInterval = time.Second

// subscriptionHealth reports one subscription's statistics and problem on the Supervise stream.
type subscriptionHealth struct {
	supervision *supervision
	id          uint32

	// The supervision's lock guards these fields.
	stats   Stats
	problem string
	closed  bool
}

// watch starts to report the health of sub. The caller must close the result.
func (s *supervision) watch(sub *subscription, id uint32) *subscriptionHealth {
	h := &subscriptionHealth{supervision: s, id: id}
	if source := sub.features.problems; source != nil {
		_ = guard.Transport(sub.log, "ReportProblem", func() { source.ReportProblem(h.reportProblem) }) // ignore a panic, which the guard has logged
	}
	if source := sub.features.stats; source != nil {
		go h.pollStats(sub.ctx, source)
	}
	return h
}

func (h *subscriptionHealth) pollStats(ctx context.Context, source StatsReporter) {
	s := h.supervision
	ticker := time.NewTicker(statsInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		var stats Stats
		_ = guard.Transport(s.log, "Stats", func() { stats = source.Stats() }) // a panic leaves stats empty
		s.mu.Lock()
		h.set(stats, h.problem)
		s.mu.Unlock()
	}
}

func (h *subscriptionHealth) reportProblem(err error) {
	problem := ""
	if err != nil {
		problem = cmp.Or(reasonText(err.Error()), "the transport gave no reason")
	}
	h.supervision.mu.Lock()
	defer h.supervision.mu.Unlock()
	h.set(h.stats, problem)
}

// close clears the stats and problem that the host shows, and ignores later reports.
func (h *subscriptionHealth) close() {
	h.supervision.mu.Lock()
	defer h.supervision.mu.Unlock()
	h.set(Stats{}, "")
	h.closed = true
}

// set queues a change for the host. The caller holds the supervision's lock.
func (h *subscriptionHealth) set(stats Stats, problem string) {
	if h.closed || stats == h.stats && problem == h.problem {
		return
	}
	s := h.supervision
	h.stats, h.problem = stats, problem
	m := &transportpb.SubscriptionStats{
		Registration: h.id, Uncommitted: uint64(max(stats.Uncommitted, 0)), Problem: problem,
		Stall: reasonText(stats.Stall), Warning: reasonText(stats.Warning), BacklogIndirect: stats.BacklogIndirect,
	}
	if stats.HasBacklog {
		m.Backlog = new(uint64(max(stats.Backlog, 0)))
		m.BacklogUnacked = min(uint64(max(stats.BacklogUnacked, 0)), m.GetBacklog())
		m.BacklogRetries = min(uint64(max(stats.BacklogRetries, 0)), m.GetBacklogUnacked())
		m.BacklogBlocked = min(uint64(max(stats.BacklogBlocked, 0)), m.GetBacklog())
		m.Delayed = uint64(max(stats.Delayed, 0))
		m.CountedAt = nanosOrZero(stats.CountedAt)
	}
	s.stats[h.id] = m
	s.signal()
}

// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/text/term"
)

// ScheduledPage is the output of scheduled list.
type ScheduledPage struct {
	Messages  []Summary        `json:"messages"`
	NextAfter string           `json:"next_after,omitempty"` // the --after value for the next page, if there is one
	Totals    []ScheduledTotal `json:"totals"`               // counts for the whole journal, ignoring the filter
	Queued    *search.Page     `json:"queued,omitempty"`     // the delayed messages at the brokers; only on the first page
}

// ScheduledTotal counts the scheduled messages for one endpoint.
type ScheduledTotal struct {
	Endpoint  string `json:"endpoint"`
	Scheduled int    `json:"scheduled"`
	Orphaned  bool   `json:"orphaned"`
}

// ScheduledPage returns up to limit scheduled messages after afterID. f must select only those.
func (s *Store) ScheduledPage(ctx context.Context, f journal.Filter, afterID string, limit int) (p ScheduledPage, err error) {
	p.Messages, p.NextAfter, err = s.summarize(s.entries(ctx, f, afterID, min(limit+1, batchSize)), limit)
	if err != nil {
		return p, err
	}
	p.Totals = []ScheduledTotal{}
	stats, err := s.Stats(ctx)
	for _, t := range stats {
		if t.Scheduled > 0 {
			p.Totals = append(p.Totals, ScheduledTotal{t.Endpoint, t.Scheduled, s.lacksEndpoint(t.Endpoint)})
		}
	}
	return p, err
}

// Text formats the page as a table, followed by the journal's totals and the queues.
func (p ScheduledPage) Text(now time.Time) string {
	return p.storedText(now) + queuedSection(p.Queued, now)
}

func (p ScheduledPage) storedText(now time.Time) string {
	if len(p.Messages) == 0 && len(p.Totals) == 0 {
		return "No messages are scheduled in the journal.\n"
	}
	var b strings.Builder
	if len(p.Messages) == 0 {
		b.WriteString("No scheduled messages match in the journal.\n")
	} else {
		b.WriteString("ID\tDUE\tENDPOINT\tDESTINATION\tPAYLOAD\n")
	}
	for _, m := range p.Messages {
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\t%s\n", term.ShellQuote(m.ID), m.dueAt(now), m.endpointCell(), term.Escape(m.Name, cellLimit), m.preview)
	}
	b.WriteString(nextPageText(Scheduled, p.NextAfter) + "\n")
	for _, t := range p.Totals {
		fmt.Fprintf(&b, "Total for %s: %d scheduled", term.Escape(t.Endpoint, valueLimit), t.Scheduled)
		if t.Orphaned {
			b.WriteString(" (" + orphanedNote("endpoint", Scheduled) + ")")
		}
		b.WriteString("\n")
	}
	return align(b.String())
}

// LeftOutNote returns a note if a filter for retries leaves out scheduled messages.
func (s *Store) LeftOutNote(ctx context.Context, f journal.Filter) (string, error) {
	if !leavesOutScheduled(f) {
		return "", nil
	}
	stats, err := s.Stats(ctx)
	if err != nil {
		return "", err
	}
	n, err := s.countLeftOut(ctx, f, stats)
	return leftOutText(n), err
}

// countLeftOut counts the scheduled messages that match f's endpoint and subscription. A scheduled message
// has a subscription only if it was stored during a broker move.
func (s *Store) countLeftOut(ctx context.Context, f journal.Filter, stats []host.JournalStats) (int, error) {
	if all := countScheduled(stats, f.Endpoint); all == 0 || f.Subscription == "" {
		return all, nil
	}
	delayed, err := s.CountDelayed(ctx)
	var total int
	for at, n := range delayed {
		if at.Name == f.Subscription && (f.Endpoint == "" || f.Endpoint == at.Endpoint) {
			total += n
		}
	}
	return total, err
}

// leavesOutScheduled reports whether f would select scheduled messages if they were retries.
func leavesOutScheduled(f journal.Filter) bool {
	return !namesMessages(f) && f.OrderKey == "" && (f.State == "" || f.State == journal.StateWaiting)
}

// countScheduled counts the scheduled messages for an endpoint, or for all if it is empty.
func countScheduled(stats []host.JournalStats, endpoint string) (n int) {
	for _, t := range stats {
		if endpoint == "" || endpoint == t.Endpoint {
			n += t.Scheduled
		}
	}
	return n
}

func leftOutText(n int) string {
	if n == 0 {
		return ""
	}
	return "Left out " + Scheduled.Count(n) + ". See longshore scheduled list.\n"
}

// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/journaltype"
)

// withNamed presents a journal's due named messages as if they were copies, so that a copies.Store
// claims both kinds within the same limits, earliest first.
type withNamed struct {
	copies.Journal
	watch *schedule.Watch
	// namedFirst has the endpoints whose earliest message is a named one, as of the latest Stats.
	namedFirst map[string]bool
}

func (w *withNamed) Stats(ctx context.Context) ([]journaltype.JournalStats, error) {
	all, err := w.Journal.Stats(ctx)
	if err != nil {
		return nil, err
	}
	clear(w.namedFirst)
	for endpoint, due := range w.watch.Due() {
		switch i := slices.IndexFunc(all, func(s journaltype.JournalStats) bool { return s.Endpoint == endpoint }); {
		case i < 0:
			all = append(all, journaltype.JournalStats{Endpoint: endpoint, NextDue: due})
		case all[i].NextDue.Before(due):
			continue
		default:
			all[i].NextDue = due
		}
		w.namedFirst[endpoint] = true
	}
	return all, nil
}

func (w *withNamed) Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
	if !w.namedFirst[c.Endpoint] {
		return w.Journal.Claim(ctx, c)
	}
	claimed, err := w.watch.Claim(ctx, c)
	if err != nil || len(claimed) == 0 { // still claim copies after an error, which stall detection reports
		return w.Journal.Claim(ctx, c)
	}
	for i := range claimed {
		claimed[i].Copy.Endpoint = c.Endpoint // only the log uses this field
	}
	return claimed, nil
}

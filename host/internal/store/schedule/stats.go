// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/journaltype"
)

// AddToStats adds the named messages to the totals of the copies, which are sorted by endpoint.
func AddToStats(ctx context.Context, all []journaltype.JournalStats, named Store) ([]journaltype.JournalStats, error) {
	counts, err := named.Count(ctx)
	if err != nil || len(counts) == 0 {
		return all, err
	}
	next, err := named.NextDue(ctx, slices.Collect(maps.Keys(counts)))
	if err != nil {
		return nil, err
	}
	for endpoint, due := range next {
		all = AddCount(all, endpoint, counts[endpoint], due)
	}
	return all, nil
}

// AddCount adds n scheduled messages to totals that are sorted by endpoint. due may be zero.
func AddCount(all []journaltype.JournalStats, endpoint string, n int, due time.Time) []journaltype.JournalStats {
	i, found := slices.BinarySearchFunc(all, endpoint, func(s journaltype.JournalStats, endpoint string) int { return cmp.Compare(s.Endpoint, endpoint) })
	if !found {
		all = slices.Insert(all, i, journaltype.JournalStats{Endpoint: endpoint})
	}
	all[i].Scheduled += n
	all[i].NextDue = clock.Earliest(all[i].NextDue, due)
	return all
}

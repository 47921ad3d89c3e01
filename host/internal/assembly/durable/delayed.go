// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/internal/journal/sources"
)

// lateWrites is how long after the end of a move another replica may still store a message for it.
const lateWrites = 30 * time.Second

// newDelayCounter returns a counter of the delayed messages that were stored during moves between brokers.
// A count reads all entries, so counting pauses once there are none and no move can have added any. It resumes
// when the record of sources changes, as it does with every move.
func newDelayCounter(p *Parts) *counter[map[core.Destination]int] {
	var (
		previous *sources.Record
		until    time.Time // when to stop counting; zero until a count has found nothing
	)
	return newCounter(func(ctx context.Context) (map[core.Destination]int, error) {
		record := p.Shared.View().Sources
		if record != previous || record != nil && len(record.Moves) > 0 {
			previous, until = record, time.Time{}
		}
		if !until.IsZero() && time.Now().After(until) {
			return nil, nil
		}
		counts, err := p.Delayed.CountDelayed(ctx)
		if err != nil || len(counts) > 0 {
			until = time.Time{}
		} else if until.IsZero() {
			until = time.Now().Add(lateWrites)
		}
		return counts, err
	}, batch.Timeout, time.Minute)
}

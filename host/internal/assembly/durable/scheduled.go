// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// ReadScheduled implements hostlink.ScheduleReader. The journal must keep named messages.
func (j *Journal) ReadScheduled(ctx context.Context, endpoints []string) (s hostlink.Scheduled, err error) {
	// A named message becomes a copy when it is due. Read the named messages first, so that none is missed.
	named, err := j.parts.Named.NextDue(ctx, endpoints)
	if err != nil {
		return s, err
	}
	for _, due := range named {
		s.NextNamed = clock.Earliest(s.NextNamed, due)
	}
	all, err := j.parts.Batches.Stats(ctx)
	for _, stats := range all {
		if slices.Contains(endpoints, stats.Endpoint) {
			s.Unnamed += stats.Scheduled
			s.NextCopy = clock.Earliest(s.NextCopy, stats.NextDue)
		}
	}
	return s, err
}

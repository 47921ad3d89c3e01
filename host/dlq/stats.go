// SPDX-License-Identifier: Apache-2.0

package dlq

import (
	"context"
	"time"
)

// Counter is the optional interface of a [Store] whose dead letters appear in a host's
// health and metrics.
type Counter interface {
	// DeadLetterStats describes each subscription that has dead letters. The host calls it
	// every few seconds, so it must not scan them.
	DeadLetterStats(ctx context.Context) ([]Stats, error)
}

// Stats describes the dead letters of one subscription.
type Stats struct {
	Endpoint     string
	Subscription string
	Count        int
	Oldest       time.Time // when the earliest of them was stored
}

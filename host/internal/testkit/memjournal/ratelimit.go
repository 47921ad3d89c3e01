// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

type bucket struct {
	tokens  float64
	updated time.Time
}

// TakeTokens implements [shared.Buckets].
func (j *Journal) TakeTokens(ctx context.Context, b shared.Bucket, n int) (balance float64, taken bool, err error) {
	err = j.transact(ctx, CallTakeTokens, func() {
		tokens := float64(b.Burst)
		if old, ok := j.db.buckets[b.Name]; ok {
			tokens = min(tokens, old.tokens+b.PerSecond*time.Since(old.updated).Seconds())
		}
		if tokens >= b.MinBalance() {
			balance, taken = tokens-float64(n), true
			j.db.buckets[b.Name] = bucket{balance, time.Now()}
		}
	})
	return balance, taken, err
}

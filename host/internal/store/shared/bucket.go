// SPDX-License-Identifier: Apache-2.0

package shared

import (
	"context"
	"time"
)

// Buckets holds the token buckets of a service's rate limits.
type Buckets interface {
	// TakeTokens refills a bucket, takes n tokens and returns the balance. A new bucket is full. A
	// negative balance means that the caller has reserved future tokens, and must wait for them.
	// It takes nothing if the balance is below b.MinBalance.
	TakeTokens(ctx context.Context, b Bucket, n int) (balance float64, taken bool, err error)
}

// Bucket describes a token bucket. The journal stores only its balance, so a new rate applies at once.
type Bucket struct {
	Name      string
	PerSecond float64
	Burst     int
}

// reserveAhead is how early a token can be reserved. A replica's tokens are lost when it stops, so
// restarts could otherwise put off a slow limit's next delivery forever.
const reserveAhead = 5 * time.Second

// MinBalance returns the balance at which the next token is due soon enough to be reserved.
func (b Bucket) MinBalance() float64 { return 1 - b.PerSecond*reserveAhead.Seconds() }

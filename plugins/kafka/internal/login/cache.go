// SPDX-License-Identifier: Apache-2.0

package login

import (
	"context"
	"log/slog"
	"time"
)

const (
	// fetchTimeout limits one attempt to get credentials from a server.
	fetchTimeout = 10 * time.Second
	// fetchInterval is the shortest time between two attempts. It keeps the retries of many
	// connections from flooding the server.
	fetchInterval = time.Second
	// defaultLifetime is assumed for credentials that come without an expiry.
	defaultLifetime = 2 * time.Minute
)

// cache shares expiring credentials among connections. It renews them when they are needed after
// half of their lifetime. If that fails, it keeps using them until they expire.
type cache[T any] struct {
	fetch func(context.Context) (value T, expiry time.Time, err error)
	log   *slog.Logger

	turn    chan struct{} // a lock for the fields below; unlike a mutex, waiting for it can be canceled
	value   T
	expiry  time.Time
	renewAt time.Time
	retryAt time.Time // the earliest time of the next attempt
	err     error     // the error of the last attempt
}

func newCache[T any](log *slog.Logger, fetch func(context.Context) (T, time.Time, error)) *cache[T] {
	return &cache[T]{fetch: fetch, log: log, turn: make(chan struct{}, 1)}
}

// get returns the credentials. If early is true, it renews them even if renewal is not due yet.
func (c *cache[T]) get(ctx context.Context, early bool) (T, error) {
	var none T
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return none, ctx.Err()
	}
	now := time.Now()
	if early {
		c.renewAt = now
	}
	if !now.Before(c.renewAt) && !now.Before(c.retryAt) {
		c.renew(ctx)
	}
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	if c.err != nil && !time.Now().Before(c.expiry) {
		return none, c.err
	}
	return c.value, nil
}

func (c *cache[T]) renew(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	value, expiry, err := c.fetch(limited)
	if ctx.Err() != nil {
		return // the caller's client was closed, which is not a server failure
	}
	if err != nil && c.err == nil && !c.expiry.IsZero() {
		c.log.Warn("cannot renew the login; retrying", "error", err)
	}
	now := time.Now()
	c.err, c.retryAt = err, now.Add(fetchInterval)
	if err != nil {
		return
	}
	if expiry.IsZero() {
		expiry = now.Add(defaultLifetime)
	}
	c.value, c.expiry, c.renewAt = value, expiry, now.Add(expiry.Sub(now)/2)
}

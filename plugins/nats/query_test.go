// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestQueryIsRepeatedUntilTheFirstAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		election, latency, want time.Duration
		wantErr                 error
	}{
		"quick answer": {},
		"election":     {election: 3 * time.Second, want: 4 * time.Second},
		"slow server":  {latency: 9 * time.Second, want: 9 * time.Second},
		"no leader":    {election: time.Hour, want: requestTimeout, wantErr: context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				_, err := query(t.Context(), new(session), "STREAM.NAMES", func(ctx context.Context) (any, error) {
					answer := time.NewTimer(c.latency)
					if time.Since(began) < c.election {
						answer.Stop()
					}
					select {
					case <-answer.C:
						return "ORDERS", nil
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				})
				if took := time.Since(began); took != c.want || !errors.Is(err, c.wantErr) {
					t.Errorf("got the error %v after %v, want %v after %v", err, took, c.wantErr, c.want)
				}
			})
		})
	}
}

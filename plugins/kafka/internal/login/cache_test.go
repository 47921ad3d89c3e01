// SPDX-License-Identifier: Apache-2.0

package login

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestCredentialsRenewAtHalfTheirLifetimeAndOutlastAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts int
		var down bool
		c := newCache(slog.New(slog.DiscardHandler), func(context.Context) (int, time.Time, error) {
			attempts++
			if down {
				return 0, time.Time{}, errors.New("down")
			}
			return attempts, time.Now().Add(time.Hour), nil
		})
		for _, step := range []struct {
			name        string
			after       time.Duration
			down, early bool
			want        int // the number of the fetch whose credentials are returned, or 0 for an error
		}{
			{name: "the first call", want: 1},
			{name: "before half the lifetime", after: 29 * time.Minute, want: 1},
			{name: "at half the lifetime", after: time.Minute, want: 2},
			{name: "a failed renewal", after: 59 * time.Minute, down: true, want: 2},
			{name: "after the expiry", after: time.Minute, down: true},
			{name: "too soon for another attempt", after: fetchInterval / 2},
			{name: "after the outage", after: fetchInterval / 2, want: 5},
			{name: "refused at once", early: true, want: 5},
			{name: "a second after the refusal", after: fetchInterval, want: 6},
		} {
			time.Sleep(step.after)
			down = step.down
			if got, err := c.get(t.Context(), step.early); got != step.want || (err != nil) != (step.want == 0) {
				t.Fatalf("%s: got %d, %v, want %d", step.name, got, err, step.want)
			}
		}
	})
}

func TestAClosedClientDoesNotFailTheLoginOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(slog.New(slog.DiscardHandler), func(ctx context.Context) (string, time.Time, error) {
			time.Sleep(time.Second)
			return "token", time.Time{}, ctx.Err()
		})
		closing, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		go c.get(closing, false)
		synctest.Wait()
		if got, err := c.get(t.Context(), false); got != "token" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

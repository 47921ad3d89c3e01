// SPDX-License-Identifier: Apache-2.0

package service

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host/hosttest"
)

// The fake clock stands still while a command runs, so only the policy takes time.
func TestTimingFieldsReachTheHost(t *testing.T) {
	const failing = `exec: {command: ["false"]}, `
	for _, tt := range []struct {
		name, fields, destination string
		messages                  int
		want                      time.Duration
	}{
		{"rate limit", "rate_limit: {per_second: 2, burst: 5}, window: {messages: 8, bytes: 4096}", "out", 15, 5 * time.Second},
		{"elapsed time", failing + "max_elapsed: 35s, backoff: {kind: constant, first: 10s, jitter: 0}", "dead", 1, 40 * time.Second},
		{"circuit breaker", failing + "max_attempts: 1, circuit_breaker: {share: 0.5, of: 4, pause: 7s, longest: 20s, probes: 2}", "dead", 5, 7 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startHandler(t, hosttest.DelayQueue(), tt.fields)
				began := time.Now()
				s.broker.Deliver("in", slices.Repeat([]hosttest.Message{hosttest.Text("x")}, tt.messages)...)
				s.broker.WaitPublished(t, tt.destination, tt.messages)
				if got := time.Since(began); got != tt.want {
					t.Errorf("took %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func TestPausedSubscriptionHandlesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startHandler(t, hosttest.Group(), "paused: true", "x")
		time.Sleep(time.Minute)
		s.published(t, "out")
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host/hosttest"
)

func TestRetryHoldsOnlyItsOwnTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const failsOnce = `exec: {command: [sh, -c, 'p=$(cat); [ $p@$LONGSHORE_ATTEMPT != a1@1 ] && printf $p']}`
		s := startHandler(t, hosttest.Group(), failsOnce+", by_topic: true, keep_order: true, max_attempts: 2, backoff: {delays: [1s], jitter: 0}")
		for _, payload := range []string{"a1", "a2", "b1"} {
			s.broker.Deliver("in", hosttest.Message{Name: payload[:1], Payload: []byte(payload)})
		}
		var got []string
		for _, m := range s.broker.WaitPublished(t, "out", 3) {
			got = append(got, m.Text())
		}
		if want := []string{"b1", "a1", "a2"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// The fake clock does not advance while a command runs, so the elapsed time comes only from the policy.
func TestTimingFieldsReachTheHost(t *testing.T) {
	const failing = `exec: {command: ["false"]}, `
	for _, tt := range []struct {
		name, fields, destination string
		messages                  int
		want                      time.Duration
	}{
		{"rate limit", "rate_limit: {per_second: 2, burst: 5}, window: {messages: 8, bytes: 4096}", "out", 15, 5 * time.Second},
		{"shared rate limit", "shared_rate_limit: {name: mail, per_second: 2, burst: 5}", "out", 15, 5 * time.Second},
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

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"slices"
	"testing"
	"testing/synctest"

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

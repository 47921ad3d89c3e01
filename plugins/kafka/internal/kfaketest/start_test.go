// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"testing"

	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestNewGroupStartsAtStart(t *testing.T) {
	t.Parallel()
	for start, want := range map[string]string{"": "old", "beginning": "old", "earliest": "old", "end": "new", "latest": "new"} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			c.produce(0, "old")
			// The second member must start where the first would have, although that acked nothing.
			c.joinWith(settings.SubscribeOptions{Start: start}).leave()
			c.produce(0, "new")
			c.joinWith(settings.SubscribeOptions{Start: start}).expect(want)
		})
	}
}

func TestAdoptedGroupContinuesAtItsCommit(t *testing.T) {
	t.Parallel()
	for _, start := range []string{"beginning", "end"} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			c.produce(0, "handled", "waiting")
			c.commit(0, 1)
			m := c.joinWith(settings.SubscribeOptions{Start: start})
			m.expect("waiting")
			m.log.ExpectNoWarnings(t)
		})
	}
}

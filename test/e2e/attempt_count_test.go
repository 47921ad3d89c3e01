// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
)

// Without a journal, the attempt count is a header of the retry copy. After SIGKILL, the next host repeats the
// interrupted attempt under the same number.
func TestAttemptCountSurvivesARestart(t *testing.T) {
	t.Parallel()
	b := newMemoryBroker(t)
	c := childConfig{
		NoJournal:     true,
		Endpoints:     []childEndpoint{{Name: "mem", Plugin: "memory", Path: b.Path, Settings: asMap(t, b.Settings.With("orders", settings.Queue()))}},
		Subscriptions: []childSubscription{{From: "mem", Name: "orders", MaxAttempts: 4, Dead: "graves", HangsAt: 3}},
	}
	b.Publish("orders", memory.Text("retry"))
	first := startChild(t, c, nil)
	seen := []uint64{first.next("run").Attempt, first.next("run").Attempt, first.next("run").Attempt}
	b.must(b.WaitSettled(b.ctx, "orders", 2)) // otherwise an unacked original would be redelivered along with its copy
	first.kill()
	b.wait("the killed host's plugin has left", func(v memory.View) bool { return v.Subscriptions("orders") == 0 })

	c.Subscriptions[0].HangsAt = 0
	second := startChild(t, c, nil)
	seen = append(seen, second.next("run").Attempt, second.next("run").Attempt)
	b.must(b.WaitSettled(b.ctx, "orders", 4))
	second.terminate()
	if diff := cmp.Diff([]uint64{1, 2, 3, 3, 4}, seen); diff != "" {
		t.Errorf("attempts (-want +got):\n%s", diff)
	}
	var counts []string
	for _, m := range slices.Concat(b.Published("orders"), b.Published("graves")) {
		n, _ := m.Header(core.CountHeader)
		counts = append(counts, m.Queue+" "+n)
	}
	if diff := cmp.Diff([]string{"orders ", "orders 1", "orders 2", "orders 3", "graves 4"}, counts); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
}

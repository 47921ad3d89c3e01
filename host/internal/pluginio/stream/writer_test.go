// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Verdicts of the same kind for consecutive IDs are merged into one run. They are never reordered.
func TestConsecutiveVerdictsFormRuns(t *testing.T) {
	var q requests
	run := func(id uint64, k core.VerdictKind) {
		q.add(frame.VerdictRun{First: id, Count: 1, Kind: k})
	}
	for _, id := range []uint64{1, 2, 3, 5, 6} {
		run(id, core.VerdictAck)
	}
	run(4, core.VerdictAck)
	run(7, core.VerdictReject)
	run(8, core.VerdictReject)
	q.add(frame.VerdictRun{First: 9, Count: 1, Kind: core.VerdictRequeue, Delay: time.Second})
	q.add(frame.VerdictRun{First: 10, Count: 1, Kind: core.VerdictRequeue, Delay: 2 * time.Second})
	want := []frame.VerdictRun{
		{First: 1, Count: 3, Kind: core.VerdictAck},
		{First: 5, Count: 2, Kind: core.VerdictAck},
		{First: 4, Count: 1, Kind: core.VerdictAck},
		{First: 7, Count: 2, Kind: core.VerdictReject},
		{First: 9, Count: 1, Kind: core.VerdictRequeue, Delay: time.Second},
		{First: 10, Count: 1, Kind: core.VerdictRequeue, Delay: 2 * time.Second},
	}
	if diff := cmp.Diff(want, q.runs); diff != "" {
		t.Error(diff)
	}
}

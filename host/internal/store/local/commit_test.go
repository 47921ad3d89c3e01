// SPDX-License-Identifier: Apache-2.0

package local

import (
	"testing"

	"github.com/longshore-go/longshore/host/localretry"
)

// A write of two entries with one key is repeated after another replica has already run both. If only the first
// entry were stored again, it would run after the second.
func TestRepeatedWriteKeepsAFinishedEntryBehindAnEarlierOneOfItsKey(t *testing.T) {
	writes := []write{
		{op: opAdd, repeated: true, entry: localretry.Entry{Key: "first", OrderKey: "a"}},
		{op: opAdd, repeated: true, entry: localretry.Entry{Key: "second", OrderKey: "a"}},
		{op: opRemove, entry: localretry.Entry{Key: "second"}},
	}
	markFinished(writes)
	if writes[1].finished && !writes[0].finished {
		t.Error("the second entry is dropped, but the first is stored again")
	}
}

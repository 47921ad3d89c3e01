// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"fmt"
	"testing"
)

func TestRecentEvictsTheOldest(t *testing.T) {
	var r recent[uint32]
	for i := range maxRecent + 10 {
		r.update(fmt.Append(nil, i), increment)
	}
	if _, ok := r.get([]byte("9")); ok || len(r.entries) != maxRecent {
		t.Errorf("%d entries with the oldest kept: %v, want %d without it", len(r.entries), ok, maxRecent)
	}
	if got := r.update([]byte("10"), increment); got != 2 {
		t.Errorf("count of a remembered message = %d, want 2", got)
	}
	for i := range maxRecent + 10 {
		r.forget(fmt.Append(nil, i))
	}
	if r.order.Len() != 0 || r.inUse.Load() {
		t.Errorf("%d entries are left", r.order.Len())
	}
}

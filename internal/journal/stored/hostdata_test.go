// SPDX-License-Identifier: Apache-2.0

package stored_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Replicas of two releases share a journal, so each must read the other's mark.
func TestBacklogKeepsItsStoredForm(t *testing.T) {
	const released = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x01\x01"
	data := stored.HostData{Backlog: true}
	if got := string(data.Encode()); got != released {
		t.Errorf("got %q, want %q", got, released)
	}
	if !stored.DecodeHostData([]byte(released)).Backlog {
		t.Error("the mark was not read")
	}
}

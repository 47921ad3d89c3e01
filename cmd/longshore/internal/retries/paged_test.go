// SPDX-License-Identifier: Apache-2.0

package retries

import "testing"

func TestShortPageDoesNotEndAList(t *testing.T) {
	pages, got := map[string][]string{"": {"a"}, "a": {"b", "c"}, "c": {"d"}}, ""
	for id := range paged("", func(id string) string { return id }, func(after string) ([]string, error) { return pages[after], nil }) {
		got += id
	}
	if got != "abcd" {
		t.Errorf("got %q, want abcd", got)
	}
}

// SPDX-License-Identifier: Apache-2.0

package term

import "testing"

func TestSize(t *testing.T) {
	for bytes, want := range map[int64]string{
		0:         "0 bytes",
		1<<20 - 1: "1048575 bytes",
		256 << 20: "256 MiB",
		10e6:      "9.5 MiB",
		1 << 30:   "1 GiB",
		10e9:      "9.3 GiB",
	} {
		if got := Size(bytes); got != want {
			t.Errorf("Size(%d) = %q, want %q", bytes, got, want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build race || poison

package frame

// poison overwrites a released buffer, so that a use after release reads garbage. It is
// enabled by the race detector or the poison build tag.
func poison(b []byte) {
	if len(b) == 0 {
		return
	}
	b[0] = 0xDB
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}

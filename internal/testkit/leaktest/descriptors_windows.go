// SPDX-License-Identifier: Apache-2.0

package leaktest

import (
	"testing"

	"golang.org/x/sys/windows"
)

// Descriptors counts this process's open sockets. Other handles come and go with the runtime's threads.
func Descriptors(testing.TB) (n int) {
	const step, limit = 4, 1 << 16 // handles are small multiples of four
	for h := windows.Handle(step); h < limit; h += step {
		if _, err := windows.Getsockname(h); err == nil {
			n++
		}
	}
	return n
}

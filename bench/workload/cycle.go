// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"sync"
	"sync/atomic"
)

// cycleLength makes a cycle of 512-byte payloads larger than any batch that a client compresses.
const cycleLength = 4096

// Cycle returns a function that returns prepared payloads in turn, so that generating them is not
// measured. Its first call prepares them. It is safe for concurrent use.
func Cycle(generate func(number int) []byte) (next func() []byte) {
	payloads := sync.OnceValue(func() (all [][]byte) {
		for i := range cycleLength {
			all = append(all, generate(i))
		}
		return all
	})
	var calls atomic.Uint64
	return func() []byte { return payloads()[calls.Add(1)%cycleLength] }
}

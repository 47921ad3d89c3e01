// SPDX-License-Identifier: Apache-2.0

// Package gctune tunes the garbage collector of a process with a small heap, such as a plugin.
package gctune

import "runtime"

// headroom is the extra garbage, in bytes, that may build up between collections. A
// plugin has a small live heap and turns everything it reads into garbage, so the
// collector would otherwise run almost constantly. Raising GOGC instead would let a
// full queue use a multiple of its memory limit. Garbage counts as resident memory, and a
// larger headroom would gain little speed.
const headroom = 8 << 20

// AddBallast makes garbage collection less frequent while the live heap is small, by
// allocating a large block (the ballast). The block is never touched, so it uses no
// resident memory. Call the returned function to free it.
func AddBallast() (release func()) {
	ballast := make([]byte, headroom/2) // allocate half, because the default GOGC=100 allows as much garbage as live data
	return func() { runtime.KeepAlive(ballast) }
}

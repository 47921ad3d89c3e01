// SPDX-License-Identifier: Apache-2.0

// Package poison overwrites memory when it is released for reuse. A use after release
// then reads garbage every time, not only when the memory happens to be reused. It is
// active only in builds with the race detector or the poison tag.
package poison

// Byte is the value that released memory is filled with.
const Byte = 0xDB

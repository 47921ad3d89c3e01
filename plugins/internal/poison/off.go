// SPDX-License-Identifier: Apache-2.0

//go:build !race && !poison

package poison

// On reports whether this build overwrites released memory.
const On = false

// Bytes does nothing in this build.
func Bytes([]byte) {}

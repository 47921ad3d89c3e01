// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package journal

import "os"

// allocate does nothing, because only Linux has fallocate.
func allocate(*os.File, int64) error { return nil }

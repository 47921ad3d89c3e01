// SPDX-License-Identifier: Apache-2.0

//go:build unix && !linux

package writer

import "testing"

// fullDisk limits the file size, because this platform cannot mount a small file
// system.
func fullDisk(t *testing.T) limitedDir {
	t.Helper()
	return limitFileSize(t, 200<<10)
}

// SPDX-License-Identifier: Apache-2.0

package redact

import (
	"path/filepath"
	"strings"
)

// TrimDrive removes the drive from an absolute Windows path, so that its colon is not taken for that of a URL or a password.
func TrimDrive(path string) string {
	if volume := filepath.VolumeName(path); filepath.IsAbs(path) && strings.HasSuffix(volume, ":") {
		return path[len(volume):]
	}
	return path
}

// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// VersionsDir is the subdirectory of [DataDir] that stores the plugin builds that lock files pin.
const VersionsDir = "versions"

// VersionPath returns the path of a stored build under the plugin directory dir. It returns "" if an
// argument is invalid, because the name and the checksum may come from a lock file.
func VersionPath(dir, name, checksum string) string {
	if !filepath.IsAbs(dir) || !ValidName(name) || !ValidChecksum(checksum) {
		return ""
	}
	digits := strings.ToLower(strings.TrimPrefix(checksum, checksumPrefix))
	return filepath.Join(dir, VersionsDir, name, digits, handshake.FileName(name))
}

// hasStoredBuild reports whether VersionsDir has any build of a plugin.
func hasStoredBuild(name string) bool {
	builds, _ := os.ReadDir(filepath.Join(DataDir(), VersionsDir, name)) // an unreadable directory has no usable build
	return slices.ContainsFunc(builds, func(build os.DirEntry) bool {
		return checkExecutable(VersionPath(DataDir(), name, checksumPrefix+build.Name())) == nil
	})
}

// LocateBuild returns the path of the installed build with the given checksum, or "".
func LocateBuild(name, checksum string) string {
	p := openBuild(name, checksum)
	if p == nil {
		return ""
	}
	p.close()
	return p.path
}

// openBuild opens the installed build with the given checksum, or returns nil. It tries the copy in
// VersionsDir last, because a script may need files that are next to the original.
func openBuild(name, checksum string) *program {
	if !ValidName(name) || !ValidChecksum(checksum) {
		return nil
	}
	var paths []string
	for _, dir := range SearchDirs() {
		if dir.Path != "" {
			paths = append(paths, filepath.Join(dir.Path, handshake.FileName(name)))
		}
	}
	for _, path := range append(paths, VersionPath(DataDir(), name, checksum)) {
		if p, problem := openProgram(path, checksum); problem == nil {
			return p
		}
	}
	return nil
}

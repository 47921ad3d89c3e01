// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

const (
	recordFile = "build.json" // the name of the metadata file beside each stored executable
	// shortDigits is how many digits of a checksum identify a build on the command line.
	shortDigits = 12
)

// Versions are the builds that a plugin directory keeps for locked services. Files are added by an atomic
// rename, so reading and adding need no lock.
type Versions struct {
	Dir string // the plugin directory
}

// Build is one stored build of a plugin.
type Build struct {
	Name, Checksum, Path string
	Version              string // empty if unknown
	Current              bool   // services without a lock file use this build; only the methods of Versions set it
}

// record describes a stored build. It is optional, because the checksum identifies the build.
type record struct {
	Version string          `json:"version"`
	Origin  lockfile.Origin `json:"origin"`
}

// ShortChecksum returns the first digits of the build's checksum.
func (b Build) ShortChecksum() string { return b.digits()[:shortDigits] }

func (b Build) digits() string { return strings.TrimPrefix(b.Checksum, "sha256:") }

// Matches reports whether id is the build's version, or at least the short form of its checksum.
func (b Build) Matches(id string) bool {
	digits := strings.TrimPrefix(id, "sha256:")
	sameVersion := b.Version != "" && strings.TrimPrefix(id, "v") == strings.TrimPrefix(b.Version, "v")
	return sameVersion || len(digits) >= shortDigits && strings.HasPrefix(b.digits(), digits)
}

// Remove deletes the build.
func (b Build) Remove() error {
	dir := filepath.Dir(b.Path)
	if err := remove(b.Path, filepath.Dir(dir)); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// All returns the stored builds, sorted by name.
func (v Versions) All() (builds []Build) {
	names, _ := os.ReadDir(filepath.Join(v.Dir, process.VersionsDir)) // ignore the error, because a service could not use an unreadable directory either
	for _, name := range names {
		builds = append(builds, v.Of(name.Name())...)
	}
	return builds
}

// Of returns the stored builds of one plugin.
func (v Versions) Of(name string) (builds []Build) {
	entries, _ := os.ReadDir(filepath.Join(v.Dir, process.VersionsDir, name))
	var current string
	if path, err := process.Locate(name, ""); err == nil {
		current, _ = process.Checksum(path) // an unreadable file matches no build
	}
	for _, e := range entries {
		sum := "sha256:" + e.Name()
		path := process.VersionPath(v.Dir, name, sum)
		if _, err := os.Stat(path); err == nil {
			builds = append(builds, Build{Name: name, Checksum: sum, Path: path, Version: v.read(name, sum).Version, Current: sum == current})
		}
	}
	slices.SortStableFunc(builds, func(a, b Build) int { return cmp.Compare(a.Version, b.Version) })
	return builds
}

// read returns the stored record of a build, or an empty record if there is none.
func (v Versions) read(name, sum string) (r record) {
	if path := process.VersionPath(v.Dir, name, sum); path != "" {
		text, _ := os.ReadFile(filepath.Join(filepath.Dir(path), recordFile))
		_ = json.Unmarshal(text, &r)
	}
	return r
}

// keep stores a copy of an executable. A link would not be safe, because cp overwrites files in place.
func (v Versions) keep(name, executable string, r record) error {
	sum, err := process.Checksum(executable)
	if err != nil {
		return err
	}
	path := process.VersionPath(v.Dir, name, sum)
	if path == "" {
		return errNoDirectory
	}
	if err := v.note(name, sum, r); err != nil || isInstalled(path, sum) {
		return err
	}
	file, err := os.Open(executable)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	return replaceFile(path, func(temp string) error { return saveExecutable(temp, file) })
}

// note merges r into the record of a build, whose name and checksum must be valid.
func (v Versions) note(name, sum string, r record) error {
	old := v.read(name, sum)
	r = record{cmp.Or(r.Version, old.Version), r.Origin.Or(old.Origin)}
	if r == old {
		return nil
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(process.VersionPath(v.Dir, name, sum)), recordFile)
	return replaceFile(path, func(temp string) error { return os.WriteFile(temp, text, 0o644) })
}

// replaceFile replaces path atomically with the file that write creates.
func replaceFile(path string, write func(temp string) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	temp := path + "." + rand.Text()
	defer func() { _ = os.Remove(temp) }()
	if err := write(temp); err != nil {
		return err
	}
	return flushAndReplace(path, temp)
}

// isInstalled reports whether path is an executable with the given checksum.
func isInstalled(path, sum string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || !isExecutable(info) {
		return false
	}
	got, err := process.Checksum(path)
	return err == nil && strings.EqualFold(got, sum)
}

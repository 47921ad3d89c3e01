// SPDX-License-Identifier: Apache-2.0

// Package lockfile reads and writes longshore.lock, which pins a service's plugins.
//
// A locked build is identified by its checksum alone. Its origin is only a place to look, so a mirror
// needs no index. Build settings in a lock file are never passed to the go command, because some flags
// run programs.
package lockfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/longshore-go/longshore/internal/base/atomicfile"
)

const (
	// Name is the lock file's name.
	Name = "longshore.lock"
	// Platform is this system's key in [Plugin.Checksums].
	Platform = runtime.GOOS + "/" + runtime.GOARCH
	// Target is the placeholder for the service file or directory in [Command]. Callers
	// that know the real path substitute it in error messages.
	Target = "SERVICE_FILE|DIR"
	// Command is the shell command that errors suggest for updating a lock file.
	Command = "longshore plugin lock " + Target
	// SyncCommand is the shell command that errors suggest for installing locked plugins.
	SyncCommand = "longshore plugin sync " + Target

	// format is the version of the file format. Increment it when adding a capability
	// name, because an older host would report the unknown name as a lost capability.
	format  = 1
	maxSize = 1 << 20
)

// File is the content of a lock file.
type File struct {
	Format  int               `json:"format"`
	Plugins map[string]Plugin `json:"plugins"` // by transport name
}

// Plugin is one locked plugin.
type Plugin struct {
	Version      string            `json:"version"`          // the version that the plugin reports
	Source       string            `json:"source,omitempty"` // PACKAGE@VERSION, from Go's build information
	Protocol     uint              `json:"protocol"`
	Checksums    map[string]string `json:"checksums"`         // by platform
	Origins      map[string]Origin `json:"origins,omitempty"` // where each platform's build came from; optional
	Capabilities []string          `json:"capabilities"`
}

// New returns a lock file without plugins.
func New() *File { return &File{Format: format, Plugins: map[string]Plugin{}} }

// Beside returns the path of a service file's lock file.
func Beside(serviceFile string) string { return filepath.Join(filepath.Dir(serviceFile), Name) }

// Read reads a lock file.
func Read(path string) (*File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read lock file: %w; make it readable, or create it with: %s", err, Command)
	}
	defer func() { _ = file.Close() }()
	var f File
	decoded := transform.NewReader(file, unicode.BOMOverride(transform.Nop)) // an editor may add a byte order mark
	text, err := io.ReadAll(io.LimitReader(decoded, maxSize))
	if err == nil {
		err = json.Unmarshal(text, &f)
	}
	if f.Format > format {
		return nil, fmt.Errorf("lock file %s has format %d, but this version reads format %d; upgrade longshore", path, f.Format, format)
	}
	if err == nil && (f.Format < 1 || f.Plugins == nil) {
		err = errors.New("format or plugins is missing")
	}
	if err != nil {
		return nil, fmt.Errorf("lock file %s is invalid: %w; restore it, or delete it and run: %s", path, err, Command)
	}
	return &f, nil
}

// Write replaces the file at path atomically.
func (f *File) Write(path string) error {
	text, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(text, '\n'))
}

// SPDX-License-Identifier: Apache-2.0

// Package install installs transport plugins and pins them in lock files.
//
// An installation fetches executables into a staging directory, starts each one, and
// only then renames them into place. A failure leaves the installed versions intact.
// [Sync] stages files in the same way, but checks them against a lock file and starts nothing.
package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	stagingDir = ".staging" // this directory is inside the store, because a rename is atomic only within a file system
	sourcesDir = ".sources" // holds one file per plugin, which records where it was installed from
	storeLock  = ".lock"
)

var errNoDirectory = errors.New("there is no plugin directory; set " + process.HomeVariable + " or XDG_DATA_HOME to an absolute path")

// Store is a directory of installed plugins. One process at a time can open it.
type Store struct {
	dir  string
	lock *os.File
}

// Plugin is an executable that passed the handshake.
type Plugin struct {
	Path        string
	Description *transportpb.DescribeResponse
}

// Open creates and locks the store in dir. It waits for other commands that use the store.
func Open(ctx context.Context, dir string, progress io.Writer) (*Store, error) {
	if !filepath.IsAbs(dir) {
		return nil, errNoDirectory
	}
	var lock *os.File
	err := os.MkdirAll(filepath.Join(dir, sourcesDir), 0o755)
	if err == nil {
		lock, err = os.OpenFile(filepath.Join(dir, storeLock), os.O_CREATE|os.O_RDWR, 0o644)
	}
	if err != nil {
		return nil, fmt.Errorf("open the plugin directory: %w; make it writable, or set XDG_DATA_HOME", err)
	}
	if err := lockFile(ctx, lock, filelock.Exclusive, dir, progress); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return &Store{dir: dir, lock: lock}, nil
}

// Close unlocks the store.
func (s *Store) Close() { _ = s.lock.Close() }

func (s *Store) path(name string) string { return filepath.Join(s.dir, handshake.FileName(name)) }

func (s *Store) sourcePath(name string) string { return filepath.Join(s.dir, sourcesDir, name) }

// Install installs the plugins of a source. If onlyTransport is not empty, it installs
// just that one.
func (s *Store) Install(ctx context.Context, from Source, onlyTransport string, progress io.Writer) ([]Plugin, error) {
	staging := filepath.Join(s.dir, stagingDir)
	if err := makeEmptyDir(staging); err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(staging) }()
	origin, err := from.fetch(ctx, staging, progress)
	if err != nil {
		return nil, err
	}
	plugins, err := identifyAll(ctx, staging, progress)
	if err != nil {
		return nil, err
	}
	if onlyTransport != "" {
		plugins = slices.DeleteFunc(plugins, func(p Plugin) bool { return p.Description.GetName() != onlyTransport })
		if len(plugins) == 0 {
			return nil, fmt.Errorf("the source does not contain transport %s; install it from another source", onlyTransport)
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	for i, p := range plugins {
		name := p.Description.GetName()
		if err := s.keepBoth(p, origin); err != nil {
			return plugins[:i], err
		}
		if err := s.commit(name, p.Path, from.upgrade); err != nil {
			return plugins[:i], err
		}
		plugins[i].Path = s.path(name)
	}
	return plugins, nil
}

// makeEmptyDir creates dir, and discards anything that a killed command has left in it.
func makeEmptyDir(dir string) error {
	return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
}

// keepBoth stores copies of a staged plugin and of the version that it replaces, which a service may have locked.
func (s *Store) keepBoth(staged Plugin, origin lockfile.Origin) error {
	name := staged.Description.GetName()
	if err := s.versions().keep(name, s.path(name), record{}); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("keep the installed version: %w", err)
	}
	return s.versions().keep(name, staged.Path, record{staged.Description.GetVersion(), origin})
}

func (s *Store) versions() Versions { return Versions{s.dir} }

// identifyAll checks the handshake of every file in dir.
func identifyAll(ctx context.Context, dir string, progress io.Writer) ([]Plugin, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if handshake.ExeSuffix() != windowsSuffix { // fetchers keep builds for Windows, because a lock file can record them
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), windowsSuffix) })
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("found no plugin for this system; name a Go main package, or an archive with an executable %sNAME", handshake.FilePrefix)
	}
	var plugins []Plugin
	for _, e := range entries {
		_, _ = fmt.Fprintf(progress, "Checking %q\n", e.Name())
		path := filepath.Join(dir, e.Name())
		if ext := strings.ToLower(filepath.Ext(path)); ext == ".bat" || ext == ".cmd" { // it would start now, but not as an .exe file
			return nil, fmt.Errorf("%q is a batch file; install the plugin's .exe file", e.Name())
		}
		// Flush the file first, because Windows can refuse that for a program that has just run.
		if err := flush(path); err != nil {
			return nil, err
		}
		d, err := process.Identify(ctx, path)
		if start, ok := errors.AsType[*process.StartError](err); ok {
			// Name the file without its staging path, which is about to be deleted.
			start.Name, start.Path = fmt.Sprintf("%q", e.Name()), ""
		}
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(plugins, func(p Plugin) bool { return p.Description.GetName() == d.GetName() }) {
			return nil, fmt.Errorf("two executables implement transport %s; install one of them by its path", d.GetName())
		}
		plugins = append(plugins, Plugin{Path: path, Description: d})
	}
	return plugins, nil
}

// commit moves a staged executable into place. Running plugins keep their old file.
func (s *Store) commit(name, staged, upgrade string) error {
	source := staged + ".source"
	if err := os.WriteFile(source, []byte(upgrade+"\n"), 0o644); err != nil {
		return err
	}
	if err := replace(s.path(name), staged); err != nil {
		return err
	}
	return os.Rename(source, s.sourcePath(name))
}

// flushAndReplace flushes the file staged, and then renames it to path.
func flushAndReplace(path, staged string) error {
	if err := flush(staged); err != nil {
		return err
	}
	return replace(path, staged)
}

func flush(path string) error {
	file, err := os.OpenFile(path, flushAccess, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// UpgradeSource returns the install argument that upgrades a plugin.
func (s *Store) UpgradeSource(name string) (string, error) {
	if err := s.checkInstalled(name); err != nil {
		return "", err
	}
	text, err := os.ReadFile(s.sourcePath(name))
	if err != nil {
		return "", fmt.Errorf("its source is unknown: %w; run longshore plugin install SOURCE", err)
	}
	origin := strings.TrimSuffix(string(text), "\n")
	if isURL(origin) {
		return "", fmt.Errorf("it was downloaded from %s; run longshore plugin install with the new URL and --sha256", origin)
	}
	return origin, nil
}

// Remove deletes the plugin that unlocked services use. Its stored versions stay.
func (s *Store) Remove(name string) error {
	if err := s.checkInstalled(name); err != nil {
		return err
	}
	if err := remove(s.path(name), s.dir); err != nil {
		return err
	}
	return os.RemoveAll(s.sourcePath(name))
}

func (s *Store) checkInstalled(name string) error {
	if _, err := os.Lstat(s.path(name)); err == nil && process.ValidName(name) {
		return nil
	}
	if other, err := process.Locate(name, ""); err == nil {
		return fmt.Errorf("%s was not installed by longshore plugin install; replace or delete that file yourself", other)
	}
	if len(s.versions().Of(name)) > 0 {
		return errors.New("it is installed only for locked services; see longshore plugin list, and the help of plugin install and plugin remove")
	}
	return errors.New("it is not installed; see longshore plugin list")
}

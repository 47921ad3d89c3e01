// SPDX-License-Identifier: Apache-2.0

// Package install installs transport plugins and pins them in lock files.
//
// An installation fetches executables into a staging directory, starts each one, and
// only then renames them into place. A failure leaves the installed versions intact.
package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	stagingDir = ".staging" // inside the store, because a rename is atomic only within a file system
	sourcesDir = ".sources" // holds one file per plugin, which records where it was installed from
	storeLock  = ".lock"
)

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
		return nil, errors.New("there is no plugin directory; set HOME or XDG_DATA_HOME to an absolute path")
	}
	var lock *os.File
	err := os.MkdirAll(filepath.Join(dir, sourcesDir), 0o755)
	if err == nil {
		lock, err = os.OpenFile(filepath.Join(dir, storeLock), os.O_CREATE|os.O_RDWR, 0o644)
	}
	if err != nil {
		return nil, fmt.Errorf("open the plugin directory: %w; make it writable, or set XDG_DATA_HOME", err)
	}
	if err := acquireFlock(ctx, lock, unix.LOCK_EX, dir, progress); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return &Store{dir: dir, lock: lock}, nil
}

// Close unlocks the store.
func (s *Store) Close() { _ = s.lock.Close() }

func (s *Store) path(name string) string { return filepath.Join(s.dir, handshake.FilePrefix+name) }

func (s *Store) sourcePath(name string) string { return filepath.Join(s.dir, sourcesDir, name) }

// Install installs the plugins of a source. If onlyTransport is not empty, it installs
// just that one.
func (s *Store) Install(ctx context.Context, from Source, onlyTransport string, progress io.Writer) ([]Plugin, error) {
	staging := filepath.Join(s.dir, stagingDir)
	// A killed installation leaves its staging directory behind.
	if err := errors.Join(os.RemoveAll(staging), os.Mkdir(staging, 0o700)); err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(staging) }()
	if err := from.fetch(ctx, staging, progress); err != nil {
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
		if err := s.commit(name, p.Path, from.Origin); err != nil {
			return plugins[:i], err
		}
		plugins[i].Path = s.path(name)
	}
	return plugins, nil
}

// identifyAll checks the handshake of every file in dir.
func identifyAll(ctx context.Context, dir string, progress io.Writer) ([]Plugin, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("found no plugin; name a Go main package, or an archive with an executable %sNAME", handshake.FilePrefix)
	}
	var plugins []Plugin
	for _, e := range entries {
		_, _ = fmt.Fprintf(progress, "Checking %q\n", e.Name())
		path := filepath.Join(dir, e.Name())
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
func (s *Store) commit(name, staged, origin string) error {
	file, err := os.Open(staged)
	if err != nil {
		return err
	}
	source := staged + ".source"
	if err := errors.Join(file.Sync(), file.Close(), os.WriteFile(source, []byte(origin+"\n"), 0o644)); err != nil {
		return err
	}
	if err := os.Rename(staged, s.path(name)); err != nil {
		return err
	}
	return os.Rename(source, s.sourcePath(name))
}

// Origin returns the install argument that upgrades a plugin.
func (s *Store) Origin(name string) (string, error) {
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

// Remove deletes an installed plugin.
func (s *Store) Remove(name string) error {
	if err := s.checkInstalled(name); err != nil {
		return err
	}
	if err := os.Remove(s.path(name)); err != nil {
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
	return errors.New("it is not installed; see longshore plugin list")
}

// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// EditLock reads or creates the lock file at path, calls edit and writes the result. Until
// it returns, other edits of that file wait, and so do changes to the plugins in storeDir.
func EditLock(ctx context.Context, path, storeDir string, progress io.Writer, edit func(*lockfile.File) error) error {
	// Take the flock on the directory that contains longshore.lock. The file itself may
	// not exist yet, and each write replaces it. A separate flock file would clutter
	// the user's project.
	for _, guard := range []struct {
		dir, file string
		how       int
	}{{storeDir, storeLock, unix.LOCK_SH}, {filepath.Dir(path), "", unix.LOCK_EX}} {
		if guard.dir == "" {
			continue
		}
		f, err := os.Open(filepath.Join(guard.dir, guard.file))
		if err != nil {
			// Either no plugin store exists yet, or the directory is unusable and the
			// write below will report that.
			continue
		}
		defer func() { _ = f.Close() }()
		// If the file system does not support flock, continue without the lock.
		if err := acquireFlock(ctx, f, guard.how, guard.dir, progress); err != nil && !errors.Is(err, errCannotLock) {
			return err
		}
	}
	lock, err := lockfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		lock = lockfile.New()
	} else if err != nil {
		return err
	}
	if err := edit(lock); err != nil {
		return err
	}
	if err := lock.Write(path); err != nil {
		return fmt.Errorf("write %s: %w; check that its directory is writable", path, err)
	}
	return nil
}

// Lock records the current build of each plugin. Other entries stay, because the
// service files of a directory share one lock file.
func Lock(ctx context.Context, lock *lockfile.File, plugins []process.Options) error {
	seen := map[string]string{}
	for _, o := range plugins {
		entry, err := lockEntry(ctx, o)
		if err != nil {
			return err
		}
		sum := entry.Checksums[lockfile.Platform]
		if other, ok := seen[o.Name]; ok && other != sum {
			return fmt.Errorf("two endpoints use different builds of transport %s; give them the same path", o.Name)
		}
		seen[o.Name] = sum
		// The other platforms' checksums are valid only for the same release.
		if old := lock.Plugins[o.Name]; old.Version == entry.Version && old.Source == entry.Source {
			maps.Copy(entry.Checksums, old.Checksums)
			entry.Checksums[lockfile.Platform] = sum
		}
		lock.Plugins[o.Name] = entry
	}
	return nil
}

func lockEntry(ctx context.Context, o process.Options) (entry lockfile.Plugin, err error) {
	if o.Path, err = process.Locate(o.Name, o.Path); err != nil {
		return entry, err
	}
	sum, err := process.Checksum(o.Path)
	if err != nil {
		return entry, fmt.Errorf("read plugin %s: %w; check its path", o.Name, err)
	}
	o.Checksum = cmp.Or(o.Checksum, sum)
	d, err := process.Describe(ctx, o)
	if err != nil {
		return entry, err
	}
	source, _ := readGoBuildInfo(o.Path)
	return lockfile.Plugin{
		Version: d.GetVersion(), Source: source, Protocol: handshake.Version,
		Checksums: map[string]string{lockfile.Platform: sum}, Capabilities: lockfile.Capabilities(d),
	}, nil
}

// AddPlatform records the checksums of locked plugins in another platform's archive or
// executable. It cannot run them, so it relies on their file names and Go build information.
func AddPlatform(ctx context.Context, lock *lockfile.File, path string) error {
	dir, err := os.MkdirTemp("", "longshore-lock")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := localFile(path, nil)(ctx, dir, io.Discard); err != nil {
		return err
	}
	added := false
	for _, name := range slices.Sorted(maps.Keys(lock.Plugins)) {
		entry := lock.Plugins[name]
		file, ok := findFile(dir, handshake.FilePrefix+name)
		if !ok || entry.Checksums == nil {
			continue
		}
		source, platform := readGoBuildInfo(file)
		switch {
		case platform == "":
			return fmt.Errorf("plugin %s is not a Go executable; lock it on its own platform", name)
		case source != entry.Source:
			return fmt.Errorf("plugin %s was built from %q, but %q is locked; use the same release", name, source, entry.Source)
		}
		sum, err := process.Checksum(file)
		if err != nil {
			return err
		}
		if old, ok := entry.Checksums[platform]; ok && old != sum && platform == lockfile.Platform {
			return fmt.Errorf("plugin %s differs from the installed build for %s; install it first", name, platform)
		}
		entry.Checksums[platform], added = sum, true
	}
	if !added {
		return fmt.Errorf("found no locked plugin; give a release archive or a file named %sNAME", handshake.FilePrefix)
	}
	return nil
}

// readGoBuildInfo returns a Go executable's PACKAGE@VERSION and platform, or empty strings.
func readGoBuildInfo(path string) (source, platform string) {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return "", ""
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	return info.Path + "@" + info.Main.Version, filepath.Join(settings["GOOS"], settings["GOARCH"])
}

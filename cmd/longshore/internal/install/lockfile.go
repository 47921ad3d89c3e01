// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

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

// Lock records the current build of each plugin, and keeps a copy of those that are looked up by
// name. Other entries stay, because the service files of a directory share one lock file.
func Lock(ctx context.Context, lock *lockfile.File, plugins []process.Options, versions Versions, progress io.Writer) error {
	seen := map[string]string{}
	for _, o := range plugins {
		old := lock.Plugins[o.Name]
		path, err := locateForLock(o, old)
		if err != nil {
			return err
		}
		entry, sum, err := describeBuild(ctx, o, path)
		if err != nil {
			return err
		}
		if other, ok := seen[o.Name]; ok && other != sum {
			return fmt.Errorf("two endpoints use different builds of transport %s; give them the same path", o.Name)
		}
		seen[o.Name] = sum
		// The other platforms' builds are valid only for the same release.
		if old.Version == entry.Version && old.Source == entry.Source {
			entry.Checksums, entry.Origins = old.Checksums, old.Origins
		}
		origin := versions.read(o.Name, sum).Origin.Or(readGoBuild(path).origin)
		lock.Plugins[o.Name] = withBuild(entry, lockfile.Platform, sum, origin)
		if o.Path != "" {
			continue
		}
		if err := versions.keep(o.Name, path, record{entry.Version, origin}); err != nil {
			_, _ = fmt.Fprintf(progress, "Warning: could not keep a copy of %s: %v. Replacing that file will stop the service.\n", path, err)
		}
	}
	return nil
}

// locateForLock returns the plugin that an unlocked service would use. If there is none, as on a
// machine that has only run Sync, the locked build stays.
func locateForLock(o process.Options, old lockfile.Plugin) (string, error) {
	path, err := process.Locate(o.Name, o.Path)
	if err != nil && o.Path == "" {
		if locked := process.LocateBuild(o.Name, old.Checksums[lockfile.Platform]); locked != "" {
			return locked, nil
		}
	}
	return path, err
}

// describeBuild starts the plugin at path, and returns an entry without builds.
func describeBuild(ctx context.Context, o process.Options, path string) (entry lockfile.Plugin, sum string, err error) {
	sum, err = process.Checksum(path)
	if err != nil {
		return entry, "", fmt.Errorf("read plugin %s: %w; check its path", o.Name, err)
	}
	o.Path, o.Checksum = path, cmp.Or(o.Checksum, sum)
	d, err := process.Describe(ctx, o)
	if err != nil {
		return entry, "", err
	}
	return lockfile.Plugin{
		Version: d.GetVersion(), Source: readGoBuild(path).source, Protocol: handshake.Version, Capabilities: lockfile.Capabilities(d),
	}, sum, nil
}

// withBuild returns a copy of p with one platform's build. An unchanged build does not lose its origin.
func withBuild(p lockfile.Plugin, platform, sum string, origin lockfile.Origin) lockfile.Plugin {
	if strings.EqualFold(p.Checksums[platform], sum) {
		origin = origin.Or(p.Origins[platform])
	}
	checksums, origins := map[string]string{}, map[string]lockfile.Origin{}
	maps.Copy(checksums, p.Checksums)
	maps.Copy(origins, p.Origins)
	checksums[platform], origins[platform] = sum, origin
	if origin == (lockfile.Origin{}) {
		delete(origins, platform)
	}
	p.Checksums, p.Origins = checksums, origins
	return p
}

// AddPlatform records the builds of locked plugins in another platform's archive or executable,
// which arg names by path or URL. It cannot run them, so it relies on their file names and Go
// build information.
func (r Resolver) AddPlatform(ctx context.Context, lock *lockfile.File, arg string, progress io.Writer) error {
	fetch := localFile(arg, nil)
	if isURL(arg) {
		u, err := parseHTTPS(arg)
		if err != nil {
			return err
		}
		arg, fetch = publicURL(u), download(r.Client, u, nil)
	}
	dir, err := os.MkdirTemp("", "longshore-lock")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	origin, err := fetch(ctx, dir, progress)
	if err == nil {
		err = addBuilds(lock, dir, origin)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", arg, err)
	}
	return nil
}

func addBuilds(lock *lockfile.File, dir string, origin lockfile.Origin) error {
	added := false
	for _, name := range slices.Sorted(maps.Keys(lock.Plugins)) {
		entry := lock.Plugins[name]
		file, ok := findFile(dir, handshake.FilePrefix+name)
		if !ok && entry.Source != "" {
			file = filepath.Join(dir, downloadName)
			ok = readGoBuild(file).source == entry.Source
		}
		if !ok || entry.Checksums == nil {
			continue
		}
		build := readGoBuild(file)
		switch {
		case build.platform == "":
			return fmt.Errorf("plugin %s is not a Go executable; lock it on its own platform", name)
		case build.source != entry.Source:
			return fmt.Errorf("plugin %s was built from %q, but %q is locked; use the same release", name, build.source, entry.Source)
		}
		sum, err := process.Checksum(file)
		if err != nil {
			return err
		}
		if old, ok := entry.Checksums[build.platform]; ok && old != sum && build.platform == lockfile.Platform {
			return fmt.Errorf("plugin %s differs from the installed build for %s; install it first", name, build.platform)
		}
		lock.Plugins[name] = withBuild(entry, build.platform, sum, origin.Or(build.origin))
		added = true
	}
	if !added {
		return fmt.Errorf("found no locked plugin; give a release archive or a file named %sNAME", handshake.FilePrefix)
	}
	return nil
}

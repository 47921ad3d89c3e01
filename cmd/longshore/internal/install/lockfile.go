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
	"strings"

	"golang.org/x/mod/semver"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// EditLock reads or creates the lock file at path, calls edit and writes the result. Until
// it returns, other edits of that file wait, and so do changes to the plugins in storeDir.
func EditLock(ctx context.Context, path, storeDir string, progress io.Writer, edit func(*lockfile.File) error) error {
	// The plugin store may not exist yet, or be on a file system without locks.
	if storeDir != "" {
		if store, err := os.Open(filepath.Join(storeDir, storeLock)); err == nil {
			defer func() { _ = store.Close() }()
			if err := lockFile(ctx, store, filelock.Shared, storeDir, progress); err != nil && !errors.Is(err, errCannotLock) {
				return err
			}
		}
	}
	// Lock the directory, because longshore.lock may not exist yet, and each write replaces it.
	unlock, err := lockDir(ctx, filepath.Dir(path), progress)
	if err != nil {
		return err
	}
	defer unlock()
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

// Locker records the builds that are installed on this machine.
type Locker struct {
	Versions  Versions
	Downgrade bool // allows an older plugin, if found by name, to replace the locked one
	Progress  io.Writer
}

// Lock records the current build of each plugin, and keeps a copy of those that are looked up by
// name. Other entries stay, because the service files of a directory share one lock file.
func (l Locker) Lock(ctx context.Context, lock *lockfile.File, plugins []process.Options) error {
	seen := map[string]string{}
	for _, o := range plugins {
		if err := l.lockPlugin(ctx, lock, o); err != nil {
			return err
		}
		sum := lock.Plugins[o.Name].Checksums[lockfile.Platform]
		if other, ok := seen[o.Name]; ok && other != sum {
			return fmt.Errorf("two endpoints use different builds of transport %s; give them the same path", o.Name)
		}
		seen[o.Name] = sum
	}
	return nil
}

func (l Locker) lockPlugin(ctx context.Context, lock *lockfile.File, o process.Options) error {
	old := lock.Plugins[o.Name]
	path, err := locateForLock(o, old)
	if err != nil {
		return err
	}
	entry, sum, err := describeBuild(ctx, o, path)
	if err != nil {
		return err
	}
	chosen := o.Path != "" || o.Checksum != "" // with an explicit path or checksum, the service can use no other build
	if isOlder(entry, old) && !chosen && !l.Downgrade {
		_, _ = fmt.Fprintf(l.Progress, "Warning: kept the locked %s %q, because the installed %q is older. To lock that one, add --downgrade.\n",
			o.Name, releaseName(old, entry), releaseName(entry, old))
		return nil
	}
	// The other platforms' builds are valid only for the same release.
	if old.Version == entry.Version && old.Source == entry.Source {
		entry.Checksums, entry.Origins = old.Checksums, old.Origins
	}
	origin := l.Versions.read(o.Name, sum).Origin.Or(readGoBuild(path).origin)
	lock.Plugins[o.Name] = withBuild(entry, lockfile.Platform, sum, origin)
	if o.Path != "" {
		return nil
	}
	if err := l.Versions.keep(o.Name, path, record{entry.Version, origin}); err != nil {
		_, _ = fmt.Fprintf(l.Progress, "Warning: could not keep a copy of %s: %v. Replacing that file will stop the service.\n", path, err)
	}
	return nil
}

// isOlder reports whether p is known to be an earlier release than other. If the plugins report the
// same version, the versions of their Go modules decide.
func isOlder(p, other lockfile.Plugin) bool {
	if p.Version != other.Version {
		return precedes(p.Version, other.Version)
	}
	pkg, version, _ := strings.Cut(p.Source, "@")
	otherPkg, otherVersion, _ := strings.Cut(other.Source, "@")
	return pkg == otherPkg && precedes(version, otherVersion)
}

// precedes reports whether a and b are semantic versions, and a is the lower one.
func precedes(a, b string) bool {
	a = "v" + strings.TrimPrefix(a, "v")
	b = "v" + strings.TrimPrefix(b, "v")
	return semver.IsValid(a) && semver.IsValid(b) && semver.Compare(a, b) < 0
}

// releaseName returns p's version for use in a message, or its source if other has the same version.
func releaseName(p, other lockfile.Plugin) string {
	if p.Version != other.Version {
		return p.Version
	}
	return p.Source
}

// locateForLock returns the plugin that an unlocked service would use. If there is none, as on a
// machine that has only run Sync, it returns the build that is already locked.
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

// withBuild returns a copy of p with the build for platform set. If the checksum is unchanged, origin is
// merged with the one already recorded.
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

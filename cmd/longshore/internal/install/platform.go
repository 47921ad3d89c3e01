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
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

var errNoLockedPlugin = fmt.Errorf("found no locked plugin; give a release archive or a file named %sNAME, or pass a checksum file as --checksums", handshake.FilePrefix)

// releaseFile is a file of a release, on this machine or on a server.
type releaseFile struct {
	path   string
	url    *url.URL // nil for a local file
	client *http.Client
}

// platformBuild is a build of a locked plugin, which may be for another platform.
type platformBuild struct {
	name, platform, sum string
	origin              lockfile.Origin
}

// AddPlatform records the builds of locked plugins in another platform's archive or executable,
// which arg names by path or URL. It cannot run them, so it relies on their file names and Go
// build information.
func (r Resolver) AddPlatform(ctx context.Context, lock *lockfile.File, arg string, progress io.Writer) error {
	file, err := r.releaseFile(arg)
	if err != nil {
		return err
	}
	builds, err := file.builds(ctx, lock, nil, progress)
	if err != nil {
		return err
	}
	for _, b := range builds {
		if b.replacesInstalled(lock) {
			return fmt.Errorf("%s: plugin %s differs from the installed build for %s; install it first", file, b.name, b.platform)
		}
		b.addTo(lock)
	}
	return nil
}

// AddRelease is like AddPlatform for each archive listed in a checksum file. The archives must be in the
// same directory and match their checksums. For this platform it keeps the installed build, and for any
// other platform the first one listed.
func (r Resolver) AddRelease(ctx context.Context, lock *lockfile.File, arg string, progress io.Writer) error {
	file, err := r.releaseFile(arg)
	if err != nil {
		return err
	}
	listed, err := file.checksums(ctx, progress)
	if err != nil {
		return err
	}
	var found []platformBuild
	for _, l := range listed {
		if !isArchiveName(l.name) {
			_, _ = fmt.Fprintf(progress, "Skipped %q, which is not a .tar.gz or .zip archive.\n", l.name)
			continue
		}
		builds, err := file.sibling(l.name).builds(ctx, lock, l.sum, progress)
		if errors.Is(err, errNoLockedPlugin) {
			_, _ = fmt.Fprintf(progress, "Skipped %q, which has no locked plugin.\n", l.name)
		} else if err != nil {
			return err
		}
		for _, b := range builds {
			if b.replacesInstalled(lock) || slices.ContainsFunc(found, b.rivals) {
				_, _ = fmt.Fprintf(progress, "Warning: skipped %s in %q, because another build is locked for %q.\n", b.name, l.name, b.platform)
			} else {
				b.addTo(lock)
			}
			found = append(found, b)
		}
	}
	if len(found) == 0 {
		return fmt.Errorf("%s lists no archive with a locked plugin; check the release, or pass each executable as --add", file)
	}
	return nil
}

func (r Resolver) releaseFile(arg string) (releaseFile, error) {
	if !isURL(arg) {
		return releaseFile{path: arg}, nil
	}
	u, err := parseHTTPS(arg)
	return releaseFile{url: u, client: r.Client}, err
}

// String returns the path, or the URL without credentials.
func (f releaseFile) String() string {
	if f.url == nil {
		return f.path
	}
	return publicURL(f.url)
}

// sibling returns a file in the directory of f. A URL keeps its login and query.
func (f releaseFile) sibling(name string) releaseFile {
	if f.url == nil {
		f.path = filepath.Join(filepath.Dir(f.path), name)
		return f
	}
	relative := &url.URL{Path: name, RawQuery: f.url.RawQuery}
	f.url = f.url.ResolveReference(relative)
	return f
}

// inspect unpacks f into a temporary directory, and calls visit. f must have the SHA-256 sum, unless
// that is empty.
func (f releaseFile) inspect(ctx context.Context, sum []byte, progress io.Writer, visit func(dir string, origin lockfile.Origin) error) error {
	fetch := localFile(f.path, sum)
	if f.url != nil {
		fetch = download(f.client, f.url, sum)
	}
	dir, err := os.MkdirTemp("", "longshore-lock")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	origin, err := fetch(ctx, dir, progress)
	if err == nil {
		err = visit(dir, origin)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f, err)
	}
	return nil
}

// checksums reads f as a checksum file.
func (f releaseFile) checksums(ctx context.Context, progress io.Writer) (listed []listedFile, _ error) {
	err := f.inspect(ctx, nil, progress, func(dir string, origin lockfile.Origin) error {
		file, err := os.Open(filepath.Join(dir, cmp.Or(origin.File, downloadName)))
		if errors.Is(err, fs.ErrNotExist) { // f was an archive, and inspect replaced it with its contents
			return errors.New("it is an archive; give the release's checksum file, or use --add")
		}
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		listed, err = parseChecksums(file)
		return err
	})
	return listed, err
}

// builds returns the builds of locked plugins in f, or an error if there are none.
func (f releaseFile) builds(ctx context.Context, lock *lockfile.File, sum []byte, progress io.Writer) (builds []platformBuild, _ error) {
	err := f.inspect(ctx, sum, progress, func(dir string, origin lockfile.Origin) (err error) {
		builds, err = findBuilds(lock, dir, origin)
		return err
	})
	return builds, err
}

func findBuilds(lock *lockfile.File, dir string, origin lockfile.Origin) (builds []platformBuild, _ error) {
	for _, name := range slices.Sorted(maps.Keys(lock.Plugins)) {
		entry := lock.Plugins[name]
		file, ok := findFile(dir, handshake.FilePrefix+name)
		if !ok {
			file, ok = findFile(dir, handshake.FilePrefix+name+windowsSuffix)
		}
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
			return nil, fmt.Errorf("plugin %s is not a Go executable; lock it on its own platform", name)
		case build.source != entry.Source:
			return nil, fmt.Errorf("plugin %s was built from %q, but %q is locked; use the same release, or install this one first", name, build.source, entry.Source)
		}
		sum, err := process.Checksum(file)
		if err != nil {
			return nil, err
		}
		builds = append(builds, platformBuild{name, build.platform, sum, origin.Or(build.origin)})
	}
	if len(builds) == 0 {
		return nil, errNoLockedPlugin
	}
	return builds, nil
}

// replacesInstalled reports whether b differs from the build that is locked for this machine.
func (b platformBuild) replacesInstalled(lock *lockfile.File) bool {
	old, ok := lock.Plugins[b.name].Checksums[b.platform]
	return ok && old != b.sum && b.platform == lockfile.Platform
}

// rivals reports whether b and other are builds of the same plugin for the same platform, other than this
// machine's. An example is two builds for different Arm versions.
func (b platformBuild) rivals(other platformBuild) bool {
	return b.name == other.name && b.platform == other.platform && b.platform != lockfile.Platform
}

func (b platformBuild) addTo(lock *lockfile.File) {
	lock.Plugins[b.name] = withBuild(lock.Plugins[b.name], b.platform, b.sum, b.origin)
}

// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// syncStagingDir has an unusual name, because it may be in a directory with the user's files.
const syncStagingDir = ".longshore-sync"

// Sync installs the builds that a lock file names for this platform. It never starts them, and it changes
// nothing until it has fetched every required build.
type Sync struct {
	Lock     *lockfile.File
	Client   *http.Client
	Nearby   []string // files outside the plugin directories that may be locked builds
	Mirror   string   // if set, a directory to fetch builds from, instead of their recorded origins
	Checkout string   // the clone that this program was built in
	Optional []string // the plugins that are left out with a warning if they cannot be fetched
	Progress io.Writer
}

// Synced is a locked build that is now installed.
type Synced struct {
	Build
	Fetched bool // the build was not at Path before this sync
}

// IntoStore adds the builds to the store's versions.
func (s Sync) IntoStore(ctx context.Context, store *Store) ([]Synced, error) {
	builds, err := s.run(ctx, store.dir, func(b Build) string { return process.VersionPath(store.dir, b.Name, b.Checksum) })
	for _, b := range builds {
		// Strip any token that a user added to the URL, because the stored origin can be copied to other lock files.
		origin := s.origin(b.Name)
		if u, err := parseHTTPS(origin.URL); err == nil {
			origin.URL = publicURL(u)
		} else {
			origin.URL = ""
		}
		origin = store.versions().read(b.Name, b.Checksum).Origin.Or(origin)
		err = errors.Join(err, store.versions().note(b.Name, b.Checksum, record{b.Version, origin}))
	}
	return builds, err
}

// IntoDir writes only the executables into dir, under their usual names.
func (s Sync) IntoDir(ctx context.Context, dir string) ([]Synced, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	unlock, err := lockDir(ctx, dir, s.Progress)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return s.run(ctx, dir, func(b Build) string { return filepath.Join(dir, handshake.FileName(b.Name)) })
}

func (s Sync) origin(name string) lockfile.Origin {
	return s.Lock.Plugins[name].Origins[lockfile.Platform]
}

// run installs each build at its path, which is within dir.
func (s Sync) run(ctx context.Context, dir string, pathOf func(Build) string) ([]Synced, error) {
	stage := &staging{dir: filepath.Join(dir, syncStagingDir), progress: s.Progress}
	defer func() { _ = os.RemoveAll(stage.dir) }()
	var all []Synced
	for _, name := range slices.Sorted(maps.Keys(s.Lock.Plugins)) {
		b, err := lockedBuild(name, s.Lock.Plugins[name])
		if err != nil {
			if err := s.unlessOptional(name, fmt.Errorf("plugin %q: %w", name, err)); err != nil {
				return nil, err
			}
			continue
		}
		b.Path = pathOf(b)
		missing := !isInstalled(b.Path, b.Checksum)
		if missing {
			stage.missing = append(stage.missing, b)
		}
		all = append(all, Synced{b, missing})
	}
	if len(stage.missing) == 0 {
		return all, nil
	}
	if err := makeEmptyDir(stage.dir); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.fetchAll(ctx, stage), ctx.Err()); err != nil {
		return nil, err
	}
	if err := stage.commit(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(b Synced) bool { return stage.lacks(b.Build) }), nil
}

// unlessOptional returns a plugin's fetch error. If the plugin is optional, it prints a warning and returns nil.
func (s Sync) unlessOptional(name string, err error) error {
	if !slices.Contains(s.Optional, name) {
		return err
	}
	_, _ = fmt.Fprintf(s.Progress, "Warning: skipped an entry that this service does not use: %v\n", err)
	return nil
}

// lockedBuild converts a lock file entry to a Build. It validates the name and checksum, which become a path.
func lockedBuild(name string, p lockfile.Plugin) (Build, error) {
	b := Build{Name: name, Version: p.Version, Checksum: p.Checksums[lockfile.Platform]}
	switch {
	case b.Checksum == "":
		return b, fmt.Errorf("the lock file has no checksum for %s; install %q here, then run: %s",
			lockfile.Platform, cmp.Or(p.Source, p.Version), lockfile.Command)
	case !process.ValidName(name) || !process.ValidChecksum(b.Checksum):
		return b, errors.New("its name or checksum in the lock file is invalid; restore the file")
	}
	return b, nil
}

// fetchAll stages the missing builds. It tries local files first, and then the mirror or the recorded origins.
func (s Sync) fetchAll(ctx context.Context, stage *staging) error {
	for _, b := range slices.Clone(stage.missing) {
		paths := append([]string{process.LocateBuild(b.Name, b.Checksum)}, s.Nearby...)
		if i := slices.IndexFunc(paths, func(path string) bool { return isInstalled(path, b.Checksum) }); i >= 0 {
			if _, err := stage.take(ctx, localFile(paths[i], nil)); err != nil {
				return err
			}
		}
	}
	if s.Mirror != "" {
		if err := s.searchMirror(ctx, stage); err != nil {
			return fmt.Errorf("read the mirror %s: %w", s.Mirror, err)
		}
	}
	var failures []error
	for _, b := range slices.Clone(stage.missing) {
		if !stage.lacks(b) || ctx.Err() != nil { // an archive fetched for an earlier plugin may have contained this one too
			continue
		}
		if err := s.fetchFromOrigin(ctx, stage, b); err != nil {
			failures = append(failures, s.unlessOptional(b.Name, fmt.Errorf("plugin %s %q: %w", b.Name, b.Version, err)))
		}
	}
	return errors.Join(failures...)
}

// searchMirror stages the missing builds from the executables and archives anywhere under s.Mirror.
func (s Sync) searchMirror(ctx context.Context, stage *staging) error {
	return fs.WalkDir(os.DirFS(s.Mirror), ".", func(name string, _ fs.DirEntry, err error) error {
		switch {
		case err != nil && name == ".":
			return err
		case len(stage.missing) == 0 || ctx.Err() != nil:
			return fs.SkipAll
		case filepath.Base(name) == syncStagingDir:
			return fs.SkipDir
		}
		path := filepath.Join(s.Mirror, name)
		if err == nil && s.mayHoldBuild(path, stage.missing) {
			_, err = stage.take(ctx, localFile(path, nil))
		}
		if err != nil {
			_, _ = fmt.Fprintf(s.Progress, "Warning: skipped %q: %v\n", path, err)
		}
		return nil
	})
}

func (s Sync) mayHoldBuild(path string, builds []Build) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file := filepath.Base(path)
	return isArchiveName(file) || slices.ContainsFunc(builds, func(b Build) bool {
		origin := s.origin(b.Name)
		return strings.HasPrefix(file, handshake.FilePrefix+b.Name) || file == origin.File || file == filepath.Base(origin.URL)
	})
}

func (s Sync) fetchFromOrigin(ctx context.Context, stage *staging, b Build) error {
	const publish = "or install the plugin from a URL or a Go module, and run: " + lockfile.Command
	origin := s.origin(b.Name)
	sourceDir, inCheckout := s.findInCheckout(b.Name)
	switch {
	case s.Mirror != "":
		return fmt.Errorf("the mirror has no build with the checksum %s; add the locked executable or archive for %s", b.Checksum, lockfile.Platform)
	case inCheckout:
		if err := s.buildFromCheckout(ctx, stage, b, sourceDir); err != nil {
			return fmt.Errorf("%w; or pass a directory with the locked build as --mirror", err)
		}
		return nil
	case FromCheckout(b.Name, origin):
		return fmt.Errorf("it is a local build of %q; build and install the same commit with %q, -trimpath and without cgo, "+
			"or pass a directory with the locked build as --mirror", s.Lock.Plugins[b.Name].Source, origin.Go)
	case origin.File != "":
		return fmt.Errorf("it was installed from the local file %q; pass a directory with that file as --mirror, %s", origin.File, publish)
	case !origin.Remote():
		return errors.New("the lock file has no origin for it, because it was a local build or an older longshore locked it; " +
			"pass a directory with that build as --mirror, " + publish)
	}
	fetch, err := s.fetcherOf(origin)
	if err != nil {
		return fmt.Errorf("its origin is invalid: %w; restore the lock file", err)
	}
	rejected, err := stage.take(ctx, fetch)
	switch {
	case err != nil && origin.URL != "":
		return fmt.Errorf("%w; if the URL in the lock file needs credentials or a query, download the file and use --mirror", err)
	case err != nil:
		return fmt.Errorf("build with %q: %w", origin.Go, err)
	case !stage.lacks(b):
		return nil
	case origin.URL != "":
		return errors.New("the download does not contain the locked build; restore the lock file")
	}
	return fmt.Errorf("the new build differs from the locked one: %s", explainMismatch(origin, rejected.origin))
}

// findInCheckout returns the source directory of a bundled plugin whose locked build can be
// reproduced only from a checkout.
func (s Sync) findInCheckout(name string) (string, bool) {
	dir, _ := process.Bundled(name)
	if !FromCheckout(name, s.origin(name)) || !strings.HasPrefix(s.Lock.Plugins[name].Source, process.Module+"/"+dir+"@") {
		return "", false
	}
	return findFile(s.Checkout, dir)
}

func (s Sync) buildFromCheckout(ctx context.Context, stage *staging, b Build, dir string) error {
	origin := s.origin(b.Name)
	built, err := stage.take(ctx, checkoutBuild(dir, "GOTOOLCHAIN="+goRelease.FindString(origin.Go)))
	switch {
	case err != nil:
		return fmt.Errorf("build with %q: %w", origin.Go, err)
	case stage.lacks(b):
		return fmt.Errorf("the new build differs from the locked one: %s", explainCheckoutMismatch(s.Lock.Plugins[b.Name].Source, origin, built))
	}
	return nil
}

func (s Sync) fetcherOf(origin lockfile.Origin) (fetcher, error) {
	if origin.URL == "" {
		return rebuild(origin)
	}
	u, err := parseHTTPS(origin.URL)
	if err != nil {
		return nil, err
	}
	sum, err := hex.DecodeString(origin.SHA256)
	if err != nil || len(sum) != sha256.Size {
		return nil, errors.New("sha256 must be 64 hexadecimal digits")
	}
	return download(s.Client, u, sum), nil
}

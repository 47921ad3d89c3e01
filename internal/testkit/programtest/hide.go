// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// HideInstalled changes the environment so that neither the tests nor their child processes find
// the user's own CLI and plugins. Call it from TestMain if a test looks for a plugin by name. It
// ends the process if it fails.
func HideInstalled() {
	if err := hideInstalled(); err != nil {
		fmt.Fprintln(os.Stderr, "hide the installed plugins:", err)
		os.Exit(1)
	}
}

func hideInstalled() error {
	root, err := ModuleRoot()
	if err != nil {
		return err
	}
	cache, err := cacheDir(root)
	if err != nil {
		return err
	}
	path := filepath.SplitList(os.Getenv("PATH"))
	for i, dir := range path {
		if path[i], err = withoutLongshore(dir, cache); err != nil {
			return err
		}
	}
	return errors.Join(
		os.Setenv("PATH", strings.Join(path, string(filepath.ListSeparator))),
		os.Setenv("XDG_DATA_HOME", filepath.Join(cache, "no-data")), // if unset, the home directory is searched
		os.Unsetenv(handshake.EnvPluginDir),
		os.Unsetenv(handshake.EnvReattach),
		// These variables would make a command without arguments act on the user's own service.
		os.Unsetenv("LONGSHORE_JOURNAL"),
		os.Unsetenv("LONGSHORE_SERVICE"),
		os.Unsetenv("LONGSHORE_ADMIN"),
	)
}

// withoutLongshore returns dir if it has none of longshore's programs. Otherwise it returns a
// directory under cache with links to dir's other programs, because tests may need those.
func withoutLongshore(dir, cache string) (string, error) {
	isLongshore := func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "longshore") }
	entries, _ := os.ReadDir(dir) // PATH may name directories that do not exist
	if !filepath.IsAbs(dir) || !slices.ContainsFunc(entries, isLongshore) {
		return dir, nil
	}
	links := filepath.Join(cache, fmt.Sprintf("path-%.8x", sha256.Sum256([]byte(dir))))
	if err := os.MkdirAll(links, 0o700); err != nil {
		return "", err
	}
	for _, e := range slices.DeleteFunc(entries, isLongshore) {
		err := link(filepath.Join(dir, e.Name()), filepath.Join(links, e.Name()))
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
	return links, nil
}

// link creates a symbolic link. On Windows that needs a privilege, so it links or copies programs instead.
func link(target, path string) error {
	if runtime.GOOS != "windows" {
		return os.Symlink(target, path)
	}
	if _, err := os.Stat(path); err == nil || !strings.EqualFold(filepath.Ext(target), handshake.ExeSuffix()) {
		return nil
	}
	return linkOrCopy(target, path)
}

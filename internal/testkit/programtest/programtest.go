// SPDX-License-Identifier: Apache-2.0

// Package programtest builds this module's programs for tests. The binaries are cached
// across packages and test runs.
package programtest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const (
	// runEnv names the variable that identifies one run of make test. Test binaries of one run share builds.
	runEnv = "PROGRAMTEST_RUN"
	// thirdParty is the nested module that has test servers. Build its programs one at a time.
	thirdParty = "./test/thirdparty/"
	// prebuiltEnv names a directory that already holds the programs, for tests that run without a go command.
	prebuiltEnv = "PROGRAMTEST_PREBUILT"
)

// The map built caches this test binary's builds, because even a go build with nothing to do
// takes most of a second.
var built sync.Map // maps import paths to a func() (dir string, err error)

// Path builds a program of this module and returns its path, whose base name is the
// last element of the import path. The directory also holds other tests' programs. Use
// BuildInto if a test needs a directory with only certain programs.
func Path(tb testing.TB, importPath string) string {
	tb.Helper()
	dir, err := buildOnce(importPath)
	if err != nil {
		tb.Fatal(err)
	}
	return filepath.Join(dir, fileName(importPath))
}

func fileName(importPath string) string { return filepath.Base(importPath) + handshake.ExeSuffix() }

// BuildInto builds programs of this module into dir, like a user's installation. An
// import path that starts with "./" is relative to the module root.
func BuildInto(dir string, importPaths ...string) error {
	from, err := buildOnce(importPaths...)
	if err != nil {
		return err
	}
	for _, p := range importPaths {
		name := fileName(p)
		if err := linkOrCopy(filepath.Join(from, name), filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("put %s into %s: %w", p, dir, err)
		}
	}
	return nil
}

func buildOnce(importPaths ...string) (dir string, err error) {
	if dir := os.Getenv(prebuiltEnv); dir != "" {
		return dir, nil
	}
	once := sync.OnceValues(func() (string, error) { return build(importPaths...) })
	f, _ := built.LoadOrStore(strings.Join(importPaths, " "), once)
	return f.(func() (string, error))()
}

// Install runs a script in tools/ that installs a server, and returns the directory that it prints.
func Install(script string, args ...string) (string, error) {
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	cmd := exec.Command(filepath.Join(root, "tools", script), args...)
	cmd.Stderr = os.Stderr
	dir, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run tools/%s: %w; run make needs", script, err)
	}
	return strings.TrimSpace(string(dir)), nil
}

func linkOrCopy(program, path string) error {
	if os.Link(program, path) == nil {
		return nil
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o700) //nolint:gosec // it is executed
}

func build(importPaths ...string) (dir string, err error) {
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	dir, err = cacheDir(root)
	if err != nil {
		return "", err
	}
	run := os.Getenv(runEnv)
	if builtInRun(run, dir, importPaths) {
		return dir, nil
	}
	// go build skips linking if its output is up to date, but it does not always
	// replace the file atomically. So it writes to a subdirectory, and tests run a hard
	// link to its output.
	linked := filepath.Join(dir, "linked")
	if err := os.MkdirAll(linked, 0o700); err != nil {
		return "", err
	}
	// Test binaries of several packages run at once. The lock lets only one build at a
	// time.
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return "", fmt.Errorf("build %v: %w", importPaths, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := awaitLock(lock); err != nil {
		return "", fmt.Errorf("build %v: lock %s: %w", importPaths, dir, err)
	}
	if out, err := buildCommand(root, linked, importPaths).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %v: %w\n%s", importPaths, err, out)
	}
	for _, p := range importPaths {
		name := fileName(p)
		if err := replaceAtomically(filepath.Join(linked, name), filepath.Join(dir, name)); err != nil {
			return "", fmt.Errorf("build %s: %w", p, err)
		}
		if err := os.WriteFile(runFile(dir, p), []byte(run), 0o600); err != nil {
			return "", fmt.Errorf("build %s: %w", p, err)
		}
	}
	return dir, nil
}

func awaitLock(f *os.File) error {
	for {
		if err := filelock.Try(f, filelock.Exclusive); !errors.Is(err, filelock.ErrLocked) {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func buildCommand(root, outputDir string, importPaths []string) *exec.Cmd {
	if program, ok := strings.CutPrefix(importPaths[0], thirdParty); ok {
		root = filepath.Join(root, thirdParty)
		importPaths = []string{"./" + program}
	}
	// Some helper programs have the integration tag. No product code depends on it.
	cmd := exec.Command("go", "build", "-tags=integration", "-ldflags=-s -w", "-o", outputDir+string(filepath.Separator))
	cmd.Args = append(cmd.Args, importPaths...)
	cmd.Dir = root
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0") // the Makefile sets this too, so both share a build cache
	// Compiling and linking are faster with fewer garbage collections.
	cmd.Env = append(cmd.Env, "GOGC=off", "GOMEMLIMIT=1GiB")
	return cmd
}

// builtInRun reports whether the test binaries of a run have already built all of the programs.
func builtInRun(run, dir string, importPaths []string) bool {
	for _, p := range importPaths {
		last, err := os.ReadFile(runFile(dir, p))
		if err != nil || run == "" || string(last) != run {
			return false
		}
	}
	return true
}

// runFile returns the path of the file that records which test run last built a program.
func runFile(dir, importPath string) string {
	return filepath.Join(dir, "linked", filepath.Base(importPath)+".run")
}

// replaceAtomically makes path a hard link to source, or a copy of it. Programs that
// other tests are running keep the old file.
func replaceAtomically(source, path string) error {
	newInfo, err := os.Stat(source)
	if err != nil {
		return err
	}
	if oldInfo, err := os.Stat(path); err == nil && os.SameFile(newInfo, oldInfo) {
		return nil
	}
	next := path + ".new"
	if err := os.Remove(next); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := linkOrCopy(source, next); err != nil {
		return err
	}
	return os.Rename(next, path)
}

// ModuleRoot returns the directory of the checkout.
func ModuleRoot() (string, error) {
	_, file, _, ok := runtime.Caller(0)
	if !ok {
		return "", errors.New("find the module's folder: no caller")
	}
	return filepath.Abs(filepath.Join(filepath.Dir(file), "..", "..", ".."))
}

// cacheDir returns a cache directory specific to this user and checkout.
func cacheDir(root string) (string, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		base = os.TempDir()
	}
	dir := filepath.Join(base, "longshore-test", fmt.Sprintf("%x", sha256.Sum256([]byte(root)))[:16])
	return dir, os.MkdirAll(dir, 0o700)
}

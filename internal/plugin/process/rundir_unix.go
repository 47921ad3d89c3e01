// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const (
	// maxRunDirLength limits the path of a run directory. go-plugin adds 38 bytes, and
	// a socket path can have 104 bytes on macOS and 108 on Linux.
	maxRunDirLength = 60

	// staleAfter is the age at which an unlocked run directory is removed. A new
	// directory is unlocked for a moment after its creation, so young ones must be
	// kept.
	staleAfter = time.Minute

	// randomDigits is the longest suffix that os.MkdirTemp adds.
	randomDigits = 10
)

const (
	addressFix = "make the plugin create its socket in PLUGIN_UNIX_SOCKET_DIR"
	runDirFix  = "set XDG_RUNTIME_DIR or TMPDIR to a writable directory with a short path"
)

// listenEnv returns the variables that tell a plugin where to listen, beyond those of go-plugin.
func listenEnv() []string { return nil }

func (h handshakeLine) checkNetwork() *startProblem {
	if h.network == handshake.Network() {
		return nil
	}
	return &startProblem{reason: fmt.Sprintf("the plugin listens on %s, not on a unix socket in its private directory", h.network), fix: addressFix}
}

// runDir is the private directory for one generation's socket. The host holds a lock on
// it, and removes it once the plugin is connected.
type runDir struct {
	path string
	lock *os.File // the open directory, which holds the flock
}

// runDirRoots returns the possible parents of a run directory, in order of preference.
func runDirRoots() []string {
	var list []string
	for _, dir := range []string{os.Getenv("XDG_RUNTIME_DIR"), os.Getenv("TMPDIR"), "/tmp"} {
		if dir != "" && !slices.Contains(list, dir) {
			list = append(list, dir)
		}
	}
	return list
}

// newRunDir creates a run directory in the first usable root. If none is usable, the
// error gives the reason for each.
func newRunDir() (*runDir, error) {
	var reasons []error
	for _, root := range runDirRoots() {
		d, err := makeRunDir(root)
		if err == nil {
			return d, nil
		}
		reasons = append(reasons, fmt.Errorf("%s: %w", root, err))
	}
	return nil, errors.Join(reasons...)
}

func makeRunDir(root string) (*runDir, error) {
	if !filepath.IsAbs(root) {
		return nil, errors.New("not an absolute path")
	}
	longest := len(root) + len("/") + len(handshake.RunDirPrefix) + randomDigits
	if longest > maxRunDirLength {
		return nil, fmt.Errorf("too long by %d bytes: a Unix socket path holds only about 100", longest-maxRunDirLength)
	}
	path, err := os.MkdirTemp(root, handshake.RunDirPrefix)
	if err != nil {
		return nil, errors.New(errorText(err))
	}
	d := &runDir{path: path}
	if err := d.lockAndProbe(); err != nil {
		d.remove()
		return nil, errors.New(errorText(err))
	}
	return d, nil
}

// lockAndProbe locks the directory and writes a test file. A full file system may have
// room for the directory but not for its contents.
func (d *runDir) lockAndProbe() error {
	lock, err := os.Open(d.path)
	if err != nil {
		return err
	}
	d.lock = lock
	if err := filelock.Try(lock, filelock.Exclusive); err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	probe := filepath.Join(d.path, "probe")
	if err := os.WriteFile(probe, []byte{0}, 0o600); err != nil {
		return err
	}
	return os.Remove(probe)
}

// remove deletes the directory and then releases the lock. It is idempotent.
func (d *runDir) remove() {
	_ = os.RemoveAll(d.path)
	if d.lock != nil {
		_ = d.lock.Close()
		d.lock = nil
	}
}

// checkSocket returns an error unless socket is a socket inside the directory, after
// resolving symbolic links.
func (d *runDir) checkSocket(socket string) error {
	if !filepath.IsAbs(socket) {
		return fmt.Errorf("%q is not an absolute path", socket)
	}
	dir, err := filepath.EvalSymlinks(d.path)
	if err != nil {
		return err
	}
	parent, err := filepath.EvalSymlinks(filepath.Dir(socket))
	if err != nil {
		return err
	}
	if parent != dir && !strings.HasPrefix(parent, dir+"/") {
		return fmt.Errorf("%q is outside %s", socket, d.path)
	}
	info, err := os.Lstat(socket)
	if err != nil {
		return err
	}
	if info.Mode()&os.ModeSocket == 0 {
		return fmt.Errorf("%q is not a socket", socket)
	}
	return nil
}

// removeStaleRunDirs deletes run directories left by hosts that were killed during
// startup. It deletes only unlocked directories that belong to this user and are older
// than staleAfter.
func removeStaleRunDirs(now time.Time) {
	for _, root := range runDirRoots() {
		dir, err := os.Open(root)
		if err != nil {
			continue
		}
		for {
			batch, err := dir.Readdirnames(256)
			for _, name := range batch {
				if isRunDirName(name) {
					removeIfStale(filepath.Join(root, name), now)
				}
			}
			if err != nil {
				break
			}
		}
		_ = dir.Close()
	}
}

func isRunDirName(name string) bool {
	digits, ok := strings.CutPrefix(name, handshake.RunDirPrefix)
	return ok && digits != "" && strings.Trim(digits, "0123456789") == ""
}

func removeIfStale(path string, now time.Time) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer func() { _ = unix.Close(fd) }()
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return
	}
	age := now.Sub(time.Unix(st.Mtim.Unix()))
	if int(st.Uid) != os.Getuid() || st.Mode&0o777 != 0o700 || age < staleAfter {
		return
	}
	if err := unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return // the host that owns it is still running
	}
	_ = os.RemoveAll(path)
}

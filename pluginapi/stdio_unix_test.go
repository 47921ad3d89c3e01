// SPDX-License-Identifier: Apache-2.0

//go:build unix

package pluginapi

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// rawPipe returns a pipe that is not registered with Go's poller, like one inherited
// from a shell.
func rawPipe(t *testing.T, nonblock bool) (r, w int) {
	t.Helper()
	var fds [2]int
	if err := unix.Pipe(fds[:]); err != nil {
		t.Fatal(err)
	}
	for _, fd := range fds {
		if err := unix.SetNonblock(fd, nonblock); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		_ = unix.Close(fds[0])
		_ = unix.Close(fds[1])
	})
	return fds[0], fds[1]
}

// stdioOn returns a Stdio on duplicates of the descriptors, as NewStdio does for files.
func stdioOn(t *testing.T, in, out int) *Stdio {
	t.Helper()
	dup := func(fd int) *stdStream {
		d, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		stream, err := newStdStream(d)
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	s := newStdio(dup(in), dup(out))
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func flags(t *testing.T, fd int) int {
	t.Helper()
	f, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if err != nil {
		t.Fatal(err)
	}
	return f & unix.O_NONBLOCK // ignore other flags: macOS sets one after the first write
}

// onPipes runs test on both ends of a blocking and of a non-blocking pipe, and checks
// that their flags do not change. send writes to the pipe without using s.
func onPipes(t *testing.T, test func(t *testing.T, s *Stdio, send func(string) error)) {
	for name, nonblock := range map[string]bool{"blocking": false, "non-blocking": true} {
		t.Run(name, func(t *testing.T) {
			in, out := rawPipe(t, nonblock)
			before := [2]int{flags(t, in), flags(t, out)}
			test(t, stdioOn(t, in, out), func(text string) error {
				_, err := unix.Write(out, []byte(text))
				return err
			})
			if after := [2]int{flags(t, in), flags(t, out)}; after != before {
				t.Errorf("flags: got %#x, want %#x", after, before)
			}
		})
	}
}

// removeRunDir removes a run directory even while files are being created in it, and ignores other paths.
func TestRemoveRunDir(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "longshore-run-1")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				_ = os.WriteFile(filepath.Join(dir, "file"), nil, 0o600)
			}
		}
	}()
	removeRunDir(dir)
	close(stop)
	<-stopped
	if _, err := os.Lstat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Error("the run directory still exists")
	}
	for _, path := range []string{"", "longshore-run-1", root} {
		removeRunDir(path)
	}
	if _, err := os.Lstat(root); err != nil {
		t.Error("another directory was removed")
	}
}

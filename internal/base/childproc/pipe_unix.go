// SPDX-License-Identifier: Apache-2.0

//go:build unix

package childproc

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// OutputPipe returns a pipe for a child's output. The read end supports deadlines.
func OutputPipe() (r, w *os.File, err error) { return os.Pipe() }

// InputPipe returns a pipe for a child's input. The write end supports deadlines.
func InputPipe() (r, w *os.File, err error) { return os.Pipe() }

// ReadBuffered reads bytes that are already in an output pipe whose deadline has passed. It returns 0 if
// there are none.
func ReadBuffered(r *os.File, b []byte) (n int) {
	conn, err := r.SyscallConn()
	if err != nil {
		return 0
	}
	// The descriptor is non-blocking, so the read fails if the pipe is empty.
	_ = conn.Control(func(fd uintptr) { n, _ = syscall.Read(int(fd), b) })
	return max(n, 0)
}

// WatchInput returns a function that reports whether the bytes now in an input pipe are still unread.
func WatchInput(r, _ *os.File) (isUnread func() bool) {
	return func() bool {
		pipe, err := r.SyscallConn()
		if err != nil {
			return true
		}
		var ready int
		_ = pipe.Control(func(fd uintptr) { // this fails only if the pipe has been closed
			ready, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		})
		return ready > 0 || err != nil
	}
}

// SPDX-License-Identifier: Apache-2.0

package childproc

import (
	"crypto/rand"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// pipeSize is the size of a pipe's buffer on Linux.
const pipeSize = 64 << 10

var peekNamedPipe = windows.NewLazySystemDLL("kernel32.dll").NewProc("PeekNamedPipe")

// OutputPipe returns a pipe for a child's output. The read end supports deadlines.
func OutputPipe() (r, w *os.File, err error) {
	return newPipe(windows.PIPE_ACCESS_INBOUND, windows.GENERIC_WRITE|windows.FILE_READ_ATTRIBUTES)
}

// InputPipe returns a pipe for a child's input. The write end supports deadlines.
func InputPipe() (r, w *os.File, err error) {
	w, r, err = newPipe(windows.PIPE_ACCESS_OUTBOUND, windows.GENERIC_READ|windows.FILE_WRITE_ATTRIBUTES)
	return r, w, err
}

// newPipe connects a named pipe, because os.Pipe supports no deadlines. Only the parent's end is asynchronous,
// since programs expect synchronous standard streams. The pipe takes one client, so nobody else can open it.
func newPipe(direction, childAccess uint32) (parent, child *os.File, err error) {
	name := `\\.\pipe\longshore-` + rand.Text()
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, nil, err
	}
	flags := direction | windows.FILE_FLAG_OVERLAPPED | windows.FILE_FLAG_FIRST_PIPE_INSTANCE
	server, err := windows.CreateNamedPipe(path, flags, windows.PIPE_REJECT_REMOTE_CLIENTS, 1, pipeSize, pipeSize, 0, nil)
	if err != nil {
		return nil, nil, os.NewSyscallError("create pipe", err)
	}
	client, err := windows.CreateFile(path, childAccess, 0, nil, windows.OPEN_EXISTING, 0, 0)
	if err != nil {
		_ = windows.CloseHandle(server)
		return nil, nil, os.NewSyscallError("open pipe", err)
	}
	return os.NewFile(uintptr(server), name), os.NewFile(uintptr(client), name), nil
}

// ReadBuffered reads bytes that are already in an output pipe whose deadline has passed. It returns 0 if
// there are none.
func ReadBuffered(r *os.File, b []byte) (n int) {
	conn, err := r.SyscallConn()
	if err != nil {
		return 0
	}
	var available uint32 // stays 0 if the pipe has ended
	_ = conn.Control(func(h uintptr) { _, _, _ = peekNamedPipe.Call(h, 0, 0, 0, uintptr(unsafe.Pointer(&available)), 0) })
	if available == 0 {
		return 0
	}
	_ = r.SetReadDeadline(time.Time{})
	n, _ = r.Read(b)
	_ = r.SetReadDeadline(time.Now())
	return n
}

// WatchInput returns a function that reports whether the bytes now in an input pipe are still unread.
// Its goroutine ends when they have been read, or when the read end is closed.
func WatchInput(_, w *os.File) (isUnread func() bool) {
	// Peeking would block while the child waits in a read. A flush returns once the pipe is empty. It gets a
	// handle of its own, so that closing w does not wait for it.
	var read atomic.Bool
	if pipe, err := Duplicate(w, false); err == nil { // it fails if w has been closed
		go func() {
			read.Store(windows.FlushFileBuffers(pipe) == nil)
			_ = windows.CloseHandle(pipe)
		}()
	}
	return func() bool { return !read.Load() }
}

// Duplicate returns a new handle of f, which the caller must close.
func Duplicate(f *os.File, inheritable bool) (h windows.Handle, err error) {
	conn, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	closedErr := conn.Control(func(original uintptr) {
		self := windows.CurrentProcess()
		err = windows.DuplicateHandle(self, windows.Handle(original), self, &h, 0, inheritable, windows.DUPLICATE_SAME_ACCESS)
	})
	if closedErr != nil {
		return 0, os.ErrClosed
	}
	return h, err
}

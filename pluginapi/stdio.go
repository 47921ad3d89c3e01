// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Stdio gives access to the host's standard input and output. Only one endpoint can
// be attached with them.
//
// # Caveats
//
// The descriptors are shared with the shell and other pipeline stages, so their
// flags, including O_NONBLOCK, are never changed.
type Stdio struct {
	In  *StdioReader
	Out *StdioWriter
}

// NewStdio returns a Stdio that uses duplicates of in and out. Close closes the
// duplicates; the caller still owns the originals.
func NewStdio(in, out *os.File) (*Stdio, error) {
	r, err := duplicate(in)
	if err != nil {
		return nil, fmt.Errorf("duplicate standard input: %w", err)
	}
	w, err := duplicate(out)
	if err != nil {
		_ = unix.Close(r)
		return nil, fmt.Errorf("duplicate standard output: %w", err)
	}
	s, err := newStdio(r, w)
	if err != nil {
		_ = unix.Close(r)
		_ = unix.Close(w)
	}
	return s, err
}

// Close closes both descriptors. A blocked Read or Write returns os.ErrClosed.
func (s *Stdio) Close() error {
	return errors.Join(s.In.Close(), s.Out.Close())
}

// StdioReader reads the host's standard input. One goroutine may read at a
// time; Close may be called from any.
type StdioReader struct{ p *pollFD }

// Read waits for at least one byte and reads the available data into p. It returns
// io.EOF at the end of the input, ctx.Err() if ctx is done first, and os.ErrClosed
// after Close. No input is consumed on error.
func (r *StdioReader) Read(ctx context.Context, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, ctx.Err()
	}
	r.p.inUse.Lock()
	defer r.p.inUse.Unlock()
	for {
		if err := r.p.wait(ctx, unix.POLLIN); err != nil {
			return 0, err
		}
		switch n, err := unix.Read(r.p.fd, p); {
		case shouldRetry(err): // interrupted, or another process read the data first; wait again
		case err != nil:
			return 0, fmt.Errorf("read standard input: %w", err)
		case n == 0:
			return 0, io.EOF
		default:
			return n, nil
		}
	}
}

// Close closes the reader's descriptor. It may be called twice.
func (r *StdioReader) Close() error { return r.p.close() }

// StdioWriter writes to the host's standard output. One goroutine may write at
// a time; Close may be called from any.
type StdioWriter struct{ p *pollFD }

// pipeBufSize returns PIPE_BUF, the number of bytes that a writable pipe accepts
// without blocking. A larger write could block and could not be canceled.
func pipeBufSize() int {
	if runtime.GOOS == "linux" {
		return 4096
	}
	return 512
}

// Write blocks until all of p is written and returns the number of bytes written.
// It returns ctx.Err() if ctx is done first, os.ErrClosed after Close, and an error
// matching syscall.EPIPE if the reader has exited.
func (w *StdioWriter) Write(ctx context.Context, p []byte) (int, error) {
	w.p.inUse.Lock()
	defer w.p.inUse.Unlock()
	done := 0
	for done < len(p) {
		if err := w.p.wait(ctx, unix.POLLOUT); err != nil {
			return done, err
		}
		n, err := unix.Write(w.p.fd, p[done:min(len(p), done+pipeBufSize())])
		if n > 0 {
			done += n
		}
		if err != nil && !shouldRetry(err) {
			return done, fmt.Errorf("write standard output: %w", err)
		}
	}
	return done, nil
}

// Close closes the writer's descriptor. It may be called twice.
func (w *StdioWriter) Close() error { return w.p.close() }

// shouldRetry reports whether a system call was interrupted, or would have blocked on a
// non-blocking descriptor.
func shouldRetry(err error) bool {
	return errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR)
}

// newStdio takes ownership of both descriptors if it succeeds.
func newStdio(in, out int) (*Stdio, error) {
	r, err := newPollFD(in)
	if err != nil {
		return nil, err
	}
	w, err := newPollFD(out)
	if err != nil {
		r.waker.close()
		return nil, err
	}
	return &Stdio{In: &StdioReader{p: r}, Out: &StdioWriter{p: w}}, nil
}

// duplicate duplicates f's descriptor. It avoids File.Fd, which would clear O_NONBLOCK
// for every process that shares the file.
func duplicate(f *os.File) (int, error) {
	c, err := f.SyscallConn()
	if err != nil {
		return -1, err
	}
	fd := -1
	var dupErr error
	if err := c.Control(func(raw uintptr) {
		fd, dupErr = unix.FcntlInt(raw, unix.F_DUPFD_CLOEXEC, 0)
	}); err != nil {
		return -1, err
	}
	return fd, dupErr
}

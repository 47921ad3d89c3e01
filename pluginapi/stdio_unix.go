// SPDX-License-Identifier: Apache-2.0

//go:build unix

package pluginapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// stdStream is a descriptor that is waited on with poll(2). Go's own poller requires
// O_NONBLOCK, and setting that flag would also affect the shell and other processes
// that share the file.
type stdStream struct {
	fd    int
	waker *wakePipe
	inUse sync.Mutex // held while fd is in use; close waits for it

	once   sync.Once
	closed chan struct{}
	err    error // the result of close
}

// newStdStream takes ownership of fd.
func newStdStream(fd int) (*stdStream, error) {
	waker, err := newWakePipe()
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("make wake pipe: %w", err)
	}
	return &stdStream{fd: fd, waker: waker, closed: make(chan struct{})}, nil
}

// duplicate duplicates f's descriptor. It avoids File.Fd, which would clear O_NONBLOCK
// for every process that shares the file.
func duplicate(f *os.File) (*stdStream, error) {
	c, err := f.SyscallConn()
	if err != nil {
		return nil, err
	}
	fd := -1
	var dupErr error
	err = c.Control(func(raw uintptr) {
		fd, dupErr = unix.FcntlInt(raw, unix.F_DUPFD_CLOEXEC, 0)
	})
	if err = cmp.Or(err, dupErr); err != nil {
		return nil, err
	}
	return newStdStream(fd)
}

// inheritedStdio takes ownership of the descriptors that the host passed.
func inheritedStdio() (*Stdio, error) {
	// Close these on exec. Otherwise child processes would keep the pipes open after
	// the plugin closes them.
	unix.CloseOnExec(handshake.StdinFD)
	unix.CloseOnExec(handshake.StdoutFD)
	in, err := newStdStream(handshake.StdinFD)
	if err != nil {
		return nil, err
	}
	out, err := newStdStream(handshake.StdoutFD)
	if err != nil {
		_ = in.close()
		return nil, err
	}
	return newStdio(in, out), nil
}

// redirect sends this process's standard output to stderr, and returns the new value of os.Stdout.
func redirect(stdout, stderr *os.File) (*os.File, error) {
	return stdout, unix.Dup2(int(stderr.Fd()), int(stdout.Fd()))
}

func (p *stdStream) read(ctx context.Context, b []byte) (int, error) {
	p.inUse.Lock()
	defer p.inUse.Unlock()
	for {
		if err := p.wait(ctx, unix.POLLIN); err != nil {
			return 0, err
		}
		switch n, err := unix.Read(p.fd, b); {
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

// pipeBufSize returns PIPE_BUF, the number of bytes that a writable pipe accepts
// without blocking. A larger write could block and could not be canceled.
func pipeBufSize() int {
	if runtime.GOOS == "linux" {
		return 4096
	}
	return 512
}

func (p *stdStream) write(ctx context.Context, b []byte) (int, error) {
	p.inUse.Lock()
	defer p.inUse.Unlock()
	done := 0
	for done < len(b) {
		if err := p.wait(ctx, unix.POLLOUT); err != nil {
			return done, err
		}
		n, err := unix.Write(p.fd, b[done:min(len(b), done+pipeBufSize())])
		if n > 0 {
			done += n
		}
		if err != nil && !shouldRetry(err) {
			return done, fmt.Errorf("write standard output: %w", err)
		}
	}
	return done, nil
}

// shouldRetry reports whether a system call was interrupted, or would have blocked on a
// non-blocking descriptor.
func shouldRetry(err error) bool {
	return errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR)
}

// wait blocks until the descriptor is ready for events, ctx is done or p is closed. A
// descriptor that poll(2) cannot handle counts as ready, so that the following read or
// write reports the error.
func (p *stdStream) wait(ctx context.Context, events int16) error {
	if err := p.checkDone(ctx); err != nil {
		return err
	}
	fds := [2]unix.PollFd{
		{Fd: int32(p.fd), Events: events},
		{Fd: int32(p.waker.fd), Events: unix.POLLIN},
	}
	if n, err := unix.Poll(fds[:1], 0); err == nil && n > 0 {
		return nil
	}
	stop := context.AfterFunc(ctx, p.waker.wake)
	defer stop()
	for {
		if err := p.checkDone(ctx); err != nil {
			return err
		}
		if _, err := unix.Poll(fds[:], -1); err != nil {
			if shouldRetry(err) {
				continue
			}
			return fmt.Errorf("poll: %w", err)
		}
		if fds[1].Revents != 0 {
			p.waker.drain() // consume the wakeup and check again; it may have been meant for an earlier wait
		} else if fds[0].Revents != 0 {
			return nil
		}
	}
}

func (p *stdStream) checkDone(ctx context.Context) error {
	select {
	case <-p.closed:
		return os.ErrClosed
	default:
		return ctx.Err()
	}
}

// close interrupts a running wait and closes the descriptor and the wake pipe. Later
// wakes do nothing.
func (p *stdStream) close() error {
	p.once.Do(func() {
		close(p.closed)
		p.waker.wake()
		p.inUse.Lock()
		defer p.inUse.Unlock()
		p.err = unix.Close(p.fd)
		p.waker.close()
	})
	return p.err
}

// wakePipe interrupts a poll(2) from another goroutine.
type wakePipe struct {
	r, w    *os.File
	fd      int         // r's descriptor
	pending atomic.Bool // the pipe holds a byte; at most one is written, so the pipe never fills
}

func newWakePipe() (*wakePipe, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	return &wakePipe{r: r, w: w, fd: int(r.Fd())}, nil
}

func (w *wakePipe) wake() {
	if w.pending.CompareAndSwap(false, true) {
		_, _ = w.w.Write([]byte{0}) // ignore the error: a write fails only after close, when nothing waits
	}
}

func (w *wakePipe) drain() {
	var b [1]byte
	_, _ = w.r.Read(b[:])
	w.pending.Store(false)
}

func (w *wakePipe) close() {
	_ = w.r.Close()
	_ = w.w.Close()
}

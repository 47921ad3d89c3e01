// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// pollFD is a descriptor that is waited on with poll(2). Go's own poller requires
// O_NONBLOCK, and setting that flag would also affect the shell and other processes
// that share the file.
type pollFD struct {
	fd    int
	waker *wakePipe
	inUse sync.Mutex // held while fd is in use; close waits for it

	once   sync.Once
	closed chan struct{}
	err    error // the result of close
}

func newPollFD(fd int) (*pollFD, error) {
	waker, err := newWakePipe()
	if err != nil {
		return nil, fmt.Errorf("make wake pipe: %w", err)
	}
	return &pollFD{fd: fd, waker: waker, closed: make(chan struct{})}, nil
}

// wait blocks until the descriptor is ready for events, ctx is done or p is closed. A
// descriptor that poll(2) cannot handle counts as ready, so that the following read or
// write reports the error.
func (p *pollFD) wait(ctx context.Context, events int16) error {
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

func (p *pollFD) checkDone(ctx context.Context) error {
	select {
	case <-p.closed:
		return os.ErrClosed
	default:
		return ctx.Err()
	}
}

// close interrupts a running wait and closes the descriptor and the wake pipe. Later
// wakes do nothing.
func (p *pollFD) close() error {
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

// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const (
	// cancelInterval is how often a cancellation is repeated. Windows forgets one that comes before its call.
	cancelInterval = 5 * time.Millisecond
	// writeSize is the buffer of a default pipe. A cancelled write does not report what a reader took of it.
	writeSize = 4096
)

// stdStream is a synchronous handle. It cannot be polled, so a blocked call is cancelled instead.
type stdStream struct {
	handle windows.Handle
	file   *os.File   // owns handle, and converts a console's text to UTF-8
	inUse  sync.Mutex // held during a call; close waits for it

	lifetime context.Context // ends at close
	end      context.CancelFunc
	close    func() error
}

// newStdStream takes ownership of h.
func newStdStream(h windows.Handle) *stdStream {
	s := &stdStream{handle: h, file: os.NewFile(uintptr(h), "stdio")}
	s.lifetime, s.end = context.WithCancel(context.Background())
	s.close = sync.OnceValue(func() error {
		s.end()
		s.inUse.Lock()
		defer s.inUse.Unlock()
		return s.file.Close()
	})
	return s
}

func duplicate(f *os.File) (*stdStream, error) {
	h, err := childproc.Duplicate(f, false)
	if err != nil {
		return nil, err
	}
	return newStdStream(h), nil
}

// inheritedStdio takes ownership of the handles that the host passed.
func inheritedStdio() (*Stdio, error) {
	var in, out windows.Handle
	if _, err := fmt.Sscanf(os.Getenv(handshake.EnvStdioHandles), "%d,%d", &in, &out); err != nil {
		return nil, fmt.Errorf("read %s: %w", handshake.EnvStdioHandles, err)
	}
	// Child processes would otherwise keep the pipes open after the plugin closes them.
	windows.CloseOnExec(in)
	windows.CloseOnExec(out)
	return newStdio(newStdStream(in), newStdStream(out)), nil
}

// redirect sends this process's standard output to stderr, and returns the new value of os.Stdout.
func redirect(_, stderr *os.File) (*os.File, error) {
	return stderr, windows.SetStdHandle(windows.STD_OUTPUT_HANDLE, windows.Handle(stderr.Fd()))
}

func (s *stdStream) read(ctx context.Context, b []byte) (int, error) {
	n, err := s.call(ctx, s.file.Read, b)
	// Closing another of this process's handles to the same pipe cancels the read too.
	for n == 0 && errors.Is(err, windows.ERROR_OPERATION_ABORTED) {
		n, err = s.call(ctx, s.file.Read, b)
	}
	switch {
	case n > 0:
		return n, nil
	case s.interruption(ctx) != nil:
		return 0, s.interruption(ctx)
	case err == io.EOF: //nolint:errorlint // Read does not wrap it
		return 0, io.EOF
	}
	return 0, fmt.Errorf("read standard input: %w", err)
}

func (s *stdStream) write(ctx context.Context, b []byte) (done int, err error) {
	for done < len(b) && err == nil {
		var n int
		n, err = s.call(ctx, s.file.Write, b[done:min(len(b), done+writeSize)])
		done += n
	}
	switch {
	case err == nil:
		return done, nil
	case s.interruption(ctx) != nil:
		return done, s.interruption(ctx)
	case syserr.Is(err, syscall.EPIPE):
		err = syscall.EPIPE
	}
	return done, fmt.Errorf("write standard output: %w", err)
}

// call runs a read or write, and cancels it if ctx ends or the stream is closed.
func (s *stdStream) call(ctx context.Context, op func([]byte) (int, error), b []byte) (int, error) {
	s.inUse.Lock()
	defer s.inUse.Unlock()
	if err := s.interruption(ctx); err != nil {
		return 0, err
	}
	var cancelling sync.Mutex // keeps a late cancellation away from the next call
	returned := make(chan struct{})
	cancel := func() {
		for !monitor.Closed(returned) {
			cancelling.Lock()
			if !monitor.Closed(returned) {
				_ = windows.CancelIoEx(s.handle, nil) // fails if the call has not begun
			}
			cancelling.Unlock()
			monitor.AwaitFor(context.Background(), returned, cancelInterval)
		}
	}
	defer context.AfterFunc(ctx, cancel)()
	defer context.AfterFunc(s.lifetime, cancel)()
	n, err := op(b)
	cancelling.Lock()
	defer cancelling.Unlock()
	close(returned)
	return n, err
}

// interruption returns why no call may run, or nil.
func (s *stdStream) interruption(ctx context.Context) error {
	if s.lifetime.Err() != nil {
		return os.ErrClosed
	}
	return ctx.Err()
}

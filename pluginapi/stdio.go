// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"fmt"
	"os"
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
		_ = r.close()
		return nil, fmt.Errorf("duplicate standard output: %w", err)
	}
	return newStdio(r, w), nil
}

// Close closes both descriptors. A blocked Read or Write returns os.ErrClosed.
func (s *Stdio) Close() error {
	return errors.Join(s.In.Close(), s.Out.Close())
}

// StdioReader reads the host's standard input. One goroutine may read at a
// time; Close may be called from any.
type StdioReader struct{ p *stdStream }

// Read waits for at least one byte and reads the available data into p. It returns
// io.EOF at the end of the input, ctx.Err() if ctx is done first, and os.ErrClosed
// after Close. No input is consumed on error.
func (r *StdioReader) Read(ctx context.Context, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, ctx.Err()
	}
	return r.p.read(ctx, p)
}

// Close closes the reader's descriptor. It may be called twice.
func (r *StdioReader) Close() error { return r.p.close() }

// StdioWriter writes to the host's standard output. One goroutine may write at
// a time; Close may be called from any.
type StdioWriter struct{ p *stdStream }

// Write blocks until all of p is written and returns the number of bytes written.
// It returns ctx.Err() if ctx is done first, os.ErrClosed after Close, and an error
// matching syscall.EPIPE if the reader has exited.
func (w *StdioWriter) Write(ctx context.Context, p []byte) (int, error) {
	return w.p.write(ctx, p)
}

// Close closes the writer's descriptor. It may be called twice.
func (w *StdioWriter) Close() error { return w.p.close() }

func newStdio(in, out *stdStream) *Stdio {
	return &Stdio{In: &StdioReader{p: in}, Out: &StdioWriter{p: out}}
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package sendqueue

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// socketWriter returns the value of q.writeSocket. It creates its callback once, to avoid an allocation per write.
func (q *Queue) socketWriter() func() (int, error) {
	var n int
	var writeErr error
	try := func(fd uintptr) bool {
		n, writeErr = writeTo(int(fd), q.batch.segments)
		return !errors.Is(writeErr, unix.EAGAIN)
	}
	return func() (int, error) {
		if err := q.raw.Write(try); err != nil {
			return 0, err // the connection is closed, or Abort interrupted the write
		}
		if n == 0 && writeErr == nil {
			return 0, io.ErrShortWrite
		}
		return n, writeErr
	}
}

// writeTo writes as many of the segments' bytes as the kernel accepts without blocking.
func writeTo(fd int, segments [][]byte) (n int, err error) {
	for {
		if len(segments) == 1 {
			n, err = unix.Write(fd, segments[0])
		} else {
			n, err = unix.Writev(fd, segments)
		}
		if !errors.Is(err, unix.EINTR) {
			return max(n, 0), err
		}
	}
}

// kernelHoldsBytes reports whether the peer's machine has yet to acknowledge written bytes.
func (q *Queue) kernelHoldsBytes() bool {
	const fin = 1 // TCP counts a half-close as one byte
	return q.unacked() > fin
}

// unacked returns how many bytes wait in the kernel's send buffer, or 0 if that is unknown.
func (q *Queue) unacked() (n int) {
	if q.raw != nil {
		_ = q.raw.Control(func(fd uintptr) { n = unackedBytes(int(fd)) }) // fails only if the connection is closed
	}
	return n
}

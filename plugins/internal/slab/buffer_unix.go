// SPDX-License-Identifier: Apache-2.0

//go:build unix

package slab

import (
	"errors"
	"io"
	"net"
	"syscall"
)

// socketReader returns the value of b.readSocket. It creates its callback once, to avoid an allocation per read.
func (b *Buffer) socketReader() func() (int, error) {
	var n int
	var readErr error
	try := func(fd uintptr) bool {
		n, readErr = b.readFD(int(fd))
		return n > 0 || readErr != nil
	}
	return func() (int, error) {
		if err := b.raw.Read(try); err != nil {
			return 0, err
		}
		return n, readErr
	}
}

// readFD reads once. If no input is available, it gives up an empty slab and returns 0 and no error.
func (b *Buffer) readFD(fd int) (int, error) {
	if err := b.reserve(); err != nil { // make room; this never waits, because Fill has already allocated any large slab
		return 0, err
	}
	for {
		n, err := syscall.Read(fd, b.slab.data[b.end:])
		switch {
		case n > 0:
			return n, nil
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			b.retireIfEmpty()
			return 0, nil
		case err != nil:
			return 0, &net.OpError{Op: "read", Err: err}
		}
		return 0, io.EOF
	}
}

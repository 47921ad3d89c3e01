// SPDX-License-Identifier: Apache-2.0

package command

import (
	"io"
	"os"
	"syscall"
	"time"
)

// maxPipeBuffer is the largest number of bytes that an unprivileged process can leave
// in a pipe.
const maxPipeBuffer = 1 << 20

// capture reads a command's output through its own pipe. The pipes of os/exec discard
// unread bytes after WaitDelay, so a slow host could forward a truncated payload.
type capture struct {
	r, w   *os.File
	to     io.Writer
	copied chan error
}

func newCapture(to io.Writer) (*capture, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	c := &capture{r: r, w: w, to: to, copied: make(chan error, 1)}
	go func() {
		_, err := io.Copy(to, r)
		c.copied <- err
	}()
	return c, nil
}

// finish waits until deadline for the command's children to close the pipe. Then it
// reads any bytes left in the pipe.
func (c *capture) finish(deadline time.Time) {
	closeAll(c.w)
	_ = c.r.SetReadDeadline(deadline) // cannot fail, because pipes support deadlines
	if <-c.copied == nil {
		return
	}
	if raw, err := c.r.SyscallConn(); err == nil {
		_ = raw.Control(c.readRest)
	}
}

// readRest reads the bytes that are in the pipe, without waiting for more. It runs for most
// commands and usually finds none, so its buffer is small.
func (c *capture) readRest(fd uintptr) {
	buffer := make([]byte, 4<<10)
	for left := maxPipeBuffer; left > 0; {
		n, _ := syscall.Read(int(fd), buffer) // does not block; fails if the pipe is empty
		if n <= 0 {
			return
		}
		_, _ = c.to.Write(buffer[:n])
		left -= n
	}
}

// SPDX-License-Identifier: Apache-2.0

package command

import (
	"io"
	"os"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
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
	r, w, err := childproc.OutputPipe()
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
	if <-c.copied != nil {
		c.readRest()
	}
}

// readRest reads the bytes that are in the pipe, without waiting for more. It runs for most
// commands and usually finds none, so its buffer is small.
func (c *capture) readRest() {
	buffer := make([]byte, 4<<10)
	for left := maxPipeBuffer; left > 0; {
		n := childproc.ReadBuffered(c.r, buffer)
		if n == 0 {
			return
		}
		_, _ = c.to.Write(buffer[:n])
		left -= n
	}
}

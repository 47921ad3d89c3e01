// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	waitTimeout = 10 * time.Minute // long, because the command that holds the lock may be building a plugin
	waitPoll    = 50 * time.Millisecond
)

// errCannotLock reports a file system without flock.
var errCannotLock = errors.New("cannot lock")

// acquireFlock waits for an flock on f, which guards dir. Closing f releases the lock,
// and so does a crash. It polls, because a blocking flock cannot be cancelled.
func acquireFlock(ctx context.Context, f *os.File, how int, dir string, progress io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, waitTimeout, fmt.Errorf(
		"timed out after %v waiting for another longshore plugin command in %s; let it finish or stop it, then try again", waitTimeout, dir))
	defer cancel()
	poll := time.NewTicker(waitPoll)
	defer poll.Stop()
	for first := true; ; first = false {
		switch err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); {
		case err == nil:
			return nil
		case !errors.Is(err, unix.EWOULDBLOCK):
			return fmt.Errorf("%w %s: %w; use a directory on a local file system", errCannotLock, dir, err)
		case first:
			_, _ = fmt.Fprintf(progress, "Waiting for another longshore plugin command in %s\n", dir)
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

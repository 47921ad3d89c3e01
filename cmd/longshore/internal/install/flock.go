// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/longshore-go/longshore/internal/base/filelock"
)

const (
	waitTimeout = 10 * time.Minute // long, because the command that holds the lock may be building a plugin
	waitPoll    = 50 * time.Millisecond
)

// errCannotLock reports a file system without locks.
var errCannotLock = errors.New("cannot lock")

// lockFile waits for a lock on f, which guards dir. Closing f releases the lock, and so does a crash.
func lockFile(ctx context.Context, f *os.File, kind filelock.Kind, dir string, progress io.Writer) error {
	return awaitLock(ctx, dir, progress, func() error { return filelock.Try(f, kind) })
}

// lockDir waits for exclusive use of one of the user's directories, and leaves no file in it. If dir cannot be
// locked, the command continues without the lock, and a later write reports an unusable directory.
func lockDir(ctx context.Context, dir string, progress io.Writer) (unlock func(), _ error) {
	var guard *os.File
	err := awaitLock(ctx, dir, progress, func() (err error) {
		guard, err = tryLockDir(dir)
		return err
	})
	if errors.Is(err, errCannotLock) {
		return func() {}, nil
	}
	return func() { _ = guard.Close() }, err
}

// awaitLock calls try until the lock is free. It polls, because a blocking lock cannot be cancelled.
func awaitLock(ctx context.Context, dir string, progress io.Writer, try func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, waitTimeout, fmt.Errorf(
		"timed out after %v waiting for another longshore plugin command in %s; let it finish or stop it, then try again", waitTimeout, dir))
	defer cancel()
	poll := time.NewTicker(waitPoll)
	defer poll.Stop()
	for first := true; ; first = false {
		switch err := try(); {
		case err == nil:
			return nil
		case !errors.Is(err, filelock.ErrLocked):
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

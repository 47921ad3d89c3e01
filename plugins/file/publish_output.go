// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/plugins/file/internal/segment"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
	"github.com/longshore-go/longshore/plugins/file/settings"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// output is the writing side of a connection. Connect or the first publish opens its
// writer, which then keeps other processes from writing to the path.
type output struct {
	path          string
	options       writer.Options
	copyPublished atomic.Bool // set once a retry copy has been published

	sem    chan struct{} // a cancelable mutex that guards the fields below
	writer *writer.Writer
	closed bool
	// lastLockHolder identifies the process that held the file lock when the last wait
	// for it timed out. While that process still holds the lock, publishes fail without
	// waiting.
	lastLockHolder segment.LockedError

	entries []writer.Entry // scratch space, reused between batches
}

// newOutput returns an output without a writer. onWrite runs after every write.
func newOutput(e *endpoint, path string, onWrite func()) *output {
	return &output{path: path, options: writerOptions(e, onWrite), sem: make(chan struct{}, 1)}
}

// writerOptions converts the endpoint's settings to writer options.
func writerOptions(e *endpoint, onWrite func()) writer.Options {
	s := &e.settings
	o := writer.Options{
		Existing: s.ExistingOnly, EndMark: s.EndWithEOS,
		Interval: uint32(s.BeaconInterval), MaxBytes: s.MaxBytes, MaxKeys: s.MaxKeys,
		Sync: writer.SyncNone, SyncEvery: time.Duration(s.FsyncInterval),
		RotateBytes: s.Rotate.Bytes, RotateAge: time.Duration(s.Rotate.Age), Keep: s.Rotate.Keep,
		RefuseTorn: s.TornTail == settings.TornTailRefuse,
		Owner:      "endpoint " + e.name, Now: e.transport.now, Logger: e.log, OnWrite: onWrite,
	}
	switch s.Fsync {
	case settings.FsyncInterval:
		o.Sync = writer.SyncInterval
	case settings.FsyncEach:
		o.Sync = writer.SyncEach
	}
	return o
}

// lock acquires o.sem, or fails if ctx ends while it waits.
func (o *output) lock(ctx context.Context) error {
	select {
	case o.sem <- struct{}{}:
		return nil
	default:
	}
	select {
	case o.sem <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (o *output) unlock() { <-o.sem }

// open opens the writer if it is not open yet. The caller holds o.sem, except during
// Connect, when no other goroutine uses o.
func (o *output) open(ctx context.Context) error {
	if o.closed {
		return fault.Closed("publish")
	}
	if o.writer != nil {
		return nil
	}
	w, err := o.openWriter(ctx)
	if errors.Is(err, fs.ErrNotExist) && o.options.Existing {
		return missingFileFault(o.path)
	}
	if err != nil {
		return faultOf("open "+o.path+" to write for "+o.options.Owner, err)
	}
	o.writer = w
	return nil
}

// openWriter opens the writer. It waits for the file lock, because other processes
// often hold it only briefly. Examples are a reader that creates the file, a one-off
// publisher and the plugin of a killed host.
func (o *output) openWriter(ctx context.Context) (w *writer.Writer, err error) {
	var locked *segment.LockedError
	retryWhileLocked(ctx, func() bool {
		w, err = writer.Open(ctx, o.path, o.options)
		locked, _ = errors.AsType[*segment.LockedError](err)
		return locked != nil && *locked != o.lastLockHolder
	})
	o.lastLockHolder = segment.LockedError{}
	if locked != nil {
		o.lastLockHolder = *locked
	}
	return w, err
}

// close waits for a running publish and closes the writer, which syncs the file and
// releases the lock.
func (o *output) close(ctx context.Context, log *slog.Logger) error {
	if err := o.lock(ctx); err != nil {
		log.Error("cannot close the stream file: a write is blocked", "path", o.path)
		return err
	}
	defer o.unlock()
	o.closed = true
	if o.writer == nil {
		return nil
	}
	w := o.writer
	o.writer = nil
	return w.Close(ctx)
}

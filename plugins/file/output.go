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

// output is the writing side of a connection. Its writer is opened at Connect or
// by the first publish, and holds the lock of the path from then on.
type output struct {
	path    string
	options writer.Options
	retried atomic.Bool // a retry copy was published

	turn   chan struct{} // held by whoever uses what follows
	writer *writer.Writer
	closed bool
	rival  segment.LockedError // the holder that outlasted the last wait; later publishes do not wait for it

	entries []writer.Entry // of the last batch, used again
}

// newOutput returns an output that has no writer yet. written is called behind
// every batch.
func newOutput(e *endpoint, path string, written func()) *output {
	return &output{path: path, options: writerOptions(e, written), turn: make(chan struct{}, 1)}
}

// writerOptions are the settings as the writer takes them.
func writerOptions(e *endpoint, written func()) writer.Options {
	s := &e.settings
	o := writer.Options{
		Existing: s.ExistingOnly, EndMark: s.EndWithEOS,
		Interval: uint32(s.BeaconInterval), MaxBytes: s.MaxBytes, MaxKeys: s.MaxKeys,
		Sync: writer.SyncNone, SyncEvery: time.Duration(s.FsyncInterval),
		RotateBytes: s.Rotate.Bytes, RotateAge: time.Duration(s.Rotate.Age), Keep: s.Rotate.Keep,
		RefuseTorn: s.TornTail == settings.TornTailRefuse,
		Owner:      "endpoint " + e.name, Now: e.transport.now, Logger: e.log, Written: written,
	}
	switch s.Fsync {
	case settings.FsyncInterval:
		o.Sync = writer.SyncInterval
	case settings.FsyncEach:
		o.Sync = writer.SyncEach
	}
	return o
}

// take waits for the turn.
func (o *output) take(ctx context.Context) error {
	select {
	case o.turn <- struct{}{}:
		return nil
	default:
	}
	select {
	case o.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (o *output) give() { <-o.turn }

// open opens the writer, if that is not done; the turn is held.
func (o *output) open(ctx context.Context) error {
	if o.closed {
		return fault.Closed("publish")
	}
	if o.writer != nil {
		return nil
	}
	w, err := o.openWriter(ctx)
	if errors.Is(err, fs.ErrNotExist) && o.options.Existing {
		return missing(o.path)
	}
	if err != nil {
		return faultOf("open "+o.path+" to write for "+o.options.Owner, err)
	}
	o.writer = w
	return nil
}

// openWriter opens the writer. It waits for the lock, because many holders are brief:
// a reader that creates the file, a one-off publisher, the plugin of a killed host.
func (o *output) openWriter(ctx context.Context) (w *writer.Writer, err error) {
	var held *segment.LockedError
	whileLocked(ctx, func() bool {
		w, err = writer.Open(ctx, o.path, o.options)
		held, _ = errors.AsType[*segment.LockedError](err)
		return held != nil && *held != o.rival
	})
	o.rival = segment.LockedError{}
	if held != nil {
		o.rival = *held
	}
	return w, err
}

// close writes what was accepted, syncs, writes the end mark where that is
// wanted, and gives the lock back.
func (o *output) close(ctx context.Context, log *slog.Logger) error {
	if err := o.take(ctx); err != nil {
		log.Error("cannot close the stream file: a write is blocked", "path", o.path)
		return err
	}
	defer o.give()
	o.closed = true
	if o.writer == nil {
		return nil
	}
	w := o.writer
	o.writer = nil
	return w.Close(ctx)
}

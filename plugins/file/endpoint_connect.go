// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
)

// Connect opens the file. An endpoint that is certain to publish locks the path
// immediately. Any other endpoint locks it only briefly, to create a missing file.
func (e *endpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	op := "open " + e.settings.Path + " for endpoint " + e.name
	path, err := segment.Resolve(e.settings.Path)
	if err != nil {
		return nil, resolveFault(op, e.settings.Path, err)
	}
	c := &conn{
		path: path, groupsDir: path + groupsSuffix, noNotify: e.transport.noNotify,
		log: e.log, lost: e.lost, resume: newResumeState(resume, e.log),
	}
	if e.settings.Groups != "" {
		if c.groupsDir, err = filepath.Abs(e.settings.Groups); err != nil {
			return nil, faultOf(op, err)
		}
	}
	c.output = newOutput(e, path, c.notifyReader)
	if err := e.open(ctx, c); err != nil {
		_, _ = c.Close(context.WithoutCancel(ctx)) // ignore a failure to close, because nothing was written
		f := faultOf(op, err)
		if f.Code == core.FaultConflict && len(f.Diagnostics) > 0 && !publishesOwnMessages(e.usage) {
			f.Diagnostics[0].Fix = lockedRetryPathFix
		}
		return nil, f
	}
	return c, nil
}

// resolveFault returns the fault for a path whose directory is missing or inaccessible.
// It adds a hint if the path looks like a URL or needs shell expansion.
func resolveFault(op, path string, err error) *core.Fault {
	f := faultOf(op, err)
	if !errors.Is(err, fs.ErrNotExist) || len(f.Diagnostics) == 0 {
		return f
	}
	switch {
	case strings.Contains(path, "://"):
		f.Diagnostics[0].Fix = "give a path, not a URL"
	case strings.HasPrefix(path, "~"), strings.Contains(path, "$"):
		f.Diagnostics[0].Fix = "use the full path: ~ and $NAME are not expanded, but service files support ${env:NAME}"
	}
	return f
}

// open opens the writer if the service is certain to publish, and the reader if the
// service has subscriptions.
func (e *endpoint) open(ctx context.Context, c *conn) error {
	var err error
	if needsWriterAtStartup(e.usage) {
		err = c.output.open(ctx)
	} else {
		err = e.ensureFile(ctx, c.path)
	}
	if err == nil && len(e.usage.Registrations) > 0 {
		_, err = c.sharedReader()
	}
	return err
}

// lockedRetryPathFix is the advice to show when another writer has locked the path, and
// this service would write only retry copies and dead letters to it.
const lockedRetryPathFix = "dead letters and retry copies also write to the file: send them to another path with DeadLetterTo and RetryTo; a group retries without writing copies"

// publishesOwnMessages reports whether the service publishes anything besides retry
// copies and dead letters.
func publishesOwnMessages(u pluginapi.Usage) bool {
	return slices.ContainsFunc(u.Destinations, func(t pluginapi.Target) bool {
		return t.Purpose != pluginapi.PurposeRetry && t.Purpose != pluginapi.PurposeDeadLetter
	})
}

// groupsSuffix is appended to the stream's path to name the default directory in which
// consumer groups save their positions.
const groupsSuffix = ".groups"

// ensureFile creates an empty stream file if necessary, so that readers can open it.
func (e *endpoint) ensureFile(ctx context.Context, path string) error {
	pause := time.NewTicker(lockRetryInterval)
	defer pause.Stop()
	for {
		ready, err := e.fileReady(path)
		if ready || err != nil {
			return err
		}
		o := writerOptions(e, nil)
		o.EndMark = false
		w, err := writer.Open(ctx, path, o)
		if err == nil {
			return w.Close(ctx)
		}
		if !is[*segment.LockedError](err) {
			return err
		}
		select {
		case <-pause.C: // the lock holder will soon create the file or release the lock
		case <-ctx.Done():
			return err
		}
	}
}

// fileReady reports whether readers can open the stream without creating it first.
func (e *endpoint) fileReady(path string) (bool, error) {
	fi, err := osfile.Stat(path)
	switch {
	case err == nil && fi.IsDir():
		return false, &fs.PathError{Op: "open", Path: path, Err: syscall.EISDIR}
	case err == nil:
		return fi.Size() >= format.HeaderSize || e.settings.ExistingOnly, nil
	case !errors.Is(err, fs.ErrNotExist):
		return false, err
	case e.settings.ExistingOnly:
		// Rotation renames the file at path before the new one takes its place, so the
		// path can be briefly missing. An older, rotated file proves that the stream
		// exists.
		if list, err := segment.List(path); err == nil && len(list) > 0 {
			return true, nil
		}
		return false, missingFileFault(path)
	}
	return false, nil
}

// missingFileFault returns the fault for a missing file when existing_only is set.
func missingFileFault(path string) *core.Fault {
	return &core.Fault{
		Code:    core.FaultNotFound,
		Message: "open " + path,
		Diagnostics: []core.Diagnostic{{
			Path: "existing_only", Message: "is set, and " + path + " does not exist; it is not created",
			Fix: "start the file's writer first, or remove existing_only",
		}},
	}
}

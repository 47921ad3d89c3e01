// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/position"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// subscribeGroup opens a subscription that continues from its consumer group's saved
// position.
func (c *conn) subscribeGroup(ctx context.Context, rd *reader.Reader, r *pluginapi.Registration, o settings.Subscription) (pluginapi.Subscription, error) {
	op := fmt.Sprintf("subscribe to %s in the group %s", r.Name, o.Group)
	t, err := c.openPosition(ctx, o.Group, r.Name)
	if err != nil {
		return nil, positionFault(op, c.groupsDir, err)
	}
	g := &group{name: r.Name, maxAttempts: r.Attempts, settings: o, log: c.log, lost: c.lost, tracker: t, replays: &c.replays, wake: make(chan struct{}, 1)}
	if err := g.openCursor(ctx, rd); err != nil {
		if g.cursor != nil {
			g.cursor.Close()
		}
		_ = t.Close() // ignore a failure to close: the position is unchanged, and err matters more
		return nil, groupFault(op, err)
	}
	g.backlog = &backlog{tracker: t, counter: g.cursor.Counter(), log: c.log.With("subscription", r.Name)}
	if o.Replay {
		c.replays.add(g)
	}
	return pluginapi.Held(g, 0), nil
}

// openPosition opens and locks the file that stores a consumer group's position. It
// waits briefly for a previous reader to release the lock.
func (c *conn) openPosition(ctx context.Context, group, name string) (t *position.Tracker, err error) {
	retryWhileLocked(ctx, func() bool {
		t, err = position.Open(c.groupsDir, group, name, c.output.options.Owner)
		return is[*position.LockedError](err)
	})
	return t, err
}

// openCursor opens the cursor at the group's saved position. A new group has none, so
// it uses the start option.
func (g *group) openCursor(ctx context.Context, rd *reader.Reader) (err error) {
	match := reader.Pattern(g.name)
	if g.tracker.IsNew() {
		start := g.settings.Start
		if start.Kind() == settings.StartDefault {
			start = settings.Beginning()
		}
		g.log.Info("starting new group", "group", g.settings.Group, "subscription", g.name,
			"begins_at", start.String(), "position", g.tracker.Path())
		if g.cursor, err = rd.Cursor(match, startOf(start, reader.Beginning), g.settings.Replay); err != nil {
			return err
		}
		// The start time can be in the future. Saving the current position would then
		// make a restarted group read records from before that time, so wait for the
		// first matching record.
		g.awaitingStartTime = g.settings.Start.Kind() == settings.StartTime
		if g.awaitingStartTime {
			return nil
		}
		if err := g.tracker.Reset(position.Place(g.cursor.Place())); err != nil {
			return positionFault("create group "+g.settings.Group, g.tracker.Path(), err)
		}
		return nil
	}
	next := g.tracker.Next()
	g.cursor, err = rd.Cursor(match, reader.Start{Kind: reader.At, At: reader.Place(next)}, g.settings.Replay)
	if is[*reader.Problem](err) || is[*reader.PositionError](err) {
		return &positionMismatchError{path: g.tracker.Path(), next: next, cause: err}
	}
	if err != nil {
		return err
	}
	return g.verifyLastRecord(ctx, next)
}

// verifyLastRecord checks that the last delivered record is still in the file. This
// detects a file that was recreated or restored from an older backup.
func (g *group) verifyLastRecord(ctx context.Context, next position.Place) error {
	last, ok := g.tracker.Last()
	if !ok {
		return nil
	}
	r, err := g.cursor.Read(ctx, reader.Place(last.Place))
	p, problem := errors.AsType[*reader.Problem](err)
	switch {
	case problem && p.Kind == reader.Gone && last.Created != next.Created, problem && p.Kind == reader.Damage:
		return nil // the record cannot be compared, but later records are still readable
	case problem, is[*reader.PositionError](err):
		return &positionMismatchError{path: g.tracker.Path(), next: next, cause: err}
	case err != nil:
		return err
	case r.Sequence != last.Sequence || r.Time != last.Time:
		return &positionMismatchError{path: g.tracker.Path(), next: next, cause: fmt.Errorf("the last record that was read, sequence %d at %v, has been replaced", last.Sequence, last.Place)}
	}
	return nil
}

// positionMismatchError reports that a saved position does not match the stream files.
type positionMismatchError struct {
	path  string
	next  position.Place
	cause error
}

func (e *positionMismatchError) Error() string {
	return fmt.Sprintf("the group's position, %v, does not match the stream files: %v", e.next, e.cause)
}

func (e *positionMismatchError) Unwrap() error { return e.cause }

// fix returns advice on how to start the group again, and how to avoid the likely causes.
func (e *positionMismatchError) fix() string {
	fix := "restore the original stream files, or remove " + e.path + " to reset the group"
	if p, ok := errors.AsType[*reader.Problem](e.cause); ok && p.Kind == reader.Gone {
		fix += "; if rotation deleted the file, raise the writer's rotate.keep"
	}
	return fix + "; if a power failure lost unsynced records, keep the default fsync: each on the writer"
}

// groupFault is like faultOf, but also recognizes errors about a consumer group's saved
// position and adds a fix for them.
func groupFault(op string, err error) *core.Fault {
	f := &core.Fault{Code: core.FaultConflict, Message: op + ": " + err.Error()}
	var fix string
	var mismatch *positionMismatchError
	var corrupt *position.CorruptError
	switch {
	case errors.As(err, &mismatch):
		fix = mismatch.fix()
	case is[*position.LockedError](err):
		fix = "stop the other reader, or use another group"
	case errors.As(err, &corrupt):
		f.Code, fix = core.FaultInvalid, corrupt.Fix
	case is[*position.NameError](err):
		f.Code, fix = core.FaultInvalid, groupFix
	default:
		return faultOf(op, err)
	}
	f.Diagnostics = []core.Diagnostic{{Path: "group", Fix: fix}}
	return f
}

// positionFault is like groupFault, for an operation on the position file or directory
// at path. If the error comes from the file system, the fault points the user to the
// "groups" setting, which chooses that directory.
func positionFault(op, path string, err error) *core.Fault {
	f := groupFault(op, err)
	if len(f.Diagnostics) > 0 && f.Diagnostics[0].Path == "group" || is[*position.RecreatedError](err) {
		return f
	}
	if syserr.Is(err, syscall.ENOTDIR) {
		f.Code = core.FaultInvalid
	}
	f.Message = op
	f.Diagnostics = []core.Diagnostic{{
		Path: "settings.groups", Message: err.Error(),
		Fix: "let this user create directories and files at " + path + " and check for free disk space, or set groups to another directory",
	}}
	return f
}

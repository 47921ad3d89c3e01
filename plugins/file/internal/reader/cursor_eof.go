// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
)

// tailGrace is how long an incomplete record must stay unchanged before it is reported
// as torn or damaged. It allows for a write in progress.
const tailGrace = 50 * time.Millisecond

// missingGrace is how long the active file must be missing before that is reported. It
// outlasts a rotation.
const missingGrace = time.Second

// pauseIfCaughtUp pauses a replay and reports true if no records follow the current
// batch. Deciding this before the batch is delivered keeps the replay from reading
// records that the batch's handlers publish.
func (c *Cursor) pauseIfCaughtUp(ctx context.Context) bool {
	if c.hasMoreData() {
		return false
	}
	f, err := c.r.probe(ctx, c.src, c.off, forceRead)
	if err != nil || f.final || f.kind != foundEOF && f.kind != foundEndMark {
		return false
	}
	sealed, _, err := c.r.checkSealed(c.src, forceRead)
	c.paused = err == nil && !sealed
	return c.paused
}

// hasMoreData reports whether the last known file size leaves room for more than an end
// mark after the cursor.
func (c *Cursor) hasMoreData() bool {
	c.r.cache.mu.Lock()
	defer c.r.cache.mu.Unlock()
	return c.src.size-c.off > int64(format.EndLen)
}

// handleEOF handles the end of the active file. It reports a bad tail, an end mark or
// the end of a replay, and otherwise waits for a change.
func (c *Cursor) handleEOF(ctx context.Context, gen uint64, f *probeResult, b *Batch) error {
	if f.kind == foundDamage && c.reportedDamage != c.off || f.kind == foundPartial && c.replay {
		if wait, err := c.waitForStableTail(ctx, gen, f); wait || err != nil {
			return err
		}
	}
	switch {
	case f.kind == foundDamage, f.kind == foundPartial && c.replay:
		if err := c.reportTail(f, b); err != nil {
			return err
		}
	case f.kind == foundEndMark && !c.replay && c.reportedEnd != c.off:
		c.reportedEnd = c.off
		b.Ended = true
	}
	if c.replay {
		b.CaughtUp, c.paused = true, true
	}
	if b.empty() {
		return c.r.watcher.wait(ctx, c.closed, gen)
	}
	return nil
}

// waitForStableTail waits for an incomplete or damaged tail to change. It returns false
// without waiting once the tail has been unchanged for tailGrace.
func (c *Cursor) waitForStableTail(ctx context.Context, gen uint64, f *probeResult) (bool, error) {
	now := time.Now()
	if u := &c.tailWait; u.off != c.off || u.size != f.size {
		*u = tailWait{off: c.off, size: f.size, until: now.Add(c.r.tailGrace)}
	}
	if !now.Before(c.tailWait.until) {
		return false, nil
	}
	return true, c.waitUntil(ctx, gen, c.tailWait.until)
}

// waitUntil waits for a file change or the deadline. At the deadline it starts a new
// generation, so that the next probe rereads the file.
func (c *Cursor) waitUntil(ctx context.Context, gen uint64, until time.Time) error {
	short, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	err := c.r.watcher.wait(short, c.closed, gen)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		c.r.watcher.wake()
		return nil
	}
	return err
}

// reportTail adds a problem for a torn or damaged tail to b, once per offset. A live
// cursor does not report a torn tail of the active file, because a writer can still
// complete or replace it.
func (c *Cursor) reportTail(f *probeResult, b *Batch) error {
	if c.reportedDamage == c.off || f.problem == nil {
		return nil
	}
	damage, err := index.CheckTail(c.src.file, f.size, c.src.header, c.off)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil // the file was truncated after the probe
	}
	if err != nil {
		return fmt.Errorf("check the end of %s: %w", c.src.file.Path, err)
	}
	last := c.replay || f.final
	if damage == nil && !last {
		return nil
	}
	p := *f.problem
	switch {
	case damage == nil:
		p.Kind = TornTail
	case f.kind == foundPartial:
		p.Kind, p.Reason = Damage, damage.Reason
	}
	if last {
		p.Skipped = f.size - p.Offset
	}
	c.reportedDamage = c.off
	b.Problems = append(b.Problems, &p)
	return nil
}

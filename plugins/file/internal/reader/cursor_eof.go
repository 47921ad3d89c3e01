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

// tailGrace is how long an incomplete last record must stay unchanged before it is
// reported as a [Problem]. The delay lets a write in progress finish.
const tailGrace = 50 * time.Millisecond

// missingGrace is how long the file at the stream's path must be missing before that is
// reported. The file is also missing during a rotation, but for much less time.
const missingGrace = time.Second

// pauseIfCaughtUp pauses a replay cursor and reports true if no records follow the
// current batch. Deciding this before the batch is delivered keeps the cursor from
// reading records that the batch's handlers publish.
func (c *Cursor) pauseIfCaughtUp(ctx context.Context) bool {
	if c.hasMoreData() {
		return false
	}
	probed, err := c.r.probe(ctx, c.src, c.off, forceRead)
	if err != nil || probed.sealed || probed.kind != foundEOF && probed.kind != foundEndMark {
		return false
	}
	sealed, _, err := c.r.checkSealed(c.src, forceRead)
	c.paused = err == nil && !sealed
	return c.paused
}

// hasMoreData reports whether more records follow the cursor, judging by the last known
// file size. It ignores the last format.EndLen bytes, which could be just the
// end-of-stream record.
func (c *Cursor) hasMoreData() bool {
	c.r.cache.mu.Lock()
	defer c.r.cache.mu.Unlock()
	return c.src.size-c.off > int64(format.EndLen)
}

// handleEOF handles the end of the stream's newest file. It reports an incomplete or
// corrupt last record, an end-of-stream record or the end of a replay in b. If there is
// nothing to report, it waits for the file to change.
func (c *Cursor) handleEOF(ctx context.Context, epoch uint64, probed *probeResult, b *Batch) error {
	if probed.kind == foundDamage && c.reportedDamageAt != c.off || probed.kind == foundPartial && c.replay {
		if wait, err := c.waitForStableTail(ctx, epoch, probed); wait || err != nil {
			return err
		}
	}
	switch {
	case probed.kind == foundDamage, probed.kind == foundPartial && c.replay:
		if err := c.reportBadTail(probed, b); err != nil {
			return err
		}
	case probed.kind == foundEndMark && !c.replay && c.reportedEndAt != c.off:
		c.reportedEndAt = c.off
		b.Ended = true
	}
	if c.replay {
		b.CaughtUp, c.paused = true, true
	}
	if b.empty() {
		return c.waitAtEnd(ctx, epoch)
	}
	return nil
}

// waitForStableTail waits for a writer to finish the incomplete or corrupt bytes at the
// end of the file. Once those bytes have been unchanged for tailGrace, it returns false
// without waiting.
func (c *Cursor) waitForStableTail(ctx context.Context, epoch uint64, probed *probeResult) (bool, error) {
	now := time.Now()
	if u := &c.tailWait; u.off != c.off || u.size != probed.size {
		*u = tailWait{off: c.off, size: probed.size, deadline: now.Add(c.r.tailGrace)}
	}
	if !now.Before(c.tailWait.deadline) {
		return false, nil
	}
	return true, c.waitUntil(ctx, epoch, c.tailWait.deadline)
}

// waitUntil waits for a file change or the deadline. At the deadline it wakes the
// [watcher] as if the file had changed, so that the next read does not reuse a cached
// end-of-file result.
func (c *Cursor) waitUntil(ctx context.Context, epoch uint64, deadline time.Time) error {
	waitCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := c.r.watcher.wait(waitCtx, c.closed, epoch)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		c.r.watcher.wake()
		return nil
	}
	return err
}

// reportBadTail adds a problem to b if the file ends with an incomplete or corrupt
// record, once per offset. A cursor that waits for new records does not report an
// incomplete record in the newest file, because a writer can still complete or replace
// it.
func (c *Cursor) reportBadTail(probed *probeResult, b *Batch) error {
	if c.reportedDamageAt == c.off || probed.problem == nil {
		return nil
	}
	damage, err := index.CheckTail(c.src.file, probed.size, c.src.header, c.off)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil // the file was truncated since it was last read
	}
	if err != nil {
		return fmt.Errorf("check the end of %s: %w", c.src.file.Path, err)
	}
	skipRest := c.replay || probed.sealed
	if damage == nil && !skipRest {
		return nil
	}
	p := *probed.problem
	switch {
	case damage == nil:
		p.Kind = TornTail
	case probed.kind == foundPartial:
		p.Kind, p.Reason = Damage, damage.Reason
	}
	if skipRest {
		p.Skipped = probed.size - p.Offset
	}
	c.reportedDamageAt = c.off
	b.Problems = append(b.Problems, &p)
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// checkSealed reports whether s is sealed, which means that the stream's path now
// refers to another file and s cannot grow. The result missing is true if the path has
// no file.
//
// It checks the file system at most once per epoch, the period between two wakes of the
// [watcher]. Passing forceRead as the epoch always checks.
func (r *Reader) checkSealed(s *source, epoch uint64) (sealed, missing bool, err error) {
	c := &r.cache
	c.mu.Lock()
	sealed, missing = s.sealed, s.missing
	checked := s.nextCheckEpoch > epoch
	c.mu.Unlock()
	if sealed || checked {
		return sealed, missing, nil
	}
	if epoch == forceRead {
		epoch = r.watcher.epoch()
	}
	id, err := segment.IdentifyPath(r.path)
	missing = errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return false, false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.sealed = s.sealed || !missing && id != s.file.ID
	s.missing, s.nextCheckEpoch = missing, epoch+1
	return s.sealed, missing, nil
}

// handleMissing is called while the stream's path has no file. It waits up to
// missingGrace for one to appear, and then adds a problem to b.
func (c *Cursor) handleMissing(ctx context.Context, epoch uint64, b *Batch) error {
	now := time.Now()
	if c.missingWait.deadline.IsZero() {
		c.missingWait.deadline = now.Add(missingGrace)
	}
	if now.Before(c.missingWait.deadline) {
		return c.waitUntil(ctx, epoch, c.missingWait.deadline)
	}
	c.missingWait.reported = true
	b.Problems = append(b.Problems, &Problem{
		Kind: Gone, Path: c.r.path, Offset: c.off, Reason: "the file was removed or renamed; the next one at its path is read from its beginning",
	})
	return nil
}

// nextSegment moves the cursor from the end of a rotated file to the start of the
// stream's next file.
func (c *Cursor) nextSegment(ctx context.Context, epoch uint64, probed *probeResult, b *Batch) error {
	if err := c.reportBadTail(probed, b); err != nil {
		return err
	}
	next, problems, err := c.r.openSuccessor(c.src, c.off)
	if err != nil {
		return err
	}
	b.Problems = append(b.Problems, problems...)
	if next != nil {
		if next.header.Created != c.filter.created {
			c.filter.minOffset = 0
		}
		c.moveTo(next, format.HeaderSize)
		return nil
	}
	return c.waitForFile(ctx, epoch, b)
}

// waitForFile is called when the cursor has no file to read. A replay cursor then
// reports that it has reached the end. Any other cursor waits for a file to appear.
func (c *Cursor) waitForFile(ctx context.Context, epoch uint64, b *Batch) error {
	if c.replay {
		b.CaughtUp, c.paused = true, true
	}
	if b.empty() {
		return c.waitAtEnd(ctx, epoch)
	}
	return nil
}

// openSuccessor opens the stream's next file after s, or returns nil if none exists
// yet. The caller must release it. The problems describe missing or unreadable files in
// between, or the replacement of s. off is the cursor's offset in s, for those reports.
func (r *Reader) openSuccessor(s *source, off int64) (*source, []*Problem, error) {
	if next := r.openNextByName(s); next != nil {
		return next, nil, nil
	}
	list, err := segment.List(r.path)
	if err != nil {
		return nil, nil, err
	}
	var problems []*Problem
	number := r.segmentNumber(s)
	rest := segmentsFrom(list, number)
	if i, listed := indexOfFile(list, number, s.file.ID); listed {
		number, rest = list[i].Number, list[i+1:]
	} else if len(rest) > 0 && rest[0].Number == number || len(rest) == 0 && len(list) > 0 {
		if len(rest) == 0 {
			rest = list
		}
		problems = append(problems, &Problem{Kind: Replaced, Path: r.path, Offset: off, Reason: "the file was replaced; reading continues at its beginning"})
		number = rest[0].Number - 1
	}
	for _, seg := range rest {
		if missing := seg.Number - number - 1; missing > 0 {
			problems = append(problems, goneProblem(r.path, number+1, missing))
		}
		number = seg.Number
		next, err := r.openListedSegment(seg)
		if p := unreadableProblem(seg, err); p != nil {
			problems = append(problems, p)
			continue
		}
		if next == nil {
			problems = nil
		}
		return next, problems, err
	}
	return nil, nil, nil
}

// openNextByName opens the rotated file that follows s without listing the directory,
// which can be large. It returns nil if s does not have its expected rotated name or
// the next file cannot be opened.
func (r *Reader) openNextByName(s *source) *source {
	number := r.segmentNumber(s)
	id, err := segment.IdentifyPath(segment.RotatedPath(r.path, number))
	if err != nil || id != s.file.ID {
		return nil
	}
	next, err := r.openSource(segment.Segment{Number: number + 1, Path: segment.RotatedPath(r.path, number+1)})
	if err != nil {
		return nil // the caller falls back to listing the directory
	}
	return next
}

// indexOfFile returns the index in list of the file with the given id. It tries the
// expected segment number first.
func indexOfFile(list []segment.Segment, number uint64, id segment.ID) (int, bool) {
	isSameFile := func(seg segment.Segment) bool {
		current, err := segment.IdentifyPath(seg.Path)
		return err == nil && current == id
	}
	expected := len(list) - len(segmentsFrom(list, number))
	if expected < len(list) && isSameFile(list[expected]) {
		return expected, true
	}
	for i, seg := range slices.Backward(list) {
		if isSameFile(seg) {
			return i, true
		}
	}
	return 0, false
}

// unreadableProblem returns a Problem if err means that the rotated file seg is not a
// stream file, which retrying cannot fix. Otherwise it returns nil.
func unreadableProblem(seg segment.Segment, err error) *Problem {
	notStream, ok := errors.AsType[*segment.NotStreamError](err)
	if !ok || seg.Active {
		return nil
	}
	return &Problem{Kind: Damage, Path: seg.Path, Offset: notStream.Offset, Reason: notStream.Reason + "; reading continues in the next file"}
}

// openListedSegment opens a file that [segment.List] returned. It returns nil, nil if
// the file has since been renamed or is still being created.
func (r *Reader) openListedSegment(seg segment.Segment) (*source, error) {
	open := r.openSource
	if seg.Active {
		open = func(segment.Segment) (*source, error) { return r.openActive() }
	}
	s, err := open(seg)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if notStream, ok := errors.AsType[*segment.NotStreamError](err); ok && notStream.Short && seg.Active {
		return nil, nil
	}
	if err == nil && r.segmentNumber(s) != seg.Number {
		r.release(s)
		return nil, nil
	}
	return s, err
}

// segmentsFrom returns the segments in list that have the given number or a higher one.
func segmentsFrom(list []segment.Segment, number uint64) []segment.Segment {
	for i, seg := range list {
		if seg.Number >= number {
			return list[i:]
		}
	}
	return nil
}

// goneProblem returns the Problem for a run of consecutive rotated files that are missing,
// given the number of the oldest one and how many there are.
func goneProblem(path string, first, count uint64) *Problem {
	return &Problem{
		Kind: Gone, Path: segment.RotatedPath(path, first),
		Reason: fmt.Sprintf("%d files, starting with this one, were removed before they were read; reading continues in the next one", count),
	}
}

// openActive opens the stream's newest file, which the caller must release. It retries
// if a rotation happens meanwhile, so that the file's [segment.Segment] number is
// correct.
func (r *Reader) openActive() (*source, error) {
	for range math.MaxInt8 {
		list, err := segment.List(r.path)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, &fs.PathError{Op: "open", Path: r.path, Err: fs.ErrNotExist}
		}
		seg := list[len(list)-1]
		s, err := r.openSource(seg)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		relisted, listErr := segment.List(r.path)
		if listErr == nil && err == nil && len(relisted) > 0 && relisted[len(relisted)-1] == seg {
			return s, nil
		}
		if err == nil {
			r.release(s)
		}
		if listErr != nil {
			return nil, listErr
		}
	}
	return nil, fmt.Errorf("open %s: it is rotated faster than it can be opened", r.path)
}

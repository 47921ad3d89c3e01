// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"bytes"
	"context"
	"errors"
	"io/fs"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// handleChange reports that the cursor's file was rewritten or truncated, and
// repositions the cursor.
func (c *Cursor) handleChange(probed *probeResult, b *Batch) error {
	s := c.src
	c.r.invalidate(s)
	p := &Problem{Kind: probed.change.kind, Path: s.file.Path, Offset: c.off, Reason: probed.change.reason}
	b.Problems = append(b.Problems, p)
	c.filter = startFilter{}
	sealed, _, err := c.r.checkSealed(s, forceRead)
	if err != nil {
		return err
	}
	if sealed {
		next, missing, err := c.r.openSuccessor(s, c.off)
		if err != nil {
			return err
		}
		b.Problems = append(b.Problems, missing...)
		p.Reason += "; reading continues in the next file"
		c.moveTo(next, format.HeaderSize)
		return nil
	}
	if probed.change.kind == Shrunk && probed.size >= format.HeaderSize {
		resume, err := c.r.resumeAfterTruncation(s)
		if err != nil {
			return err
		}
		if resume.src != nil {
			p.Reason += "; reading continues at its end"
			c.startAt(resume)
			return nil
		}
	}
	p.Reason += "; reading continues at the beginning"
	c.moveTo(nil, c.off)
	return nil
}

// reopen moves the cursor to the start of the stream's newest file. If there is no file
// yet, it waits for one.
func (c *Cursor) reopen(ctx context.Context, epoch uint64, b *Batch) error {
	s, err := c.r.openActive()
	if err == nil {
		c.moveTo(s, format.HeaderSize)
		return nil
	}
	notStream, ok := errors.AsType[*segment.NotStreamError](err)
	switch {
	case ok && !notStream.Short && c.reportedDamageAt != 0:
		c.reportedDamageAt = 0
		b.Problems = append(b.Problems, &Problem{Kind: Replaced, Path: c.r.path, Offset: notStream.Offset, Reason: notStream.Reason + "; reading waits for a stream file"})
	case !ok && !errors.Is(err, fs.ErrNotExist):
		return err
	}
	return c.waitForFile(ctx, epoch, b)
}

// resumeAfterTruncation returns the new end of a truncated file, if its remaining
// contents are unchanged. Otherwise it returns a zero startPoint.
func (r *Reader) resumeAfterTruncation(s *source) (startPoint, error) {
	current, err := r.openActive()
	if errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*segment.NotStreamError)) {
		return startPoint{}, nil
	}
	if err != nil {
		return startPoint{}, err
	}
	same, err := r.hasSamePrefix(s, current)
	if err != nil || !same {
		r.release(current)
		return startPoint{}, err
	}
	off, err := r.boundaryNearEnd(current)
	if err != nil {
		r.release(current)
		return startPoint{}, err
	}
	return r.skipToEnd(current, off)
}

// hasSamePrefix reports whether a truncated file still has its earlier contents. s is
// the file as it was opened earlier, and the other argument is the same path opened again.
// Both must be the same file, and its bytes must match the last cached [chunk] of s that
// starts before the new end.
func (r *Reader) hasSamePrefix(s, current *source) (bool, error) {
	if current.key() != s.key() {
		return false, nil
	}
	size, change, err := current.stat()
	if err != nil || change != nil {
		return false, err
	}
	r.cache.mu.Lock()
	var cached *chunk
	for _, c := range s.chunks {
		if c.off < size && len(c.buf) > 0 {
			cached = c
		}
	}
	r.cache.mu.Unlock()
	if cached == nil {
		return true, nil
	}
	want := cached.buf[:min(int64(len(cached.buf)), size-cached.off)]
	got := make([]byte, len(want))
	if err := current.readFull(got, cached.off); err != nil {
		return false, err
	}
	return bytes.Equal(got, want), nil
}

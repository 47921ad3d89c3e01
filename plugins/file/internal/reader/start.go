// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// Cursor opens a cursor for the keys that match m, positioned at s. A replay stops at
// the end of the stream, and a live cursor waits for new records. If s is past the end,
// the error is a *[PositionError].
func (r *Reader) Cursor(m Match, s Start, replay bool) (*Cursor, error) {
	c := &Cursor{r: r, match: m, replay: replay, closed: make(chan struct{})}
	at, err := r.findStart(m, s)
	if err != nil {
		return nil, err
	}
	c.startAt(at)
	r.mu.Lock()
	closed := r.closed
	if !closed {
		r.cursors[c] = struct{}{}
		r.cursorCount.Add(1)
	}
	r.mu.Unlock()
	if closed {
		c.Close()
		return nil, ErrClosed
	}
	return c, nil
}

// Seek moves the cursor to s. A replay that had stopped at the end of the stream starts
// reading again. On error the cursor does not move.
func (c *Cursor) Seek(ctx context.Context, s Start) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkOpen(ctx); err != nil {
		return err
	}
	at, err := c.r.findStart(c.match, s)
	if err != nil {
		return err
	}
	c.startAt(at)
	return nil
}

// startPoint is the file and offset that a [Start] resolves to. It owns a reference to
// src.
type startPoint struct {
	src       *source
	off       int64
	filter    startFilter
	atEndMark bool       // the end-of-stream record is at off; the cursor ignores it and waits for new records
	problems  []*Problem // problems to report before any records
}

// startAt moves the cursor to p and takes over p's reference to its file.
func (c *Cursor) startAt(p startPoint) {
	c.moveTo(p.src, p.off)
	c.filter, c.paused, c.pendingProblems, c.tailWait = p.filter, false, p.problems, tailWait{}
	if p.atEndMark {
		c.reportedEndAt = p.off
	}
	c.shareProgress(false)
}

// findStart returns the file and offset at which a cursor for m starts.
func (r *Reader) findStart(m Match, s Start) (startPoint, error) {
	switch s.Kind {
	case Beginning:
		return r.findOldest()
	case End:
		return r.findEnd()
	case Sequence:
		return r.findSequence(m, s.Sequence)
	case Time:
		return r.findTime(m, s.Time)
	case At:
		return r.findPlace(m, s.At)
	}
	return startPoint{}, fmt.Errorf("start of kind %d", s.Kind)
}

// findOldest returns the start of the stream's oldest readable file.
func (r *Reader) findOldest() (startPoint, error) {
	for {
		start := startPoint{off: format.HeaderSize}
		list, err := segment.List(r.path)
		if err != nil {
			return start, err
		}
		for len(list) > 0 && !list[0].Active {
			start.src, err = r.openSource(list[0])
			p := unreadableProblem(list[0], err)
			if p == nil {
				break
			}
			start.problems, list = append(start.problems, p), list[1:]
		}
		if len(list) == 0 || list[0].Active {
			start.src, err = r.openActive()
			return start, err
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return start, err
		}
	}
}

// findEnd returns the current end of the stream's newest file.
func (r *Reader) findEnd() (startPoint, error) {
	s, err := r.openActive()
	if err != nil {
		return startPoint{}, err
	}
	off, err := r.boundaryNearEnd(s)
	if err != nil {
		r.release(s)
		return startPoint{}, err
	}
	return r.skipToEnd(s, off)
}

// boundaryNearEnd returns an offset between two records, near the end of s.
func (r *Reader) boundaryNearEnd(s *source) (int64, error) {
	size, change, err := s.stat()
	if err != nil || change != nil {
		return format.HeaderSize, err
	}
	r.cache.mu.Lock()
	last := s.lastProbe
	r.cache.mu.Unlock()
	if near := size - last.off; last.kind != foundChunk && last.kind != foundChange && 0 <= near && near <= int64(s.header.Interval) {
		return last.off, nil
	}
	var t *index.Tail
	err = s.retryIfShrunk(size, func(size int64) error {
		t, err = index.FindTail(s.file, size, s.header)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("find the end of %s: %w", s.file.Path, err)
	}
	return t.End, nil
}

// retryIfShrunk calls read with the file size, and retries if the file shrank
// meanwhile. That happens when a new writer truncates an incomplete last record.
func (s *source) retryIfShrunk(size int64, read func(size int64) error) error {
	err := read(size)
	for errors.Is(err, io.ErrUnexpectedEOF) {
		newSize, change, statErr := s.stat()
		if statErr != nil || change != nil || newSize >= size {
			return err
		}
		size = newSize
		err = read(size)
	}
	return err
}

// skipToEnd reads from off, which must be between two records, to the current end of s,
// and returns that point. A cursor that starts there ignores an existing end-of-stream
// record. If the last record is incomplete, the cursor delivers it once it is complete.
// On error, skipToEnd releases s.
func (r *Reader) skipToEnd(s *source, off int64) (startPoint, error) {
	for {
		probed, err := r.probe(context.Background(), s, off, forceRead)
		if err != nil {
			r.release(s)
			return startPoint{}, err
		}
		if probed.chunk != nil {
			off = probed.chunk.next
			continue
		}
		start := startPoint{src: s, off: off, atEndMark: probed.kind == foundEndMark}
		if probed.kind == foundDamage {
			start.filter = startFilter{minOffset: probed.size, created: s.header.Created}
		}
		return start, nil
	}
}

// findPlace returns the start point for the first record at or after the location p.
func (r *Reader) findPlace(m Match, p Place) (startPoint, error) {
	s, err := r.openByCreated(p.Created)
	if err != nil {
		return startPoint{}, err
	}
	start, err := r.alignToRecord(m, s, max(p.Offset, format.HeaderSize))
	if err != nil {
		r.release(s)
	}
	return start, err
}

func (r *Reader) alignToRecord(m Match, s *source, off int64) (startPoint, error) {
	size, _, err := s.stat()
	if err != nil {
		return startPoint{}, err
	}
	if size < off {
		return startPoint{}, &PositionError{Path: s.file.Path, Key: m.String(), Offset: off, Size: size}
	}
	start := startPoint{src: s, off: off}
	probed, err := r.probe(context.Background(), s, off, forceRead)
	if err != nil || probed.kind != foundDamage && (probed.chunk == nil || probed.chunk.off != off || len(probed.chunk.damaged) == 0 || probed.chunk.damaged[0].at > 0) {
		return start, err
	}
	t, err := index.FindTail(s.file, off, s.header)
	if err != nil {
		return startPoint{}, fmt.Errorf("find the record at offset %d of %s: %w", off, s.file.Path, err)
	}
	if t.End < off && t.Damage == nil {
		start.off, start.filter = t.End, startFilter{minOffset: off, created: s.header.Created}
	}
	return start, nil
}

// openByCreated opens the stream's file that has the given creation time. The caller
// must release it. The error is a *Problem if that file no longer exists.
func (r *Reader) openByCreated(created int64) (*source, error) {
	r.mu.Lock()
	for key, s := range r.sources {
		if key.created == created {
			s.refs++
			r.mu.Unlock()
			return s, nil
		}
	}
	r.mu.Unlock()
	list, err := segment.List(r.path)
	if err != nil {
		return nil, err
	}
	for i := len(list) - 1; i >= 0; i-- {
		s, err := r.openSource(list[i])
		switch {
		case err != nil && errors.Is(err, fs.ErrNotExist), unreadableProblem(list[i], err) != nil:
			continue
		case err != nil:
			return nil, err
		case s.header.Created == created:
			return s, nil
		}
		older := s.header.Created < created
		r.release(s)
		if older {
			break
		}
	}
	return nil, &Problem{Kind: Gone, Path: r.path, Reason: fmt.Sprintf("the file created at %d (ms) no longer exists", created)}
}

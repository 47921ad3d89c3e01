// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/longshore-go/longshore/plugins/file/internal/index"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// search finds a start position across the segments of a stream. It visits the newest
// first, because most positions are recent.
type search struct {
	r     *Reader
	match startPoint // the oldest match so far
	end   startPoint // the end of the active file, used if nothing matches
	// skipped lists the unreadable segments older than the match.
	skipped []*Problem
}

// searchFunc searches one segment. It returns true if older ones can be skipped.
type searchFunc func(s *source, size int64) (index.SearchResult, bool, error)

// run calls find for each segment, newest first, until find returns true.
func (sr *search) run(find searchFunc) error {
	s, err := sr.r.openActive()
	if err != nil {
		return err
	}
	number := sr.r.segmentNumber(s)
	enough, err := sr.visit(s, find)
	if enough || err != nil {
		return err
	}
	list, err := segment.List(sr.r.path)
	if err != nil {
		return err
	}
	for i := len(list) - 1; i >= 0 && !enough; i-- {
		if list[i].Number >= number {
			continue
		}
		s, err := sr.r.acquire(list[i])
		if errors.Is(err, fs.ErrNotExist) {
			return nil // this segment and all older ones were removed
		}
		if p := unreadableProblem(list[i], err); p != nil {
			sr.skipped = append(sr.skipped, p)
			continue
		}
		if err != nil {
			return err
		}
		if enough, err = sr.visit(s, find); err != nil {
			return err
		}
	}
	return nil
}

// visit searches s and releases the caller's reference. It keeps its own reference if s
// becomes sr.match or sr.end.
func (sr *search) visit(s *source, find searchFunc) (bool, error) {
	defer sr.r.release(s)
	size, change, err := s.stat()
	if err != nil {
		return false, err
	}
	if change != nil {
		return false, &Problem{Kind: change.kind, Path: s.file.Path, Reason: change.reason}
	}
	var found index.SearchResult
	var enough bool
	err = s.retryIfShrunk(size, func(size int64) error {
		found, enough, err = find(s, size)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("search %s: %w", s.file.Path, err)
	}
	keep := &sr.match
	if !found.OK {
		if keep = &sr.end; keep.src != nil {
			return enough, nil
		}
	} else {
		sr.skipped = nil // the cursor will reach and report the newer segments itself
	}
	sr.release(keep)
	sr.r.retain(s)
	*keep = startPoint{src: s, off: found.Offset}
	return enough, nil
}

// release drops b's source reference, if any, and clears b.
func (sr *search) release(b *startPoint) {
	if b.src != nil {
		sr.r.release(b.src)
		*b = startPoint{}
	}
}

// retain adds a reference to s.
func (r *Reader) retain(s *source) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.refs++
}

// findSequence locates the key's first record with a sequence of at least seq.
func (r *Reader) findSequence(m Match, seq uint64) (startPoint, error) {
	switch {
	case !m.Exact():
		return startPoint{}, &PositionError{Path: r.path, Key: m.String(), Sequence: seq, Reason: "sequences are counted per key: name one key, or start at a time"}
	case seq <= 1:
		return r.findStart(m, Start{})
	}
	var last uint64
	sr := &search{r: r}
	err := sr.run(func(s *source, size int64) (index.SearchResult, bool, error) {
		found, err := index.FindSequence(s.file, size, s.header, m.text, seq)
		if err != nil || !found.OK {
			last = max(last, found.Last)
			return found, found.Last > 0, err
		}
		return found, found.Sequence == seq, nil
	})
	return sr.result(err, startFilter{sequence: seq}, func() error {
		if seq == last+1 {
			return nil
		}
		return &PositionError{Path: r.path, Key: m.text, Sequence: seq, Last: last}
	})
}

// findTime locates the first matching record later than ms.
func (r *Reader) findTime(m Match, ms int64) (startPoint, error) {
	sr := &search{r: r}
	err := sr.run(func(s *source, size int64) (index.SearchResult, bool, error) {
		found, err := index.FindTime(s.file, size, s.header, func(key []byte) bool { return m.Has(string(key)) }, ms)
		return found, s.header.Created <= ms, err
	})
	return sr.result(err, startFilter{time: ms, timed: true}, func() error { return nil })
}

// result returns the match. Without a match it returns the end of the stream, unless
// checkPastEnd returns an error.
func (sr *search) result(err error, from startFilter, checkPastEnd func() error) (startPoint, error) {
	if err == nil && sr.match.src == nil {
		err = checkPastEnd()
	}
	if err != nil {
		sr.release(&sr.match)
		sr.release(&sr.end)
		return startPoint{}, err
	}
	b := sr.match
	if b.src != nil {
		sr.release(&sr.end)
	} else {
		b = sr.end
		f, err := sr.r.probe(context.Background(), b.src, b.off, forceRead)
		if err != nil {
			sr.r.release(b.src)
			return startPoint{}, err
		}
		// As with the End start, an existing end mark does not end the cursor.
		b.atEndMark = f.kind == foundEndMark
	}
	b.filter, b.problems = from, sr.skipped
	return b, nil
}

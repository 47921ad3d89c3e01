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

// search finds a start position across the files of a stream. It visits the newest file
// first, because most positions are recent.
type search struct {
	r     *Reader
	match startPoint // the oldest match so far
	end   startPoint // the end of the newest file, used if nothing matches
	// skipped lists the unreadable files that are older than the match.
	skipped []*Problem
}

// searchFunc searches one file of the stream. It returns true if older files need not
// be searched.
type searchFunc func(s *source, size int64) (index.SearchResult, bool, error)

// run calls the search function for each of the stream's files, newest first, until it returns true.
func (sr *search) run(find searchFunc) error {
	s, err := sr.r.openActive()
	if err != nil {
		return err
	}
	number := sr.r.segmentNumber(s)
	done, err := sr.visit(s, find)
	if done || err != nil {
		return err
	}
	list, err := segment.List(sr.r.path)
	if err != nil {
		return err
	}
	for i := len(list) - 1; i >= 0 && !done; i-- {
		if list[i].Number >= number {
			continue
		}
		s, err := sr.r.openSource(list[i])
		if errors.Is(err, fs.ErrNotExist) {
			return nil // this file and all older ones were removed
		}
		if p := unreadableProblem(list[i], err); p != nil {
			sr.skipped = append(sr.skipped, p)
			continue
		}
		if err != nil {
			return err
		}
		if done, err = sr.visit(s, find); err != nil {
			return err
		}
	}
	return nil
}

// visit searches the file s and releases the caller's reference to it. It takes a new
// reference if it stores s in sr.match or sr.end.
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
	var done bool
	err = s.retryIfShrunk(size, func(size int64) error {
		found, done, err = find(s, size)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("search %s: %w", s.file.Path, err)
	}
	keep := &sr.match
	if !found.OK {
		keep = &sr.end
		if keep.src != nil {
			return done, nil
		}
	} else {
		sr.skipped = nil // the cursor will reach the newer unreadable files and report them itself
	}
	sr.release(keep)
	sr.r.retain(s)
	*keep = startPoint{src: s, off: found.Offset}
	return done, nil
}

// release drops p's reference to its file, if any, and clears p.
func (sr *search) release(p *startPoint) {
	if p.src != nil {
		sr.r.release(p.src)
		*p = startPoint{}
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
	return sr.result(err, startFilter{time: ms, hasTime: true}, func() error { return nil })
}

// result returns the match. Without a match it returns the end of the stream, unless
// checkPastEnd returns an error.
func (sr *search) result(err error, filter startFilter, checkPastEnd func() error) (startPoint, error) {
	if err == nil && sr.match.src == nil {
		err = checkPastEnd()
	}
	if err != nil {
		sr.release(&sr.match)
		sr.release(&sr.end)
		return startPoint{}, err
	}
	start := sr.match
	if start.src != nil {
		sr.release(&sr.end)
	} else {
		start = sr.end
		probed, err := sr.r.probe(context.Background(), start.src, start.off, forceRead)
		if err != nil {
			sr.r.release(start.src)
			return startPoint{}, err
		}
		// Ignore an existing end-of-stream record, as a cursor that starts at [End]
		// does.
		start.atEndMark = probed.kind == foundEndMark
	}
	start.filter, start.problems = filter, sr.skipped
	return start, nil
}

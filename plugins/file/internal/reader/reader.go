// SPDX-License-Identifier: Apache-2.0

// Package reader reads the files of a stream, including the rotated ones, as one
// sequence of records. See package format for the terms.
//
// A [Reader] owns the state that all subscriptions of a path share:
//
//   - A source is one open, reference-counted file of the stream. It is sealed once the
//     writer has moved on to a newer file.
//   - A chunk is a parsed range of a source. Chunks are kept in a bounded LRU cache, so
//     that cursors can read at different speeds without blocking each other.
//   - The watcher wakes waiting cursors when a file changes. Each wake starts a new
//     epoch. A result such as "end of file" is reused only within its epoch.
//
// A [Cursor] returns the records of one key or pattern. A replay stops at the end of
// the stream, and a live cursor waits for more. [Cursor.Next] asks the cache for the
// chunk at its current offset. On a cache miss, [source.readChunkAt] reads and parses a
// new chunk. The cursor then adds the matching records to a [Batch], without copying
// their payloads. A [Counter] tells how many records a cursor has yet to return.
//
// Corrupt records are never delivered. A [Problem] reports skipped bytes, and files
// that were truncated, replaced or removed.
//
// # Caveats
//
// A retained payload pins its whole chunk in memory: [Options].Chunk bytes, or one
// larger record.
package reader

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

const (
	defaultChunk = 256 << 10
	defaultCache = 8 << 20
	// minChunk is the smallest read size, in bytes. It fits the fields before a
	// record's payload and a small index entry.
	minChunk = 1 << 10
	// maxInternedKeys bounds the table of interned keys.
	maxInternedKeys = 1 << 16
)

// Options tune a [Reader]. The zero value has the defaults.
type Options struct {
	// Poll is a fixed polling interval for waiting cursors. By default the reader polls
	// every second as a backup to notifications. Without notifications, it backs off
	// from 1 ms to 1,024 ms while the file is idle.
	Poll time.Duration
	// NoNotify disables file system notifications.
	NoNotify bool
	// Chunk is how many bytes are read at a time. The default is 256 KiB.
	Chunk int
	// Cache is the chunk cache limit in bytes. The newest chunk is kept even if it is
	// larger. The default is 8 MiB.
	Cache int64
	// Logger receives the reader's own failures. Defects in files are returned as a
	// [Problem] instead. The default discards logs.
	Logger *slog.Logger
}

// Reader reads the files of one path. It is safe for concurrent use.
type Reader struct {
	path      string
	chunkSize int
	log       *slog.Logger
	watcher   *watcher
	cache     cache
	slab      slab
	// reading is a semaphore that limits concurrent file reads. Each read can use several MiB, and more than
	// one per CPU gains little.
	reading chan struct{}

	tailGrace   time.Duration // the constant tailGrace, unless a test overrides it
	bytesParsed atomic.Int64  // total bytes parsed; only tests read it
	bytesRead   atomic.Int64  // total bytes read into chunks; only tests read it

	mu          sync.Mutex
	closed      bool
	sources     map[sourceKey]*source
	cursors     map[*Cursor]struct{}
	cursorCount atomic.Int32 // len(cursors), readable without mu

	keysMu       sync.Mutex
	internedKeys map[string]string
}

// New returns a reader for the stream at path, which must have at least one file. It
// starts a goroutine that runs until Close.
func New(path string, o Options) (*Reader, error) {
	full, err := segment.Resolve(path)
	if err != nil {
		return nil, err
	}
	list, err := segment.List(full)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("read stream file: %w", &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist})
	}
	switch f, err := segment.Open(list[len(list)-1]); {
	case errors.Is(err, fs.ErrNotExist): // the file was rotated after it was listed
	case err != nil:
		return nil, err
	default:
		if err := f.Close(); err != nil {
			return nil, fmt.Errorf("close stream file: %w", err)
		}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Chunk <= 0 {
		o.Chunk = defaultChunk
	}
	if o.Cache <= 0 {
		o.Cache = defaultCache
	}
	return &Reader{
		path: full, chunkSize: max(o.Chunk, minChunk), log: o.Logger, watcher: newWatcher(full, o),
		cache: cache{limit: o.Cache}, tailGrace: tailGrace, reading: make(chan struct{}, runtime.GOMAXPROCS(0)),
		sources: make(map[sourceKey]*source), cursors: make(map[*Cursor]struct{}), internedKeys: make(map[string]string),
	}, nil
}

// Notify wakes waiting cursors after a write, without waiting for the file system's
// notification.
func (r *Reader) Notify() { r.watcher.requestWake() }

// Close closes all cursors, whose calls return [ErrClosed], and waits for the
// reader's goroutine.
func (r *Reader) Close(ctx context.Context) error {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return nil
	}
	r.closed = true
	cursors := make([]*Cursor, 0, len(r.cursors))
	for c := range r.cursors {
		cursors = append(cursors, c)
	}
	r.mu.Unlock()
	r.watcher.close()
	for _, c := range cursors {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("close the reader of %s: %w", r.path, err)
		}
		c.Close()
	}
	return nil
}

// openSource opens the file seg and returns a counted reference to it. If the file is
// already open, it shares that [source]. The caller must pass the result to
// [Reader.release].
func (r *Reader) openSource(seg segment.Segment) (*source, error) {
	f, err := segment.Open(seg)
	if err != nil {
		return nil, err
	}
	s, err := newSource(r, f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if existing := r.sources[s.key()]; existing != nil {
		existing.refs++
		existing.number = s.number // a file's number changes if all older files were removed
		return existing, f.Close()
	}
	s.refs = 1
	r.sources[s.key()] = s
	return s, nil
}

// segmentNumber returns the number that the file s had among the stream's files when it
// was last opened. See [segment.Segment].
func (r *Reader) segmentNumber(s *source) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return s.number
}

// invalidate stops [Reader.openSource] from sharing s, because its file has changed.
func (r *Reader) invalidate(s *source) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sources[s.key()] == s {
		delete(r.sources, s.key())
	}
}

// release drops a reference to s. The last release closes the file.
func (r *Reader) release(s *source) {
	r.mu.Lock()
	s.refs--
	last := s.refs == 0
	if last && r.sources[s.key()] == s {
		delete(r.sources, s.key())
	}
	r.mu.Unlock()
	if !last {
		return
	}
	r.cache.drop(s)
	if err := s.file.Close(); err != nil {
		r.log.Warn("close stream file", "path", s.file.Path, "error", err)
	}
}

// intern returns key as a string, reusing an earlier allocation if possible.
func (r *Reader) intern(key []byte) string {
	r.keysMu.Lock()
	defer r.keysMu.Unlock()
	if s, ok := r.internedKeys[string(key)]; ok {
		return s
	}
	if len(r.internedKeys) >= maxInternedKeys {
		clear(r.internedKeys)
	}
	s := string(key)
	r.internedKeys[s] = s
	return s
}

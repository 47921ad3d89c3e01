// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"os"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// maxPending is the maximum number of records that wait for a sync. When it is reached,
// Append blocks.
const maxPending = 1 << 16

// syncer syncs the file being written to disk, in a background goroutine. One sync
// covers all writes that finished before it started.
type syncer struct {
	path     string
	interval time.Duration // time between syncs, or 0 to sync after every write
	syncFile func(*os.File) error

	mu          sync.Mutex
	syncDone    *sync.Cond // signaled after each sync
	file        *os.File
	writeCount  uint64
	syncedCount uint64 // number of writes covered by a finished sync
	pending     []pendingReceipt
	err         error

	wake            chan struct{} // requests an immediate sync
	quit            chan struct{}
	ended           chan struct{}
	syncingReceipts []pendingReceipt // the receipts that the running sync will confirm; only the goroutine uses it
}

// pendingReceipt is a record that waits to be confirmed.
type pendingReceipt struct {
	done     Done
	index    int
	sequence uint64
}

func newSyncer(path string, f *segment.File, every time.Duration) *syncer {
	s := &syncer{
		path: path, interval: every, syncFile: datasync, file: f.File,
		wake: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{}),
	}
	s.syncDone = sync.NewCond(&s.mu)
	go s.run()
	return s
}

// noteWrite tells the syncer about a finished write. The next sync calls the callback for
// each of the given records.
func (s *syncer) noteWrite(records []pendingRecord, done Done) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.pending) >= maxPending {
		s.syncDone.Wait()
	}
	s.writeCount++
	for _, r := range records {
		s.pending = append(s.pending, pendingReceipt{done: done, index: r.index, sequence: r.sequence})
	}
	if s.interval == 0 {
		s.trigger()
	}
}

func (s *syncer) trigger() {
	monitor.Signal(s.wake)
}

// flush waits until all writes are on disk.
func (s *syncer) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trigger()
	for s.err == nil && s.syncedCount < s.writeCount {
		s.syncDone.Wait()
	}
	if s.err == nil {
		return nil
	}
	return &SyncError{Path: s.path, Err: s.err}
}

// switchFile changes the file to sync. The previous file must be fully synced.
func (s *syncer) switchFile(f *segment.File) {
	s.mu.Lock()
	s.file = f.File
	s.mu.Unlock()
}

// failure returns a *SyncError if any sync has failed.
func (s *syncer) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		return nil
	}
	return &SyncError{Path: s.path, Err: s.err}
}

// stop runs a final sync, confirms the pending records and ends the goroutine.
func (s *syncer) stop() error {
	close(s.quit)
	<-s.ended
	return s.failure()
}

func (s *syncer) run() {
	defer close(s.ended)
	var tick <-chan time.Time
	if s.interval > 0 {
		t := time.NewTicker(s.interval)
		defer t.Stop()
		tick = t.C
	}
	for {
		select {
		case <-s.wake:
		case <-tick:
		case <-s.quit:
			s.sync()
			return
		}
		s.sync()
	}
}

// sync syncs the writes made so far and calls the pending callbacks.
func (s *syncer) sync() {
	s.mu.Lock()
	if s.syncedCount == s.writeCount {
		s.mu.Unlock()
		return
	}
	file, written, err := s.file, s.writeCount, s.err
	s.pending, s.syncingReceipts = s.syncingReceipts[:0], s.pending
	s.mu.Unlock()

	if err == nil { // never retry a failed sync: the kernel can report success for pages that it dropped
		err = s.syncFile(file)
	}

	s.mu.Lock()
	s.err = err
	s.syncedCount = written
	s.syncDone.Broadcast()
	s.mu.Unlock()
	for i, r := range s.syncingReceipts {
		if err != nil {
			r.done(r.index, 0, &SyncError{Path: s.path, Unknown: true, Err: err})
		} else {
			r.done(r.index, r.sequence, nil)
		}
		s.syncingReceipts[i] = pendingReceipt{}
	}
}

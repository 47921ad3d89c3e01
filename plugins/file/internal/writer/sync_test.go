// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// syncGate lets a test decide when each sync finishes and what it returns.
type syncGate struct {
	began chan struct{}
	end   chan error
}

func gateSyncs(w *Writer) *syncGate {
	h := &syncGate{began: make(chan struct{}), end: make(chan error)}
	w.syncer.mu.Lock()
	w.syncer.syncFile = func(*os.File) error {
		h.began <- struct{}{}
		return <-h.end
	}
	w.syncer.mu.Unlock()
	return h
}

// releaseAll lets the running sync and all later ones finish.
func (h *syncGate) releaseAll(w *Writer, err error) {
	w.syncer.mu.Lock()
	w.syncer.syncFile = datasync
	w.syncer.mu.Unlock()
	h.end <- err
}

func TestEachRecordIsConfirmedBySomeSync(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{Sync: SyncEach})
	h := gateSyncs(w)
	var confirmed atomic.Int64
	count := func(_ int, _ uint64, err error) {
		if err != nil {
			t.Error(err)
		}
		confirmed.Add(1)
	}
	w.Append(plain("a", "1"), count)
	<-h.began
	for range 10 { // these records are written while the first sync runs
		w.Append(plain("a", "2", "3"), count)
	}
	if got := len(messages(parse(t, path))); got != 21 {
		t.Errorf("%d records are in the file during the sync", got)
	}
	if got := confirmed.Load(); got != 0 {
		t.Errorf("%d are confirmed before any sync ended", got)
	}
	h.end <- nil
	<-h.began // one more sync covers all 20 remaining records
	if got := confirmed.Load(); got != 1 {
		t.Errorf("%d are confirmed after the first sync", got)
	}
	h.releaseAll(w, nil)
	mustClose(t, w)
	if got := confirmed.Load(); got != 21 {
		t.Errorf("%d are confirmed after the second", got)
	}
}

func TestAFailedSyncLeavesReceiptsUnknownAndEndsTheWriting(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{Sync: SyncEach, EndMark: true})
	h := gateSyncs(w)
	outcomes := make(chan error, 3)
	take := func(_ int, sequence uint64, err error) {
		if sequence != 0 {
			t.Errorf("a sequence: %d", sequence)
		}
		outcomes <- err
	}
	w.Append(plain("a", "1"), take)
	<-h.began
	w.Append(plain("a", "2"), take) // waits for a second sync, which never runs
	h.releaseAll(w, syscall.EIO)
	var failed *SyncError
	for range 2 {
		if err := <-outcomes; !errors.As(err, &failed) || !failed.Unknown || !errors.Is(err, syscall.EIO) || failed.Path != path {
			t.Errorf("got %v", err)
		}
	}
	if err := expectRefused(t, w, plain("a", "3")...); !errors.As(err, &failed) || failed.Unknown {
		t.Errorf("later: %v", err)
	}
	before := filetest.Read(t, path)
	if err := w.Close(t.Context()); !errors.As(err, &failed) {
		t.Errorf("close: %v", err)
	}
	checkBytes(t, filetest.Read(t, path), before)
	w = open(t, path, Options{})
	if got := put(t, w, plain("a", "4")...); got[0] != 3 {
		t.Errorf("after reopening: %d", got)
	}
}

func TestIntervalSyncRunsOnlyAfterWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(folder(t), "orders.ss")
		w := open(t, path, Options{Sync: SyncInterval, SyncEvery: time.Minute})
		var syncs atomic.Int64
		w.syncer.mu.Lock()
		w.syncer.syncFile = func(*os.File) error { syncs.Add(1); return nil }
		w.syncer.mu.Unlock()
		for _, step := range []struct {
			records int
			want    int64
		}{{0, 0}, {3, 1}, {0, 1}, {1, 2}} {
			for range step.records {
				put(t, w, plain("a", "1")...) // the record is confirmed without waiting for a sync
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := syncs.Load(); got != step.want {
				t.Errorf("%d syncs, want %d", got, step.want)
			}
		}
		put(t, w, plain("a", "1")...)
		mustClose(t, w)
		if got := syncs.Load(); got != 3 {
			t.Errorf("%d syncs after closing", got)
		}
	})
}

func TestFailedIntervalSyncStopsTheWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := open(t, filepath.Join(folder(t), "orders.ss"), Options{Sync: SyncInterval})
		w.syncer.mu.Lock()
		w.syncer.syncFile = func(*os.File) error { return syscall.EIO }
		w.syncer.mu.Unlock()
		put(t, w, plain("a", "1")...)
		time.Sleep(DefaultSyncEvery)
		synctest.Wait()
		var failed *SyncError
		if err := expectRefused(t, w, plain("a", "2")...); !errors.As(err, &failed) {
			t.Errorf("got %v", err)
		}
		if err := w.Close(t.Context()); !errors.As(err, &failed) {
			t.Errorf("close: %v", err)
		}
	})
}

func TestAppendWaitsWhereTooManyAreUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := open(t, filepath.Join(folder(t), "orders.ss"), Options{Sync: SyncEach})
		h := gateSyncs(w)
		var confirmed atomic.Int64
		count := func(int, uint64, error) { confirmed.Add(1) }
		w.Append(plain("a", "0"), count)
		<-h.began
		batch := plain("a", strings.Split(strings.Repeat(",", maxPending-1), ",")...)
		w.Append(batch, count)
		appended := make(chan struct{})
		go func() {
			w.Append(plain("a", "1"), count)
			close(appended)
		}()
		synctest.Wait()
		select {
		case <-appended:
			t.Error("Append did not block at the limit")
		default:
		}
		h.releaseAll(w, nil)
		<-appended
		mustClose(t, w)
		if got := confirmed.Load(); got != maxPending+2 {
			t.Errorf("%d are confirmed", got)
		}
	})
}

func TestCloseEndsWithItsContext(t *testing.T) {
	w := open(t, filepath.Join(folder(t), "orders.ss"), Options{Sync: SyncEach})
	h := gateSyncs(w)
	w.Append(plain("a", "1"), func(int, uint64, error) {})
	<-h.began
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := w.Close(ctx); err == nil {
		t.Error("Close succeeded while a sync was running")
	}
	h.releaseAll(w, nil)
	<-w.syncer.ended
}

func TestNextWriterDoesNotWaitForTheLastSync(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{Sync: SyncInterval, SyncEvery: time.Hour, EndMark: true})
	h := gateSyncs(w)
	w.Append(plain("a", "1"), func(int, uint64, error) {})
	ended := make(chan error)
	go func() { ended <- w.Close(t.Context()) }()
	<-h.began
	next, err := Open(t.Context(), path, Options{})
	if err != nil {
		t.Error(err)
	} else {
		next.Append(plain("a", "2"), func(int, uint64, error) {})
		mustClose(t, next)
	}
	h.releaseAll(w, nil)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := len(messages(parse(t, path))); got != 2 {
		t.Errorf("got %d records, want 2", got)
	}
}

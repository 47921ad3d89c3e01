// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/backoff"
)

const (
	markTimeout = 10 * time.Second
	// maxDoubt bounds the wait for a replica to send a heartbeat or be taken over. It is twice
	// the time that a takeover needs.
	maxDoubt  = 20 * time.Second
	doubtPoll = 200 * time.Millisecond
)

// marks reads and writes the crash marks of a journal. Errors are only logged, because a full disk
// must not stop messages that do not need the journal.
type marks struct {
	store    Store
	replicas shared.Membership // nil unless the journal is shared
	log      *slog.Logger
	inherits bool // at startup, the journal had crash marks of messages

	mu      sync.Mutex
	earlier map[string]int // the marks of earlier runs, if the journal is not shared
	running map[string]*runningMark
}

// runningMark is the mark of the running messages with one key. Identical messages share a key.
type runningMark struct {
	refs int           // calls that use the entry; guarded by marks.mu
	turn chan struct{} // a one-slot lock that orders the writes and guards the fields below
	// The number of running messages with this key, and the crash count that is stored for it.
	messages, count int
}

func newMarks(store Store, replicas shared.Membership, log *slog.Logger) *marks {
	return &marks{store: store, replicas: replicas, log: log, running: make(map[string]*runningMark)}
}

// load reads a journal that is not shared, and reports whether its previous run crashed.
func (m *marks) load(ctx context.Context) (crashed bool, err error) {
	if m.replicas != nil {
		return false, nil
	}
	m.earlier, err = m.store.CrashMarks(ctx)
	m.inherits = hasMessages(m.earlier)
	return m.earlier[running] > 0, err
}

func hasMessages(counts map[string]int) bool {
	return len(counts) > 1 || len(counts) == 1 && counts[running] == 0
}

// known returns the count of a key without I/O. With a shared journal it may be out of date.
func (m *marks) known(key string) int {
	if m.replicas != nil {
		return m.replicas.View().Crashes[key]
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.earlier[key]
}

// crashes returns how many crashes count against a key. If another replica has marked the key, the method
// waits to learn whether that replica has crashed. It fails only if ctx ends.
func (m *marks) crashes(ctx context.Context, key string) (int, error) {
	if m.replicas == nil {
		return m.known(key), nil
	}
	for began := time.Now(); ; {
		waited := time.Since(began)
		query, cancel := context.WithTimeout(ctx, markTimeout)
		count, certain, err := m.replicas.CrashCount(query, key, waited)
		cancel()
		if err != nil {
			m.log.Debug("crash marks were not read", "error", err)
			return min(m.known(key), Limit-1), ctx.Err()
		}
		if certain || waited >= maxDoubt {
			return count, nil
		}
		if !backoff.Sleep(ctx, doubtPoll) {
			return 0, ctx.Err()
		}
	}
}

// begin marks a message that is about to run.
func (m *marks) begin(key string, count int) {
	m.update(context.Background(), key, func(r *runningMark) {
		r.messages++
		if count > r.count {
			r.count = count
			m.set(context.Background(), key, count)
		}
	})
}

// release undoes marks.begin. The message did not crash the host, so its earlier crashes no longer count.
func (m *marks) release(ctx context.Context, key string) {
	m.update(ctx, key, func(r *runningMark) {
		r.messages--
		if r.messages > 0 {
			return
		}
		r.count = 0
		m.set(ctx, key, 0)
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.earlier, key)
	})
}

// reclaim writes this replica's marks again after a takeover, which had counted them as crashes.
func (m *marks) reclaim(ctx context.Context) {
	m.set(ctx, running, 1)
	m.mu.Lock()
	keys := slices.Collect(maps.Keys(m.running))
	m.mu.Unlock()
	for _, key := range keys {
		m.update(ctx, key, func(r *runningMark) {
			if r.messages > 0 {
				m.replace(ctx, key, r.count)
			}
		})
	}
}

// update calls f with the entry of a key, one call at a time, unless ctx ends first.
func (m *marks) update(ctx context.Context, key string, f func(*runningMark)) {
	m.mu.Lock()
	r := m.running[key]
	if r == nil {
		r = &runningMark{turn: make(chan struct{}, 1)}
		m.running[key] = r
	}
	r.refs++
	m.mu.Unlock()
	select {
	case r.turn <- struct{}{}:
		f(r)
		<-r.turn
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r.refs--
	if r.refs == 0 && r.messages == 0 { // with no references left, r.messages is safe to read
		delete(m.running, key)
	}
}

// replace deletes the marks that crashed replicas have left under a key, and writes this replica's again.
func (m *marks) replace(ctx context.Context, key string, count int) {
	m.set(ctx, key, 0)
	m.set(ctx, key, count)
}

func (m *marks) deleteAll(ctx context.Context) {
	all, _ := m.store.CrashMarks(ctx) // leftover marks only slow down the next startup
	for key := range all {
		m.set(ctx, key, 0)
	}
}

// set stores the count of a key. A count of 0 deletes the mark.
func (m *marks) set(ctx context.Context, key string, count int) {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	if err := m.store.SetCrashMark(ctx, key, count); err != nil {
		m.log.Debug("crash mark was not written", "error", err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package middleware

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host"
)

// Deduplicate acks a message without calling the handler if the subscription has
// already handled one with the same ID. The ID is the value of the named header.
// Messages without the header are always handled.
//
// An ID is recorded when the handler returns nil, and removed if the delivery is not
// acked after all, so failed messages are handled again. Each subscription remembers up
// to maxIDs recent IDs, each for the retention period. They are held in memory, so
// duplicates are not detected across restarts.
//
// If duplicates arrive concurrently, the second blocks its worker until the first
// finishes, and is handled only if the first fails. It is retried if its context is
// cancelled while waiting.
func Deduplicate(header string, maxIDs int, retention time.Duration) func(host.Next) host.Next {
	switch {
	case header == "":
		return failSetup("middleware.Deduplicate: the header name is empty; pass the header that holds the ID")
	case maxIDs < 1:
		return failSetup("middleware.Deduplicate: invalid number of IDs %d; use 1 or more", maxIDs)
	case retention <= 0:
		return failSetup("middleware.Deduplicate: invalid retention %v; use a positive duration", retention)
	}
	return func(next host.Next) host.Next {
		d := &seenIDs{maxIDs: maxIDs, retention: retention, byID: make(map[string]*idEntry)}
		return func(ctx context.Context, m host.Incoming) error {
			id := m.Header(header)
			if id == "" {
				return next(ctx, m)
			}
			h, duplicate, err := d.begin(ctx, id)
			if duplicate || err != nil {
				return err
			}
			done := false
			defer func() { d.end(h, done) }() // runs after a panic too
			if err := next(ctx, m); err != nil {
				return err
			}
			m.OnNotAcked(func(error) { d.forget(h) })
			done = true
			return nil
		}
	}
}

// seenIDs holds the IDs that one subscription has handled recently.
type seenIDs struct {
	maxIDs    int
	retention time.Duration

	mu        sync.Mutex
	byID      map[string]*idEntry
	completed []*idEntry // the IDs whose handler succeeded, oldest first
}

// idEntry is an ID whose message is being handled or was handled.
type idEntry struct {
	id       string
	done     bool
	doneAt   time.Time
	finished chan struct{} // closed when the handler succeeds or fails
}

// begin claims id or reports that it is a duplicate. It waits while another
// delivery holds the claim.
func (s *seenIDs) begin(ctx context.Context, id string) (entry *idEntry, duplicate bool, err error) {
	for {
		s.mu.Lock()
		s.expire()
		other := s.byID[id]
		if other == nil {
			entry = &idEntry{id: id, finished: make(chan struct{})}
			s.byID[id] = entry
			s.mu.Unlock()
			return entry, false, nil
		}
		done := other.done
		s.mu.Unlock()
		if done {
			return nil, true, nil
		}
		select {
		case <-other.finished:
		case <-ctx.Done():
			return nil, false, fmt.Errorf("wait for another delivery with ID %q: %w", id, ctx.Err())
		}
	}
}

// end releases the claim that begin made. If done is true, it records the ID as handled.
func (s *seenIDs) end(entry *idEntry, done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(entry.finished)
	if !done {
		s.drop(entry)
		return
	}
	entry.done, entry.doneAt = true, time.Now()
	s.completed = append(s.completed, entry)
	if len(s.completed) > s.maxIDs {
		s.dropOldest()
	}
}

// forget removes an ID whose delivery was not acked.
func (s *seenIDs) forget(entry *idEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(entry)
}

// expire removes IDs older than the retention. s.mu must be held.
func (s *seenIDs) expire() {
	now := time.Now()
	for len(s.completed) > 0 && now.Sub(s.completed[0].doneAt) >= s.retention {
		s.dropOldest()
	}
}

// dropOldest removes the oldest completed ID. s.mu must be held.
func (s *seenIDs) dropOldest() {
	s.drop(s.completed[0])
	s.completed[0] = nil
	s.completed = s.completed[1:]
}

// drop removes entry, unless a later delivery has claimed its ID. s.mu must be held.
func (s *seenIDs) drop(entry *idEntry) {
	if s.byID[entry.id] == entry {
		delete(s.byID, entry.id)
	}
}

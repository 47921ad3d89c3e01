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
// An ID is recorded when the handler returns nil, and removed if the delivery is
// not acked after all, so failed messages are handled again. IDs expire after keep,
// and most is the number of recent IDs kept per subscription. They are held in
// memory, so duplicates are not detected across restarts.
//
// If duplicates arrive concurrently, the second blocks its worker until the first
// finishes, and is handled only if the first fails. It is retried if its context is
// cancelled while waiting.
func Deduplicate(header string, most int, keep time.Duration) func(host.Next) host.Next {
	switch {
	case header == "":
		return refuse("middleware.Deduplicate: the header name is empty; pass the header that holds the ID")
	case most < 1:
		return refuse("middleware.Deduplicate: invalid number of IDs %d; use 1 or more", most)
	case keep <= 0:
		return refuse("middleware.Deduplicate: invalid retention %v; use a positive duration", keep)
	}
	return func(next host.Next) host.Next {
		d := &seenIDs{most: most, keep: keep, byID: make(map[string]*handled)}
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
			defer func() { d.end(h, done) }() // whatever the handler throws
			if err := next(ctx, m); err != nil {
				return err
			}
			m.OnNotAcked(func(error) { d.forget(h) })
			done = true
			return nil
		}
	}
}

// seenIDs remembers what one subscription has handled.
type seenIDs struct {
	most int
	keep time.Duration

	mu   sync.Mutex
	byID map[string]*handled
	old  []*handled // those that are done, the oldest first
}

// handled is an id that is or was handled.
type handled struct {
	id   string
	done bool
	at   time.Time     // when it was done
	over chan struct{} // closed when it is done or has failed
}

// begin claims id or reports that it is a duplicate. It waits while another
// delivery holds the claim.
func (d *seenIDs) begin(ctx context.Context, id string) (h *handled, duplicate bool, err error) {
	for {
		d.mu.Lock()
		d.expire()
		other := d.byID[id]
		if other == nil {
			h = &handled{id: id, over: make(chan struct{})}
			d.byID[id] = h
			d.mu.Unlock()
			return h, false, nil
		}
		done := other.done
		d.mu.Unlock()
		if done {
			return nil, true, nil
		}
		select {
		case <-other.over:
		case <-ctx.Done():
			return nil, false, fmt.Errorf("wait for another delivery with ID %q: %w", id, ctx.Err())
		}
	}
}

// end releases a claim, and records the ID if done is true.
func (d *seenIDs) end(h *handled, done bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(h.over)
	if !done {
		d.drop(h)
		return
	}
	h.done, h.at = true, time.Now()
	d.old = append(d.old, h)
	if len(d.old) > d.most {
		d.dropOldest()
	}
}

// forget removes an ID whose delivery was not acked.
func (d *seenIDs) forget(h *handled) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.drop(h)
}

// expire forgets what is too old. d.mu is held.
func (d *seenIDs) expire() {
	now := time.Now()
	for len(d.old) > 0 && now.Sub(d.old[0].at) >= d.keep {
		d.dropOldest()
	}
}

// dropOldest forgets the oldest. d.mu is held.
func (d *seenIDs) dropOldest() {
	d.drop(d.old[0])
	d.old[0] = nil
	d.old = d.old[1:]
}

// drop forgets one, unless its id is somebody else's by now. d.mu is held.
func (d *seenIDs) drop(h *handled) {
	if d.byID[h.id] == h {
		delete(d.byID, h.id)
	}
}

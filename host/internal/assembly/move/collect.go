// SPDX-License-Identifier: Apache-2.0

package move

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// adoptTimeout limits the journal write that takes over a broker's delayed messages. The journal enforces it.
	adoptTimeout = 5 * time.Second
	// A message that is due within dueMargin stays at the broker. Its delivery could otherwise overtake the
	// journal write, which would then store a duplicate after later messages of its key.
	dueMargin = 2 * adoptTimeout
	quotaPoll = 5 * time.Millisecond
)

// errNoRoom stops collecting until the next report has renewed the quota.
var errNoRoom = errors.New("the quota is used up")

// collector turns delayed messages into local retries: those at the old broker, and the retry copies that are
// addressed to it. Several replicas may collect concurrently, because each entry has a deduplication key.
type collector struct {
	*Endpoint
	store shared.Mover
	found bool
}

func (c *collector) run(ctx context.Context, record *sources.Record) (err error) {
	if !c.collections.due() {
		return nil
	}
	began, b := time.Now(), c.Broker()
	for i, source := range b.Subscriptions {
		s := c.Subscriptions[i]
		if !record.Drains(&source) {
			continue
		}
		if b.Changeable && b.Link != nil {
			err = errors.Join(err, unlessFull(c.collectQueued(ctx, s, b.Queue(&source))))
		}
		if source.Address != "" && c.HasCopies() {
			err = errors.Join(err, unlessFull(c.collectCopies(ctx, s, &source)))
		}
	}
	if !c.found && err == nil {
		c.collections.rest(began)
	}
	return err
}

func unlessFull(err error) error {
	if errors.Is(err, errNoRoom) {
		return nil
	}
	return err
}

// collectQueued stores a queue's retries and delayed messages, and then deletes them. That frees their
// keys, whose later messages the broker then delivers.
func (c *collector) collectQueued(ctx context.Context, s *Subscription, q *queue.Queue) error {
	for _, state := range []journaltype.State{journaltype.StateWaiting, journaltype.StateScheduled} {
		for after := ""; ; {
			page, err := q.Read(ctx, queue.Filter{State: state}, after)
			if err == nil {
				err = c.collectPage(ctx, s, q, page.Messages)
			}
			if err != nil {
				return fmt.Errorf("store the waiting messages of %s: %w", q.QueueName, err)
			}
			after = page.Next
			if after == "" {
				break
			}
		}
	}
	return nil
}

func (c *collector) collectPage(ctx context.Context, s *Subscription, q *queue.Queue, page []*stored.Message) error {
	limited, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	page = slices.DeleteFunc(page, func(m *stored.Message) bool { return time.Until(m.Entry.Due) < dueMargin })
	slices.Reverse(page) // oldest first
	return c.withQuota(ctx, page, func(page []*stored.Message) error {
		if err := c.store.Adopt(limited, s.entriesOf(page), nil); err != nil {
			return err
		}
		_, err := q.Change(ctx, queue.Delete, stored.IDs(page))
		return err
	})
}

// collectCopies turns a subscription's retry copies into local retries. At the new broker, their address
// could reach other groups, or nobody.
func (c *collector) collectCopies(ctx context.Context, s *Subscription, source *stored.Source) error {
	return c.store.EachStored(ctx, func(page []*stored.Message) error {
		page = slices.DeleteFunc(page, func(m *stored.Message) bool {
			copied := &m.Entry.Copy
			isOwn := copied.Subscription == source.Subscription && copied.To.Endpoint == c.Name && copied.To.Name == source.Address
			return !isOwn || copied.Purpose != pluginapi.PurposeRetry || m.Entry.Local || m.InUse || m.Damaged
		})
		return c.withQuota(ctx, page, func(page []*stored.Message) error {
			ctx, cancel := context.WithTimeout(ctx, adoptTimeout)
			defer cancel()
			return c.store.Adopt(ctx, s.entriesOf(page), stored.IDs(page))
		})
	})
}

// withQuota calls store with the longest prefix of page that the quota allows.
func (c *collector) withQuota(ctx context.Context, page []*stored.Message, store func([]*stored.Message) error) error {
	if c.record.Load() == nil { // the move has ended
		return errNoRoom
	}
	if len(page) == 0 {
		return nil
	}
	c.found = true
	// The quota is empty while the tracker writes a report. Wait, because giving up would restart the scan.
	for deadline := time.Now().Add(reportTimeout); !c.quota.Available(); {
		if time.Now().After(deadline) || !backoff.Sleep(ctx, quotaPoll) {
			return errNoRoom
		}
	}
	c.quota.collecting.Store(int64(len(page)))
	defer c.quota.collecting.Store(0)
	n := c.quota.Take(len(page))
	if n == 0 {
		return errNoRoom
	}
	if err := store(page[:n]); err != nil || n == len(page) {
		return err
	}
	return errNoRoom
}

func (s *Subscription) entriesOf(page []*stored.Message) (entries []localretry.Entry) {
	for _, m := range page {
		from, data := m.Entry, stored.DecodeHostData(m.Entry.HostData)
		e := stored.MovedEntry(m, s.LocalRetries)
		key := stored.OrderKey(s.OrderKey(&e.Message))
		if from.State == journaltype.StateScheduled {
			data.KeyWhenDue = key
		} else {
			e.OrderKey = key
		}
		data.Carry = from.Copy.Carry
		e.State = data.Encode()
		entries = append(entries, e)
	}
	return entries
}

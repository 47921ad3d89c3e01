// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"slices"
	"sync"
	"time"
)

// followUpDelay is the time from a notification to the next poll. That poll finds the messages of
// concurrent publishers, which send no notification.
const followUpDelay = 25 * time.Millisecond

// poller wakes a session's readers. A single query finds the waiting readers that have messages.
type poller struct {
	db       *database
	interval time.Duration
	notified chan struct{} // a signal on this channel schedules a poll after followUpDelay

	mu      sync.Mutex
	readers map[*reader]struct{}
}

func newPoller(db *database, interval time.Duration) *poller {
	return &poller{db: db, interval: interval, notified: make(chan struct{}, 1), readers: make(map[*reader]struct{})}
}

// watch registers r for wakeups until the returned function is called.
func (p *poller) watch(r *reader) (stop func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readers[r] = struct{}{}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.readers, r)
	}
}

// readerOf returns the reader of a group, or nil if it is not running.
func (p *poller) readerOf(group int32) *reader {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r := range p.readers {
		if r.group == group {
			return r
		}
	}
	return nil
}

func (p *poller) wake(matches func(*reader) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r := range p.readers {
		if matches(r) {
			signal(r.wake)
		}
	}
}

// notify handles a notification for a topic.
func (p *poller) notify(topic string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r := range p.readers {
		if r.sub.Name == topic {
			r.coverage.notify()
			signal(r.wake)
		}
	}
	signal(p.notified)
}

func (p *poller) run(ctx context.Context) {
	followUp := min(followUpDelay, p.interval)
	for sleep(ctx, p.interval-followUp, p.notified) && sleep(ctx, followUp, nil) {
		if waiting := p.waitingGroups(); len(waiting) > 0 {
			due := p.poll(ctx, waiting)
			p.wake(func(r *reader) bool { return slices.Contains(due, r.group) })
		}
	}
}

func (p *poller) waitingGroups() (groups []int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r := range p.readers {
		if r.waiting.Load() {
			groups = append(groups, r.group)
		}
	}
	return groups
}

// poll returns the groups that may have messages to claim. After an error it returns all groups, so that
// their claims report the error.
func (p *poller) poll(ctx context.Context, groups []int32) (due []int32) {
	if p.db.call(ctx, "SELECT longshore_queue.poll($1)", []any{groups}, &due) != nil {
		return groups
	}
	return due
}

// signal wakes the goroutine that waits on c, which has capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

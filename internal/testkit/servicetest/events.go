// SPDX-License-Identifier: Apache-2.0

package servicetest

import (
	"slices"
	"sync"
)

// eventList is an append-only list that a test reads incrementally.
type eventList[T any] struct {
	mu    sync.Mutex
	list  []T
	taken int
}

func (l *eventList[T]) add(v T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, v)
}

// next returns up to limit events that it has not returned before.
func (l *eventList[T]) next(limit int) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	from := l.taken
	l.taken = from + min(limit, len(l.list)-from)
	return slices.Clone(l.list[from:l.taken])
}

func (l *eventList[T]) all() []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"strings"
	"sync"
	"time"
)

const (
	// alertPeriod is how long after a crash a broker may still return the message that caused it.
	alertPeriod = 15 * time.Minute
	// maxSuspects is how many deliveries of each partition or queue are suspects after a crash. If the culprit
	// comes later, it crashes the host again, and then has fewer messages ahead of it.
	maxSuspects = 1024
	// maxFeeds limits the partitions tracked after a crash. Beyond it, a subscription's partitions share one count.
	maxFeeds = 4096
)

// feed is a sequence of deliveries that starts over after a crash: a partition, a subscription's other
// deliveries, or its stored retries. A partition can reach a replica long after the crash, so
// each feed has its own suspects.
type feed struct {
	watch  *Watch
	scope  string
	stored bool
}

// alert is the period after a crash.
type alert struct {
	until time.Time

	mu       sync.Mutex
	suspects map[feed]int
}

func newAlert() *alert {
	return &alert{until: time.Now().Add(alertPeriod), suspects: make(map[feed]int)}
}

// early counts a delivery, and reports whether it is among the first maxSuspects of f since the crash.
func (a *alert) early(f feed) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.suspects) >= maxFeeds && a.suspects[f] == 0 {
		f.scope = ""
	}
	if a.suspects[f] == maxSuspects {
		return false
	}
	f.scope = strings.Clone(f.scope) // cloned, because its buffer is reused
	a.suspects[f]++
	return true
}

// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

const (
	// crashListed is long enough for the person who is paged to still see a crash.
	crashListed = time.Hour
	// maxCrashed bounds the list during a crash loop.
	maxCrashed = 10
	// startTolerance is how far two readings of one replica's start may differ. Each registration converts
	// the time with a new estimate of the database's clock.
	startTolerance = time.Second
)

// crashedReplicas remembers the replicas that this one has taken over from, because their rows are deleted.
type crashedReplicas struct {
	mu   sync.Mutex
	list []shared.Replica
}

func (c *crashedReplicas) add(replicas []shared.Replica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = append(c.list, replicas...)
	c.list = slices.Delete(c.list, 0, max(len(c.list)-maxCrashed, 0))
}

// update forgets old crashes, and replicas that were only silent and have registered again. It returns the rest.
func (c *crashedReplicas) update(live []shared.Replica) []shared.Replica {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = slices.DeleteFunc(c.list, func(crashed shared.Replica) bool {
		hasReturned := slices.ContainsFunc(live, func(r shared.Replica) bool {
			return r.ID > crashed.ID && r.Name == crashed.Name && r.Started.Sub(crashed.Started).Abs() < startTolerance
		})
		return hasReturned || time.Since(crashed.Seen) > crashListed
	})
	return slices.Clone(c.list)
}

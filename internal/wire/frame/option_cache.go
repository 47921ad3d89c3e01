// SPDX-License-Identifier: Apache-2.0

package frame

import "sync"

// These constants limit the cache. A typical service stays well below them.
const (
	maxCachedOptions = 64
	maxCachedSize    = 512
)

// OptionCache is a set of valid JSON-encoded publish options. Most messages repeat the same few, and
// validating them costs more than the rest of a publish. The zero value is an empty cache. It is
// safe for concurrent use.
type OptionCache struct {
	mu    sync.RWMutex
	valid map[string]struct{}
}

// Has reports whether options are known to be valid.
func (c *OptionCache) Has(options []byte) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, ok := c.valid[string(options)]
	return ok
}

// Add records options as valid, unless they exceed maxCachedSize bytes. A full cache is
// emptied first.
func (c *OptionCache) Add(options []byte) {
	if len(options) > maxCachedSize {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.valid == nil || len(c.valid) == maxCachedOptions {
		c.valid = make(map[string]struct{})
	}
	c.valid[string(options)] = struct{}{}
}

// SPDX-License-Identifier: Apache-2.0

// Package optioncache remembers publish options that have passed validation. Most
// messages repeat the same few options, and validating them costs more than the rest of
// a publish.
package optioncache

import "sync"

// The cache's limits. A typical service uses fewer and shorter options.
const (
	maxEntries = 64
	maxSize    = 512
)

// Cache is a set of valid JSON-encoded options. The zero value is an empty cache. It is
// safe for concurrent use.
type Cache struct {
	mu    sync.RWMutex
	valid map[string]struct{}
}

// Has reports whether options are known to be valid.
func (c *Cache) Has(options []byte) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, ok := c.valid[string(options)]
	return ok
}

// Add records options as valid, unless they exceed maxSize bytes. A full cache is
// emptied first.
func (c *Cache) Add(options []byte) {
	if len(options) > maxSize {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.valid == nil || len(c.valid) == maxEntries {
		c.valid = make(map[string]struct{})
	}
	c.valid[string(options)] = struct{}{}
}

// SPDX-License-Identifier: Apache-2.0

package local

import "hash/maphash"

// keyBuckets limits the memory of a keyCounts to about 10 MB.
const keyBuckets = 1 << 19

// keyCounts counts the journal's entries by the hash of their ordering key. A hash collision is
// harmless: the new message is stored although it need not be, and is due at once.
type keyCounts struct {
	seed    maphash.Seed
	buckets map[uint32]int32
}

func newKeyCounts() keyCounts {
	return keyCounts{seed: maphash.MakeSeed(), buckets: make(map[uint32]int32)}
}

func (c keyCounts) bucket(key string) uint32 { return uint32(maphash.String(c.seed, key) % keyBuckets) }

func (c keyCounts) has(key string) bool { return c.buckets[c.bucket(key)] > 0 }

func (c keyCounts) add(key string, n int) {
	if key == "" {
		return
	}
	b := c.bucket(key)
	c.buckets[b] += int32(n)
	if c.buckets[b] <= 0 {
		delete(c.buckets, b)
	}
}

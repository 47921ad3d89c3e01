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
	total   int // the sum of the buckets
	surplus int // how far keyCounts.total exceeded the journal's count at the latest comparison
}

func newKeyCounts() keyCounts {
	return keyCounts{seed: maphash.MakeSeed(), buckets: make(map[uint32]int32)}
}

func (c *keyCounts) bucket(key string) uint32 {
	return uint32(maphash.String(c.seed, key) % keyBuckets)
}

func (c *keyCounts) has(key string) bool { return c.buckets[c.bucket(key)] > 0 }

func (c *keyCounts) add(key string, n int) {
	if key == "" {
		return
	}
	b := c.bucket(key)
	c.total += max(n, -int(c.buckets[b]))
	c.buckets[b] += int32(n)
	if c.buckets[b] <= 0 {
		delete(c.buckets, b)
	}
}

// noticeForeignEntries triggers a reload of the key counts if the journal has gained entries that this host
// did not store, as after "longshore retries move". The queue's stats must include all committed writes.
func (q *Queue) noticeForeignEntries() {
	if !q.keepOrder || q.f.shared != nil {
		return
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	surplus := q.keys.total - q.stats.Held - q.stats.HeldKeys
	for _, w := range q.f.writer.Queued() {
		if w.queue == q && w.blocks != "" {
			surplus--
		}
	}
	if surplus < q.keys.surplus {
		q.undercounted = true
	}
	q.keys.surplus = surplus
}

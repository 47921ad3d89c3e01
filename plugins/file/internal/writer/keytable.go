// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// key is the writer's state for one stream key.
type key struct {
	name            string
	sequence        uint64 // latest sequence in any segment
	time            int64  // highest record timestamp
	lastChecksum    uint16 // checksum of the latest record, if known
	runningChecksum uint16 // running checksum within the active file
	inActive        bool   // the key has records in the active file
	batch           uint64 // the last batch that changed the key
}

// keyTable holds the state of a stream's keys. It can roll back to the last begin.
type keyTable struct {
	keys        map[string]*key
	sorted      []*key // keys of the active file, sorted by name
	unsorted    []*key // keys of the active file not yet merged into sorted
	markerCount int    // markers written since the file was opened; drives the round-robin

	longestName int // length of the longest key in the active file

	nearOverflow bool // some sequence exceeds overflowThreshold

	batch              uint64
	undo               []key // old values of the keys changed in this batch; new keys have sequence 0
	markerCountAtBegin int

	markers []format.Marker
}

func newTable() *keyTable { return &keyTable{keys: make(map[string]*key)} }

// begin commits the changes so far and starts a new batch.
func (t *keyTable) begin() {
	t.batch++
	t.undo = t.undo[:0]
	t.markerCountAtBegin = t.markerCount
}

// rollback undoes the changes since begin.
func (t *keyTable) rollback() {
	removed := false
	for _, old := range t.undo {
		k := t.keys[old.name]
		removed = removed || k.inActive && !old.inActive
		*k = old
		if old.sequence == 0 {
			delete(t.keys, old.name)
		}
	}
	if removed {
		inactive := func(k *key) bool { return !k.inActive }
		t.sorted = slices.DeleteFunc(t.sorted, inactive)
		t.unsorted = slices.DeleteFunc(t.unsorted, inactive)
	}
	t.markerCount = t.markerCountAtBegin
	t.begin()
}

// advance assigns the next sequence of the key name, which must be valid.
func (t *keyTable) advance(name string, time int64) *key {
	k := t.keys[name]
	if k == nil {
		k = &key{name: strings.Clone(name)}
		t.keys[k.name] = k
	}
	if k.batch != t.batch {
		t.undo = append(t.undo, *k)
		k.batch = t.batch
	}
	k.sequence++
	t.addToActive(k)
	k.time = max(k.time, time)
	return k
}

// addToActive adds k to the keys of the active file.
func (t *keyTable) addToActive(k *key) {
	if !k.inActive {
		k.inActive, k.runningChecksum, k.time = true, format.InitialChecksum, 0
		t.unsorted = append(t.unsorted, k)
		t.longestName = max(t.longestName, len(k.name))
	}
}

// restore merges a key's state read from disk, unless the table has a higher sequence.
// Like RustStream, it restarts the running checksum from the last record's checksum.
func (t *keyTable) restore(name string, sequence uint64, time int64, last uint16, inActive bool) {
	k := t.keys[name]
	if k == nil {
		k = &key{name: name}
		t.keys[name] = k
	}
	if inActive {
		t.addToActive(k)
	}
	if sequence >= k.sequence {
		k.sequence, k.time, k.lastChecksum, k.runningChecksum = sequence, max(k.time, time), last, last
	}
	t.nearOverflow = t.nearOverflow || sequence > overflowThreshold
}

// overflowThreshold is the restored sequence above which the writer checks for
// overflow. No writer runs long enough to overflow a lower one.
const overflowThreshold = math.MaxUint64 - 1<<62

// exhausted reports whether a key has reached the maximum sequence.
func (t *keyTable) exhausted(name string) bool {
	if !t.nearOverflow {
		return false
	}
	k := t.keys[name]
	return k != nil && k.sequence == math.MaxUint64
}

// admits reports whether a key is known or fits within limit. Keys cannot be evicted, because
// their sequences must continue.
func (t *keyTable) admits(name string, limit int) bool {
	if limit == 0 || len(t.keys) < limit || t.keys[name] != nil {
		return true
	}
	n := len(t.keys)
	for _, reserved := range []string{format.PrimeKey, format.EndKey} {
		if t.keys[reserved] != nil {
			n--
		}
	}
	return n < limit
}

// startFile empties the set of keys in the active file, after a rotation.
func (t *keyTable) startFile() {
	for _, k := range t.sorted {
		k.inActive = false
	}
	for _, k := range t.unsorted {
		k.inActive = false
	}
	t.sorted, t.unsorted, t.markerCount = t.sorted[:0], t.unsorted[:0], 0
	t.longestName = 0
}

// list returns all keys.
func (t *keyTable) list() []key {
	list := make([]key, 0, len(t.keys)+1)
	for _, k := range t.keys {
		list = append(list, *k)
	}
	return list
}

// len returns the number of keys in the active file.
func (t *keyTable) len() int { return len(t.sorted) + len(t.unsorted) }

// nextMarkers returns up to slots markers for the next beacon, choosing keys
// round-robin. The result is valid until the next call.
func (t *keyTable) nextMarkers(slots int) []format.Marker {
	if len(t.unsorted) > 0 {
		byName := func(a, b *key) int { return cmp.Compare(a.name, b.name) }
		slices.SortFunc(t.unsorted, byName)
		t.sorted = merge(t.sorted, t.unsorted, byName)
		t.unsorted = t.unsorted[:0]
	}
	t.markers = t.markers[:0]
	for n := range min(slots, len(t.sorted)) {
		k := t.sorted[(t.markerCount+n)%len(t.sorted)]
		t.markers = append(t.markers, format.Marker{
			Head:     format.Head{Key: k.name, Sequence: k.sequence, Time: k.time},
			Checksum: k.runningChecksum,
		})
	}
	t.markerCount += len(t.markers)
	return t.markers
}

// merge merges the sorted slice more into the sorted slice list, in place.
func merge[T any](list, more []T, order func(a, b T) int) []T {
	i, j := len(list)-1, len(more)-1
	list = slices.Grow(list, len(more))[:len(list)+len(more)]
	for at := len(list) - 1; j >= 0; at-- {
		if i >= 0 && order(list[i], more[j]) > 0 {
			list[at] = list[i]
			i--
		} else {
			list[at] = more[j]
			j--
		}
	}
	return list
}

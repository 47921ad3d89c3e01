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
	sequence        uint64 // latest sequence in any of the stream's files
	time            int64  // the highest timestamp of the key's records
	lastChecksum    uint16 // checksum of the latest record, if known
	runningChecksum uint16 // checksum over the checksums of the key's records in the current file; see [format.Marker]
	inActiveFile    bool   // the key has records in the file being written
	changedInBatch  uint64 // value of keyTable.currentBatch when the key last changed
}

// keyTable holds the state of a stream's keys. It also tracks which keys have records
// in the active file, the one being written. The changes since the last call to
// [keyTable.begin] can be rolled back.
type keyTable struct {
	keys               map[string]*key
	sortedActiveKeys   []*key // keys of the active file, sorted by name
	unsortedActiveKeys []*key // keys of the active file that are not yet in sortedActiveKeys
	// markersWritten is the total number of keys that [keyTable.nextMarkers] has
	// returned for the active file. It determines the key with which the next call
	// starts.
	markersWritten int

	maxNameLen int // length of the longest key in the active file

	nearOverflow bool // some sequence exceeds overflowThreshold

	currentBatch          uint64
	undo                  []key // old values of the keys changed in this batch; new keys have sequence 0
	markersWrittenAtBegin int

	markers []format.Marker
}

func newTable() *keyTable { return &keyTable{keys: make(map[string]*key)} }

// begin commits the changes so far and starts a new batch.
func (t *keyTable) begin() {
	t.currentBatch++
	t.undo = t.undo[:0]
	t.markersWrittenAtBegin = t.markersWritten
}

// rollback undoes the changes since the last call to [keyTable.begin].
func (t *keyTable) rollback() {
	removed := false
	for _, old := range t.undo {
		k := t.keys[old.name]
		removed = removed || k.inActiveFile && !old.inActiveFile
		*k = old
		if old.sequence == 0 {
			delete(t.keys, old.name)
		}
	}
	if removed {
		notInActiveFile := func(k *key) bool { return !k.inActiveFile }
		t.sortedActiveKeys = slices.DeleteFunc(t.sortedActiveKeys, notInActiveFile)
		t.unsortedActiveKeys = slices.DeleteFunc(t.unsortedActiveKeys, notInActiveFile)
	}
	t.markersWritten = t.markersWrittenAtBegin
	t.begin()
}

// nextSequence increments the sequence of the named key and returns the key's state.
// The name must be valid.
func (t *keyTable) nextSequence(name string, time int64) *key {
	k := t.keys[name]
	if k == nil {
		k = &key{name: strings.Clone(name)}
		t.keys[k.name] = k
	}
	if k.changedInBatch != t.currentBatch {
		t.undo = append(t.undo, *k)
		k.changedInBatch = t.currentBatch
	}
	k.sequence++
	t.addToActive(k)
	k.time = max(k.time, time)
	return k
}

// addToActive notes that k has records in the file being written.
func (t *keyTable) addToActive(k *key) {
	if !k.inActiveFile {
		k.inActiveFile, k.runningChecksum, k.time = true, format.InitialChecksum, 0
		t.unsortedActiveKeys = append(t.unsortedActiveKeys, k)
		t.maxNameLen = max(t.maxNameLen, len(k.name))
	}
}

// restore merges a key's state read from disk, unless the table has a higher sequence.
// The checksum over all the key's records is not read back. As in RustStream,
// key.runningChecksum therefore restarts from the last record's checksum.
func (t *keyTable) restore(name string, sequence uint64, time int64, lastChecksum uint16, inActiveFile bool) {
	k := t.keys[name]
	if k == nil {
		k = &key{name: name}
		t.keys[name] = k
	}
	if inActiveFile {
		t.addToActive(k)
	}
	if sequence >= k.sequence {
		k.sequence, k.time, k.lastChecksum, k.runningChecksum = sequence, max(k.time, time), lastChecksum, lastChecksum
	}
	t.nearOverflow = t.nearOverflow || sequence > overflowThreshold
}

// overflowThreshold is the sequence above which the writer starts to check for
// overflow. Only sequences read from disk are compared with it, because no writer runs
// long enough to overflow a sequence that starts lower.
const overflowThreshold = math.MaxUint64 - 1<<62

// sequenceExhausted reports whether a key has reached the maximum sequence.
func (t *keyTable) sequenceExhausted(name string) bool {
	if !t.nearOverflow {
		return false
	}
	k := t.keys[name]
	return k != nil && k.sequence == math.MaxUint64
}

// allowsKey reports whether a record with the named key can be written: the key already
// exists, or the table has fewer than limit keys. A limit of 0 means no limit. Old keys
// cannot be evicted to make room, because their sequences must continue.
func (t *keyTable) allowsKey(name string, limit int) bool {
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

// startFile is called after a rotation. It notes that no key has records in the new
// file yet.
func (t *keyTable) startFile() {
	for _, k := range t.sortedActiveKeys {
		k.inActiveFile = false
	}
	for _, k := range t.unsortedActiveKeys {
		k.inActiveFile = false
	}
	t.sortedActiveKeys, t.unsortedActiveKeys, t.markersWritten = t.sortedActiveKeys[:0], t.unsortedActiveKeys[:0], 0
	t.maxNameLen = 0
}

// list returns all keys.
func (t *keyTable) list() []key {
	list := make([]key, 0, len(t.keys)+1)
	for _, k := range t.keys {
		list = append(list, *k)
	}
	return list
}

// activeKeyCount returns the number of keys that have records in the file being
// written.
func (t *keyTable) activeKeyCount() int { return len(t.sortedActiveKeys) + len(t.unsortedActiveKeys) }

// nextMarkers returns the contents of the next [format.Beacon]: one [format.Marker] for
// each of up to limit keys. If not all keys fit, each call continues with the key after
// the previous call's last one. The result is valid until the next call.
func (t *keyTable) nextMarkers(limit int) []format.Marker {
	if len(t.unsortedActiveKeys) > 0 {
		byName := func(a, b *key) int { return cmp.Compare(a.name, b.name) }
		slices.SortFunc(t.unsortedActiveKeys, byName)
		t.sortedActiveKeys = merge(t.sortedActiveKeys, t.unsortedActiveKeys, byName)
		t.unsortedActiveKeys = t.unsortedActiveKeys[:0]
	}
	t.markers = t.markers[:0]
	for n := range min(limit, len(t.sortedActiveKeys)) {
		k := t.sortedActiveKeys[(t.markersWritten+n)%len(t.sortedActiveKeys)]
		t.markers = append(t.markers, format.Marker{
			Head:     format.Head{Key: k.name, Sequence: k.sequence, Time: k.time},
			Checksum: k.runningChecksum,
		})
	}
	t.markersWritten += len(t.markers)
	return t.markers
}

// merge merges the sorted slice src into the sorted slice dst, in place.
func merge[T any](dst, src []T, order func(a, b T) int) []T {
	i, j := len(dst)-1, len(src)-1
	dst = slices.Grow(dst, len(src))[:len(dst)+len(src)]
	for at := len(dst) - 1; j >= 0; at-- {
		if i >= 0 && order(dst[i], src[j]) > 0 {
			dst[at] = dst[i]
			i--
		} else {
			dst[at] = src[j]
			j--
		}
	}
	return dst
}

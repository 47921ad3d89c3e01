// SPDX-License-Identifier: Apache-2.0

package pluginapi

// maxLateAcks is how many voided deliveries are remembered so that they can still be
// acked (see [LateAcker]). The oldest are evicted first. The limit is twice the largest
// default window.
const maxLateAcks = 2048

// lateAckTable keeps the handles of voided deliveries for a LateAcker. The zero value
// is disabled and keeps nothing.
type lateAckTable struct {
	enabled bool
	handles map[uint64]any
	order   []uint64 // ids, oldest first; may include ids that are no longer in the map
}

func (t *lateAckTable) add(id uint64, handle any) {
	if !t.enabled {
		return
	}
	if t.handles == nil {
		t.handles = make(map[uint64]any)
	}
	t.handles[id] = handle
	t.order = append(t.order, id)
	for len(t.order) > maxLateAcks {
		delete(t.handles, t.order[0])
		t.order = t.order[1:]
	}
}

// clear empties the table after a seek. A late ack from before the seek could remove a
// message that must now be redelivered.
func (t *lateAckTable) clear() { t.handles, t.order = nil, nil }

// appendRange appends the remembered ids in the range [first, last] to ids, in no fixed order.
func (t *lateAckTable) appendRange(ids []uint64, first, last uint64) []uint64 {
	if last-first < uint64(len(t.handles)) {
		for n := range last - first + 1 {
			if _, ok := t.handles[first+n]; ok {
				ids = append(ids, first+n)
			}
		}
		return ids
	}
	for id := range t.handles {
		if id >= first && id <= last {
			ids = append(ids, id)
		}
	}
	return ids
}

func (t *lateAckTable) take(id uint64) (any, bool) {
	h, ok := t.handles[id]
	delete(t.handles, id)
	return h, ok
}

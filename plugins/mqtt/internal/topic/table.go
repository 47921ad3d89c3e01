// SPDX-License-Identifier: Apache-2.0

package topic

import "slices"

// Table maps filters to values. The zero value is empty.
type Table[V any] struct {
	topics  map[string][]V // the values of the filters that have no wildcards
	filters []entry[V]
}

type entry[V any] struct {
	filter string
	value  V
}

// Add adds a value. A filter can have several.
func (t *Table[V]) Add(filter string, v V) {
	if HasWildcard(filter) {
		t.filters = append(t.filters, entry[V]{filter, v})
		return
	}
	if t.topics == nil {
		t.topics = map[string][]V{}
	}
	t.topics[filter] = append(t.topics[filter], v)
}

// Remove deletes a filter's values if the callback returns true for them.
func (t *Table[V]) Remove(filter string, gone func(V) bool) {
	if HasWildcard(filter) {
		t.filters = slices.DeleteFunc(t.filters, func(e entry[V]) bool { return e.filter == filter && gone(e.value) })
		return
	}
	if left := slices.DeleteFunc(t.topics[filter], gone); len(left) > 0 {
		t.topics[filter] = left
	} else {
		delete(t.topics, filter)
	}
}

// Match appends the values of all filters that match topic, in no particular order.
func (t *Table[V]) Match(dst []V, topic []byte) []V {
	dst = append(dst, t.topics[string(topic)]...)
	for i := range t.filters {
		if Matches(t.filters[i].filter, topic) {
			dst = append(dst, t.filters[i].value)
		}
	}
	return dst
}

// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

func TestRecurringKeysDoNotAllocate(t *testing.T) {
	var q queue
	var names [][]byte
	for i := range maxIdleKeys {
		names = append(names, fmt.Appendf(nil, "a key that is longer than the stack buffer of a conversion %d", i))
	}
	if got := testing.AllocsPerRun(10, func() {
		for _, name := range names {
			q.unref(keyFor(&q, name))
		}
	}); got > 0 {
		t.Errorf("%v allocations, want none", got)
	}
}

func TestIdleKeysAreBounded(t *testing.T) {
	var q queue
	q.unref(keyFor(&q, strings.Repeat("x", maxIdleKeySize+1)))
	if len(q.keys) != 0 {
		t.Error("a long key was kept")
	}
	for i := range 10 * maxIdleKeys {
		q.unref(keyFor(&q, strconv.Itoa(i)))
	}
	if len(q.keys) != maxIdleKeys {
		t.Errorf("%d keys are kept, want %d", len(q.keys), maxIdleKeys)
	}
}

func TestQueueKeepsKeyOrderAndLeaksNoKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q queue
		var workers [3]ownedKeys
		var id uint64
		last := make(map[string]uint64)
		t.Repeat(map[string]func(*rapid.T){
			"arrive": func(t *rapid.T) {
				id++
				q.arrived.push(job{item: &stream.Item{ID: id}, key: keyFor(&q, rapid.StringMatching("[a-c]").Draw(t, "key"))})
			},
			"run": func(t *rapid.T) {
				w := &workers[rapid.IntRange(0, 2).Draw(t, "worker")]
				q.release(w)
				for range rapid.IntRange(1, 3).Draw(t, "batch") {
					if j, ok := q.pop(w); ok {
						if j.item.ID <= last[j.key.name] || j.key.owner != w {
							t.Fatalf("delivery %d ran out of order or without its key", j.item.ID)
						}
						last[j.key.name] = j.item.ID
					}
				}
			},
			"sweep": func(*rapid.T) { q.removeFunc(func(j job) bool { return j.item.ID%3 == 0 }) },
		})
		for more := true; more; _, more = q.pop(&workers[0]) {
			for i := range workers {
				q.release(&workers[i])
			}
		}
		if q.len() != 0 || q.idleKeys != len(q.keys) {
			t.Fatalf("%d jobs and %d keys are left", q.len(), len(q.keys)-q.idleKeys)
		}
	})
}

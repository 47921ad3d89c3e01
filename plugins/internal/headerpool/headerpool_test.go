// SPDX-License-Identifier: Apache-2.0

package headerpool_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/headerpool"
	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// list allocates a list of n headers from l.
func list(l *headerpool.Allocator, n int) core.Headers {
	h := l.Reserve(n + 1)
	for i := range n {
		h = append(h, core.Header{Name: fmt.Sprint(i)})
	}
	return l.Commit(h)
}

// Appending a header to one list must not overwrite another, for any list length, with or without a Memory.
func TestListsStayApart(t *testing.T) {
	var memory headerpool.Memory
	for _, m := range []*headerpool.Memory{nil, &memory, &memory, &memory} {
		var l headerpool.Allocator
		l.Use(m)
		var all []core.Headers
		for n := range 1100 {
			h := list(&l, n%100)
			if n%500 == 0 {
				h = list(&l, 5*n)
			}
			if cap(h) == len(h) {
				t.Fatal("no room for one more")
			}
			all = append(all, append(h, core.Header{Name: "more"}))
		}
		for _, h := range all {
			for i := range h {
				if want := fmt.Sprint(i); h[i].Name != want && (i != len(h)-1 || h[i].Name != "more") {
					t.Fatalf("header %d of %d has become %q", i, len(h), h[i].Name)
				}
			}
		}
	}
}

func TestInvalidateOverwritesMemoryInPoisonBuilds(t *testing.T) {
	var memory headerpool.Memory
	var l headerpool.Allocator
	l.Use(&memory)
	h := list(&l, 3)
	memory.Invalidate()
	if got := h[0].Name == "spent"; got != poison.On {
		t.Errorf("%v, poison is %v", h, poison.On)
	}
}

func TestReusedMemoryDoesNotAllocate(t *testing.T) {
	if poison.On {
		t.Skip("the race detector allocates by itself")
	}
	var memory headerpool.Memory
	var l headerpool.Allocator
	name := strings.Repeat("n", 3)
	got := testing.AllocsPerRun(100, func() {
		l.Use(&memory)
		for range 200 {
			h := l.Reserve(4)
			_ = l.Commit(append(h, core.Header{Name: name}))
		}
	})
	if got > 0 {
		t.Errorf("%v allocations", got)
	}
}

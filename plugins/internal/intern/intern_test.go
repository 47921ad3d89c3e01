// SPDX-License-Identifier: Apache-2.0

package intern_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/plugins/internal/intern"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// Intern returns the right string even if names collide, and does not allocate for a repeated name.
func TestIntern(t *testing.T) {
	var table intern.Table
	long := strings.Repeat("n", intern.MaxLen+1)
	for range 2 {
		for _, name := range []string{"", "a", "orders", "oxders", "order.s", long[1:], long} {
			if got := table.Intern([]byte(name)); got != name {
				t.Errorf("%q became %q", name, got)
			}
		}
	}
	b := []byte("traceparent")
	if got := testing.AllocsPerRun(100, func() { table.Intern(b) }); got > 0 {
		t.Errorf("%v allocations for a name that is known", got)
	}
	first := table.Intern(b)
	if first != "traceparent" {
		t.Errorf("got %q", first)
	}
	clear(b)
	if first != "traceparent" {
		t.Error("the string shares memory with its input")
	}
}

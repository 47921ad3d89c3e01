// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"fmt"
	"testing"
)

// The broker may send as much as there is room for, by what came lately.
func TestPace(t *testing.T) {
	const mib = 1 << 20
	const room = 32 * mib
	var p pace
	step := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Fatalf("%s: %d permits, want %d", what, got, want)
		}
	}
	step("at the beginning", p.begin(1000, 5*mib, room, nil), 6)
	step("the first", p.arrived(1, 100, room), 2)
	step("the others", p.arrived(5, 500, room), 10)
	given, came := 18, 6
	for given < 1000 {
		n := p.arrived(given-came, 100*(given-came), room)
		if came, given = given, given+n; n == 0 {
			t.Fatalf("%d permits given, and all used; want more", given)
		}
	}
	step("all of the queue", given, 1000)
	step("a part taken", p.left(499), 0)
	step("half taken", p.left(1), 500)
	step("the rest", p.left(500), 500)
	for i := range 100 { // the broker has permits for 1,000
		step(fmt.Sprint("large one ", i), p.arrived(1, 5*mib, room), 0)
	}
	step("taken, and the broker has more left than there is room for", p.left(100), 0)
	if p.window > 20 {
		t.Errorf("a window of %d for large ones", p.window)
	}
	var next pace
	step("another consumer", next.begin(1000, 5*mib, room, &p), p.window)
	next.restart()
	var last pace
	step("one that is to begin with few", last.begin(1000, 5*mib, room, &next), min(6, p.window))
	var tiny pace
	step("no room at all", tiny.begin(1000, 5*mib, 1, nil), 1)
	step("it waits", tiny.arrived(1, 5*mib, 1), 0)
	step("it is taken", tiny.left(1), 1)
}

// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"regexp"
	"testing"
)

func TestEachEnumValueHasItsOwnName(t *testing.T) {
	testEnumNames(t, RouteRefused)
	testEnumNames(t, ActRedeliver)
	testEnumNames(t, TargetDead)
	testEnumNames(t, LevelError)
	testEnumNames(t, LogProblem)
	testEnumNames(t, ResultCut)
	testEnumNames(t, VoidGone)
	if got := fmt.Sprint(NoteCap | NoteDelay); got != "cap|delay" {
		t.Errorf("got %s, want cap|delay", got)
	}
}

var enumNameRE = regexp.MustCompile(`^([a-z]+(-[a-z]+)*|L(-[A-Z]+)+)$`)

func testEnumNames[E ~uint8](t *testing.T, last E) {
	t.Helper()
	seen := map[string]bool{}
	for e := range last + 1 {
		name := fmt.Sprint(e)
		if !enumNameRE.MatchString(name) || seen[name] {
			t.Errorf("%T(%d) is %q, want a unique name", e, e, name)
		}
		seen[name] = true
	}
	if name := fmt.Sprint(last + 1); enumNameRE.MatchString(name) {
		t.Errorf("%T has a new value, %s", last, name)
	}
}

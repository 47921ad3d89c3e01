// SPDX-License-Identifier: Apache-2.0

package core_test

import (
	"encoding"
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/longshore-go/longshore/core"
)

// Each value of an enum has a unique, hyphenated name that parses back to that value.
func TestEnumNames(t *testing.T) {
	testEnumNames(t, core.AckMode(0), 3)
	testEnumNames(t, core.RequeueMode(0), 3)
	testEnumNames(t, core.RejectMode(0), 3)
	testEnumNames(t, core.CountMode(0), 2)
	testEnumNames(t, core.Unsettled(0), 5)
	testEnumNames(t, core.OrderMode(0), 3)
	testEnumNames(t, core.Confirm(0), 4)
	testEnumNames(t, core.Retention(0), 3)
	testEnumNames(t, core.HeaderMode(0), 4)
	testEnumNames(t, core.OutcomeKind(0), int(core.OutcomeFailFast)+1)
	testEnumNames(t, core.Cause(0), int(core.CauseReplyFailed)+1)
	testEnumNames(t, core.VerdictKind(0), int(core.VerdictExtend)+1)
	testEnumNames(t, core.FaultCode(0), int(core.FaultInternal)+1)
	testEnumNames(t, core.Party(0), int(core.PartyTargetBroker)+1)
}

type anyEnum interface {
	~uint8
	fmt.Stringer
	encoding.TextMarshaler
}

var enumNameRE = regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)

func testEnumNames[E anyEnum](t *testing.T, _ E, n int) {
	t.Helper()
	seen := map[string]bool{}
	for i := range n {
		e := E(i)
		text, err := e.MarshalText()
		if err != nil {
			t.Errorf("%T(%d): %v", e, i, err)
		}
		if string(text) != e.String() || !enumNameRE.Match(text) || seen[string(text)] {
			t.Errorf("%T(%d) is %q as text and %q as string, want the same unique name", e, i, text, e)
		}
		seen[string(text)] = true
		var back E
		if err := any(&back).(encoding.TextUnmarshaler).UnmarshalText(text); err != nil || back != e {
			t.Errorf("%q reads back as %v, %v", text, back, err)
		}
	}
	var unknown *core.WordError
	if _, err := E(n).MarshalText(); !errors.As(err, &unknown) {
		t.Errorf("%T(%d) marshals: %v, want a *WordError; does the enum have a new value?", E(n), n, err)
	}
	var e E
	if err := any(&e).(encoding.TextUnmarshaler).UnmarshalText([]byte("no such word")); !errors.As(err, &unknown) || len(unknown.Words) != n {
		t.Errorf("%T parses an unknown name: %v, want a *WordError with its %d words", e, err, n)
	}
}

func TestHeadersPrintAsText(t *testing.T) {
	hs := core.Headers{{Name: "a", Value: []byte("1")}, {Name: "B", Value: []byte("x \"y\"\x00")}}
	if got := fmt.Sprint(hs); got != `[a="1" B="x \"y\"\x00"]` {
		t.Errorf("got %s", got)
	}
}

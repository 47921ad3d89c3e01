// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
)

// endless is a recursive type.
type endless []endless

// signalled is a channel type that implements json.Marshaler.
type signalled chan int

func (signalled) MarshalJSON() ([]byte, error) { return json.Marshal(0) }

func TestTypesWithoutJSONEncodingAreRejected(t *testing.T) {
	type parcel struct{ ID int }
	for name, c := range map[string]struct {
		got     *problem
		refused bool
	}{
		"struct":                {checkEncodable[parcel](nil), false},
		"pointer":               {checkEncodable[*parcel](nil), false},
		"list":                  {checkEncodable[[]parcel](nil), false},
		"anything":              {checkEncodable[any](nil), false},
		"bytes":                 {checkEncodable[[]byte](nil), false},
		"message":               {checkEncodable[core.Message](nil), false},
		"protobuf":              {checkEncodable[*wrapperspb.StringValue](nil), false},
		"time":                  {checkEncodable[time.Time](nil), false},
		"recursive":             {checkEncodable[endless](nil), false},
		"MarshalJSON":           {checkEncodable[signalled](nil), false},
		"channel":               {checkEncodable[chan int](nil), true},
		"function":              {checkEncodable[func()](nil), true},
		"complex":               {checkEncodable[complex128](nil), true},
		"list of channels":      {checkEncodable[[]chan int](nil), true},
		"map of functions":      {checkEncodable[map[string]func()](nil), true},
		"pointer to a function": {checkEncodable[*func()](nil), true},
		"channels as keys":      {checkEncodable[map[chan int]string](nil), true},
		"booleans as keys":      {checkEncodable[map[bool]string](nil), true},
		"keys as text":          {checkEncodable[map[time.Time]string](nil), false},
		"numbers as keys":       {checkEncodable[map[uint8]string](nil), false},
	} {
		if (c.got != nil) != c.refused {
			t.Errorf("%s: got %+v, want refused: %t", name, c.got, c.refused)
		}
	}
}

func TestMapKeysAreRefusedOnlyIfThisGoCannotEncodeThem(t *testing.T) {
	checkMapKey(t, 1.5)
	checkMapKey(t, float32(1.5))
	checkMapKey[any](t, "a")
	checkMapKey(t, new("a"))
	checkMapKey(t, new(true))
	checkMapKey(t, &time.Time{})
	checkMapKey(t, [2]byte{})
	checkMapKey(t, struct{ ID int }{})
}

func checkMapKey[K comparable](t *testing.T, key K) {
	t.Helper()
	value := map[K]int{key: 1}
	_, err := json.Marshal(value)
	if got := checkEncodable[map[K]int](nil); (got != nil) != (err != nil) {
		t.Errorf("%T: got the problem %+v, but the error of encoding/json is %v", value, got, err)
	}
}

type (
	carries struct{ Done chan int }
	deeper  struct{ Next []*carries }
	deepest struct{ ByName map[string]deeper }
	ring    struct{ Next *ring }
	ringed  struct {
		Ring *ringed
		Call func()
	}
	ignored struct {
		Done chan int `json:"-"`
		own  chan int
	}
	named struct {
		Done chan int `json:"-,"` //nolint:staticcheck // the field is deliberately named "-"
	}
	Embedded struct {
		ID   int
		Done chan int
	}
	promotes struct{ Embedded }
	promoted struct{ *Embedded }
	renamed  struct {
		Embedded `json:"inner"`
	}
	hides struct {
		Embedded
		Done string
	}
	hidesByName struct {
		Embedded
		Other string `json:"Done"`
	}
	Beside   struct{ Done chan int }
	annulled struct {
		Embedded
		Beside
	}
	Tagged struct {
		Call func() `json:"Done"`
	}
	tagWins struct {
		Embedded
		Tagged
	}
	hidden  struct{ Done chan int }
	lowered struct{ hidden }
	shaped  struct{ Done signalled }
	keyed   struct{ Stock map[bool]int }
	split   struct{ Z complex64 }
)

// The check must follow encoding/json's rules for fields. Each case confirms its expectation by marshalling
// a fully populated value.
func TestTypeCheckFollowsJSONFieldRules(t *testing.T) {
	done := make(chan int)
	e := Embedded{Done: done}
	for name, c := range map[string]struct {
		got   *problem
		value any
		field string // the end of the expected message; empty if the type is accepted
	}{
		"field":                   {checkEncodable[carries](nil), carries{done}, "Done is a chan int"},
		"pointer to it":           {checkEncodable[*carries](nil), &carries{done}, "Done is a chan int"},
		"field of a field":        {checkEncodable[deeper](nil), deeper{[]*carries{{done}}}, "Next.Done is a chan int"},
		"deeper":                  {checkEncodable[[]deepest](nil), []deepest{{map[string]deeper{"": {[]*carries{{done}}}}}}, "ByName.Next.Done is a chan int"},
		"ring":                    {checkEncodable[ring](nil), ring{&ring{}}, ""},
		"ring with more":          {checkEncodable[ringed](nil), ringed{Call: func() {}}, "Call is a func()"},
		"left out and unexported": {checkEncodable[ignored](nil), ignored{done, done}, ""},
		"called -":                {checkEncodable[named](nil), named{done}, "Done is a chan int"},
		"embedded":                {checkEncodable[promotes](nil), promotes{e}, "Embedded.Done is a chan int"},
		"embedded pointer":        {checkEncodable[promoted](nil), promoted{&e}, "Embedded.Done is a chan int"},
		"embedded with a name":    {checkEncodable[renamed](nil), renamed{e}, "Embedded.Done is a chan int"},
		"hidden":                  {checkEncodable[hides](nil), hides{e, ""}, ""},
		"hidden by a tag":         {checkEncodable[hidesByName](nil), hidesByName{e, ""}, ""},
		"two of one name":         {checkEncodable[annulled](nil), annulled{e, Beside{done}}, ""},
		"two, one with a tag":     {checkEncodable[tagWins](nil), tagWins{e, Tagged{func() {}}}, "Tagged.Call is a func()"},
		"of an unexported type":   {checkEncodable[lowered](nil), lowered{hidden{done}}, "hidden.Done is a chan int"},
		"MarshalJSON":             {checkEncodable[shaped](nil), shaped{signalled(done)}, ""},
		"keys":                    {checkEncodable[keyed](nil), keyed{map[bool]int{true: 1}}, "Stock is a map[bool]int"},
		"complex":                 {checkEncodable[split](nil), split{1}, "Z is a complex64"},
	} {
		message := ""
		if c.got != nil {
			message = c.got.message
		}
		if c.field == "" && c.got != nil || !strings.HasSuffix(message, c.field) {
			t.Errorf("%s: got %+v, want a problem with %q", name, c.got, c.field)
		}
		if _, err := json.Marshal(c.value); (err != nil) != (c.field != "") {
			t.Errorf("%s: JSON of a %v: %v", name, reflect.TypeOf(c.value), err)
		}
	}
}

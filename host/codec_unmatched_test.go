// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"log/slog"
	"reflect"
	"testing"
)

// The check also gets payloads that a codec of another format has accepted.
func FuzzUnmatchedObjectHasMembersButNoField(f *testing.F) {
	for _, text := range []string{`{}`, `{"":1}`, ` {"a" : [1,{"b":"]"}], "c\\":{"id":1} } `, `{"a":1,"a":2,"\u0049d":0}`, `{:,"\`, `{"a":]]},`} {
		f.Add([]byte(text))
	}
	w := newUnmatchedWatch(reflect.TypeFor[bill](), new(codecs), "", slog.Default())
	f.Fuzz(func(t *testing.T, text []byte) {
		got := w.check(text, "") != nil
		var (
			object map[string]json.RawMessage
			fields struct{ ID, Paid json.RawMessage }
		)
		isObject := json.Unmarshal(text, &object) == nil && json.Unmarshal(text, &fields) == nil
		if want := isObject && len(object) > 0 && fields.ID == nil && fields.Paid == nil; got != want {
			t.Errorf("got an error: %v, want %v", got, want)
		}
	})
}

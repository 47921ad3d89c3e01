// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"log/slog"
	"reflect"
	"testing"
)

// The search reads payloads of any format without validating them.
func FuzzUnmatchedSearchCountsTheMembersOfAnObject(f *testing.F) {
	for _, text := range []string{`{}`, `{"":1}`, ` {"a" : [1,{"b":"]"}], "c\\":{"id":1} } `, `{:,"\`, `{"a":]]},`} {
		f.Add([]byte(text))
	}
	w := newUnmatchedWatch(reflect.TypeFor[bill](), new(codecs), slog.Default())
	f.Fuzz(func(t *testing.T, text []byte) {
		found := w.search(text, 1)
		var object map[string]json.RawMessage
		if json.Unmarshal(text, &object) != nil {
			return
		}
		// A map counts a repeated name once.
		if found.members < len(object) || found.members > 0 && len(object) == 0 {
			t.Errorf("got %d members, want %d", found.members, len(object))
		}
	})
}

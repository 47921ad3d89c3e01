// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
)

// storedPublishes is the format that existing journals contain, so it must always decode.
const storedPublishes = "\x01\x01\x07\x02\x01e\x01n\x01d\x02{}\x01\x00\x01a\x00\x00\x01b\x01\x00" +
	"\x01\x00\x00\x00\x01e\x01m\x00\x00\x00\x01p"

func TestPublishesKeepTheirStoredFormat(t *testing.T) {
	want := []Publish{{
		To: core.Destination{Endpoint: "e", Name: "n"}, Purpose: 1, WithCarry: true, DeliverAfter: 7, DedupID: "d", Options: []byte("{}"),
		Message: core.Message{Headers: core.Headers{{Name: "a", Value: []byte{}}, {Name: "b"}}}, Fixed: true,
	}, {
		To: core.Destination{Endpoint: "e", Name: "m"}, Purpose: 1, Message: core.Message{Payload: []byte("p")}, Fixed: true,
	}}
	if got := string(encodePublishes(want)); got != storedPublishes {
		t.Errorf("got %q, want %q", got, storedPublishes)
	}
	got, ok := decodePublishes([]byte(storedPublishes))
	if diff := cmp.Diff(want, got); diff != "" || !ok {
		t.Errorf("decoded %v (-want +got):\n%s", ok, diff)
	}
}

func FuzzStoredPublishes(f *testing.F) {
	f.Add([]byte(storedPublishes))
	f.Add([]byte(storedPublishes[:9]))
	f.Fuzz(func(t *testing.T, b []byte) {
		publishes, ok := decodePublishes(b)
		if !ok {
			return
		}
		again, _ := decodePublishes(encodePublishes(publishes))
		if diff := cmp.Diff(publishes, again); diff != "" {
			t.Error(diff)
		}
	})
}

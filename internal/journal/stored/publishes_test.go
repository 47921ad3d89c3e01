// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
)

// storedPublishes is the format that existing journals contain, so it must always decode.
const storedPublishes = "\x01\x01\x07\x02\x01e\x01n\x01d\x02{}\x01\x00\x01a\x00\x00\x01b\x01\x00" +
	"\x01\x00\x00\x00\x01e\x01m\x00\x00\x00\x01p"

func TestPublishesKeepTheirStoredFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		carry := []byte("c")
		want := []Outgoing{{Due: time.Now().Add(7), Copy: journaltype.Copy{
			To: core.Destination{Endpoint: "e", Name: "n"}, Purpose: 1, Carry: carry, DedupID: "d", Options: []byte("{}"),
			Message: core.Message{Name: "n", Headers: core.Headers{{Name: "a", Value: []byte{}}, {Name: "b"}}},
		}}, {Copy: journaltype.Copy{
			To: core.Destination{Endpoint: "e", Name: "m"}, Purpose: 1, Message: core.Message{Name: "m", Payload: []byte("p")},
		}}}
		if got := string(EncodePublishes(want).encoded); got != storedPublishes {
			t.Errorf("got %q, want %q", got, storedPublishes)
		}
		// In records from earlier releases, the publishes are the last field.
		released := "\x01\x02\x01i\x01p\x01c\x01s\x01t\x02!u" + string(rune(len(storedPublishes))) + storedPublishes
		data := DecodeHostData([]byte(released))
		got, err := data.Publishes.Decode(data.Carry)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("decoded with the error %v (-want +got):\n%s", err, diff)
		}
		if again := string(data.Encode()); !strings.HasPrefix(again, released) {
			t.Errorf("got %q, want it to start with %q", again, released)
		}
	})
}

func TestPublishesKeepWhoChoseTheirTopicAndTheirTries(t *testing.T) {
	want := []Outgoing{{}, {Chosen: true, Tries: Tries{Suspicion: 3, Flight: 1 << 62}}}
	state := new(HostData{Publishes: EncodePublishes(want)}).Encode()
	got, err := DecodeHostData(state).Publishes.Decode(nil)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("decoded with the error %v (-want +got):\n%s", err, diff)
	}
}

func FuzzHostData(f *testing.F) {
	for _, publishes := range []string{storedPublishes, storedPublishes[:9]} {
		f.Add(new(HostData{Carry: []byte("c"), Publishes: Publishes{encoded: []byte(publishes)}}).Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		data := DecodeHostData(b)
		publishes, err := data.Publishes.Decode(data.Carry)
		if err != nil {
			return
		}
		data.Publishes = EncodePublishes(publishes)
		again, _ := DecodeHostData(data.Encode()).Publishes.Decode(data.Carry)
		if diff := cmp.Diff(publishes, again, cmpopts.IgnoreFields(Outgoing{}, "Due")); diff != "" {
			t.Error(diff)
		}
	})
}

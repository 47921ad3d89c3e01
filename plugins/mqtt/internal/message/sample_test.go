// SPDX-License-Identifier: Apache-2.0

package message_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
)

// The recordings show RustStream retrying a message and then dead-lettering it.
func TestMatchesRecordedRustStreamSession(t *testing.T) {
	job := func(name string, count ...string) core.Message {
		return core.Message{Name: name, Payload: []byte("job"), Headers: slices.Concat(headers("x-tenant", "acme"), headers(count...), headers("content-type", "text/plain"))}
	}
	first, retry, dead := job("dev/2/t"), job("dev/2/t", core.CountHeader, "1"), job("dead/t", core.CountHeader, "2")
	for side, want := range map[string][]core.Message{"broker": {first, retry}, "client": {retry, dead}} {
		recording := filetest.Read(t, "testdata/session-"+side+".bin")
		var got []core.Message
		for r := bytes.NewReader(recording); len(got) < len(want); {
			next, err := packets.ReadPacket(r)
			if err != nil {
				t.Fatal(err)
			}
			if p, ok := next.Content.(*packets.Publish); ok {
				m, _ := message.Decode(p)
				got = append(got, m)
				if diff := cmp.Diff(p.Properties, message.Encode(&m, "").Properties); side == "client" && diff != "" {
					t.Error(diff)
				}
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
}

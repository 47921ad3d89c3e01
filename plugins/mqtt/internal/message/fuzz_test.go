// SPDX-License-Identifier: Apache-2.0

package message_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/eclipse/paho.golang/packets"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// FuzzDecode checks that Decode never panics, returns UTF-8 header names, and yields a message that
// survives a round trip.
func FuzzDecode(f *testing.F) {
	f.Add([]byte("a/b"), []byte(prop(user, "a", "1")+prop(contentType, "text/plain")+prop(responseTopic, "r")+prop(correlation, "\xff")), byte(1))
	f.Add([]byte("a"), []byte(prop(user, "Content-Type", "a")+prop(user, "content-type", "b")+prop(user, "mqtt-retained", "x")), byte(8))
	f.Add([]byte("a"), []byte(prop(user, "a\t", "\xff")+prop(user, "reply-to", "#")), byte(9))
	f.Fuzz(func(t *testing.T, name, properties []byte, flags byte) {
		body := str(string(name)) + string(binary.AppendUvarint(nil, uint64(len(properties)))) + string(properties) + "p"
		frame, _, err := packet.ScanPublish(append(binary.AppendUvarint([]byte{0x30}, uint64(len(body))), body...), nil)
		if err != nil || len(name) > packet.MaxString {
			return
		}
		in := &packets.Publish{Duplicate: flags&8 != 0, Retain: flags&1 != 0, Properties: &packets.Properties{}}
		if err := frame.Unpack(in); err != nil {
			t.Fatalf("Paho rejects a packet that passed the scan: %v", err)
		}
		first, fault := message.Decode(in)
		if fault != nil && fault.Message == "" || string(first.Payload) != "p" {
			t.Errorf("payload %q, fault %v", first.Payload, fault)
		}
		for _, h := range first.Headers {
			if !utf8.ValidString(h.Name) {
				t.Errorf("name %q", h.Name)
			}
		}
		if topic.CheckDelivered(first.Name) != nil { // a topic that begins with $share/ cannot be published to
			return
		}
		if f := message.CheckCopy(&first); f != nil {
			t.Fatalf("%v cannot be published: %v", first.Headers, f)
		}
		second := roundTrip(t, message.Encode(&first, ""))
		first.Headers = first.Headers.Without(message.Retained, message.Redelivered)
		for i, h := range first.Headers {
			switch name := strings.ToLower(h.Name); name {
			case "content-type", "reply-to", "correlation-id": // these become MQTT properties, which lose the name's case
				if len(h.Value) > 0 {
					first.Headers[i].Name = name
				}
			}
		}
		if diff := cmp.Diff(first, second, equalMessages); diff != "" {
			t.Error(diff)
		}
	})
}

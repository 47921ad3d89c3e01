// SPDX-License-Identifier: Apache-2.0

package message_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// equalMessages holds the cmp options for messages. Comparing byte slices whole is faster for large payloads.
var equalMessages = cmp.Options{
	cmpopts.EquateEmpty(),
	cmp.FilterValues(func(x, y []byte) bool { return len(x)+len(y) > 0 }, cmp.Comparer(bytes.Equal)),
}

// headers builds a header list from alternating names and values.
func headers(pairs ...string) core.Headers {
	h := core.Headers{}
	for i := 0; i < len(pairs); i += 2 {
		h = append(h, core.Header{Name: pairs[i], Value: []byte(pairs[i+1])})
	}
	return h
}

// received returns a PUBLISH with the given raw properties.
func received(t testing.TB, properties string) *packets.Publish {
	t.Helper()
	p := &packets.Publish{Topic: "a", Payload: []byte("p"), Properties: &packets.Properties{}}
	raw := append(binary.AppendUvarint(nil, uint64(len(properties))), properties...)
	if err := p.Properties.Unpack(bytes.NewBuffer(raw), packets.PUBLISH); err != nil {
		t.Fatal(err)
	}
	return p
}

// str encodes an MQTT string. prop encodes a property that consists of strings.
func str(s string) string { return string(binary.BigEndian.AppendUint16(nil, uint16(len(s)))) + s }

func prop(id byte, s ...string) string {
	b := string([]byte{id})
	for _, s := range s {
		b += str(s)
	}
	return b
}

// roundTrip encodes p as a packet and decodes it again. It also checks the predicted packet size.
func roundTrip(t testing.TB, p *packets.Publish) core.Message {
	t.Helper()
	var wire bytes.Buffer
	if n, err := p.WriteTo(&wire); err != nil || int(n) != message.Size(p) {
		t.Fatalf("wrote %d bytes, want %d: %v", n, message.Size(p), err)
	}
	read, err := packets.ReadPacket(&wire)
	if err != nil {
		t.Fatal(err)
	}
	m, f := message.Decode(read.Content.(*packets.Publish))
	if f != nil {
		t.Fatal(f)
	}
	return m
}

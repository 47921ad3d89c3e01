// SPDX-License-Identifier: Apache-2.0

package message_test

import (
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
)

// Short names for the MQTT property identifiers.
const (
	format, expiry, contentType, responseTopic, correlation, identifier, user = packets.PropPayloadFormat, packets.PropMessageExpiry, packets.PropContentType,
		packets.PropResponseTopic, packets.PropCorrelationData, packets.PropSubscriptionIdentifier, packets.PropUser
)

func TestDecode(t *testing.T) {
	for name, tt := range map[string]struct {
		properties string
		want       core.Headers
	}{
		"nothing":     {"", nil},
		"no headers":  {string([]byte{format, 1, expiry, 0, 0, 0, 60, identifier, 5}), nil},
		"each":        {prop(user, "a", "1") + prop(contentType, "text/plain") + prop(responseTopic, "r/1") + prop(correlation, "\x00\xff"), headers("a", "1", "content-type", "text/plain", "reply-to", "r/1", "correlation-id", "\x00\xff")},
		"their order": {prop(correlation, "c") + prop(user, "a", "1") + prop(contentType, "") + prop(user, "b", ""), headers("a", "1", "b", "", "correlation-id", "c")},
		"repeats":     {prop(user, "X-A", "1") + prop(user, "x-a", "2") + prop(user, "b", "") + prop(user, "X-A", "3") + prop(user, "X-A", "3"), headers("X-A", "1", "x-a", "2", "b", "", "X-A", "3", "X-A", "3")},
		"nameless":    {prop(user, "", "1") + prop(user, "", ""), headers("", "1", "", "")},
		"replies":     {prop(responseTopic, "a/#"), headers("reply-to", "a/#")},
		"controls":    {prop(user, "a\tb", "c\r\n\ufffe"), headers("a\tb", "c\r\n\ufffe")},

		"MQTT property overrides user property": {prop(user, "Content-Type", "a") + prop(contentType, "b"), headers("content-type", "b")},
		"MQTT property first":                   {prop(contentType, "b") + prop(user, "Content-Type", "a") + prop(user, "x", "y"), headers("x", "y", "content-type", "b")},
		"overridden user property is invalid":   {prop(contentType, "b") + prop(user, "Content-Type", "\xff"), headers("content-type", "b")},
		"user property without MQTT property":   {prop(user, "x", "y") + prop(user, "Correlation-ID", "c") + prop(user, "z", ""), headers("x", "y", "z", "", "Correlation-ID", "c")},
		"last user property wins":               {prop(user, "reply-to", "a") + prop(user, "x", "y") + prop(user, "Reply-To", "b"), headers("x", "y", "Reply-To", "b")},
		"flag headers cannot be forged":         {prop(user, "mqtt-retained", "true") + prop(user, "MQTT-Redelivered", "true") + prop(user, "a", ""), headers("a", "")},
	} {
		t.Run(name, func(t *testing.T) {
			m, f := message.Decode(received(t, tt.properties))
			if f != nil {
				t.Fatal(f)
			}
			if diff := cmp.Diff(core.Message{Name: "a", Headers: tt.want, Payload: []byte("p")}, m, equalMessages); diff != "" {
				t.Error(diff)
			}
			if f := message.CheckCopy(&m); f != nil {
				t.Errorf("a copy cannot be published: %v", f)
			}
		})
	}
}

func TestDecodeMapsRetainAndDupToHeaders(t *testing.T) {
	for _, tt := range []struct {
		retain, dup bool
		want        core.Headers
	}{
		{false, false, headers("a", "b")},
		{true, false, headers("a", "b", "mqtt-retained", "true")},
		{false, true, headers("a", "b", "mqtt-redelivered", "true")},
		{true, true, headers("a", "b", "mqtt-retained", "true", "mqtt-redelivered", "true")},
	} {
		p := received(t, prop(user, "a", "b")+prop(user, "mqtt-retained", "x"))
		p.Retain, p.Duplicate = tt.retain, tt.dup
		if m, f := message.Decode(p); f != nil || !cmp.Equal(tt.want, m.Headers) {
			t.Errorf("%v, %v", m.Headers, f)
		}
	}
}

// Decode returns a fault for an invalid property, along with the payload and the valid headers.
func TestDecodeUndecodable(t *testing.T) {
	for name, tt := range map[string]struct {
		properties string
		want       core.Headers
		words      string
		code       core.FaultCode
	}{
		"value not UTF-8":             {prop(user, "a", "1") + prop(user, "b", "\xff") + prop(user, "c", "3"), headers("a", "1", "c", "3"), `property "b" is not UTF-8`, core.FaultInvalid},
		"name not UTF-8":              {prop(user, "\xff", "1"), nil, `"\xff" is not UTF-8`, core.FaultInvalid},
		"null in a value":             {prop(user, "b", "x\x00"), nil, `"x\x00"`, core.FaultInvalid},
		"null in a name":              {prop(user, "b\x00", "x"), nil, `"b\x00"`, core.FaultInvalid},
		"surrogate":                   {prop(user, "b", "\xed\xa0\x80"), nil, "not UTF-8", core.FaultInvalid},
		"content type not UTF-8":      {prop(contentType, "\xff") + prop(user, "a", "1"), headers("a", "1"), `"content-type" is not UTF-8`, core.FaultInvalid},
		"response topic not UTF-8":    {prop(responseTopic, "\xff"), nil, `"reply-to" is not UTF-8`, core.FaultInvalid},
		"the first error is reported": {prop(user, "b", "\xff") + prop(user, "c", "\xfe"), nil, `"b"`, core.FaultInvalid},
		"too many":                    {strings.Repeat(prop(user, "", ""), message.MaxHeaders+1), nil, "more than 65536 user properties", core.FaultTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			m, f := message.Decode(received(t, tt.properties))
			if f == nil || f.Code != tt.code || f.Transient || !strings.Contains(f.Message, tt.words) || !strings.Contains(f.Message, `topic "a"`) {
				t.Errorf("fault %v", f)
			}
			if diff := cmp.Diff(core.Message{Name: "a", Headers: tt.want, Payload: []byte("p")}, m, equalMessages); diff != "" {
				t.Error(diff)
			}
			if f := message.CheckCopy(&m); f != nil {
				t.Errorf("the partial message cannot be published: %v", f)
			}
		})
	}
	t.Run("exactly MaxHeaders", func(t *testing.T) {
		if m, f := message.Decode(received(t, strings.Repeat(prop(user, "", ""), message.MaxHeaders))); f != nil || len(m.Headers) != message.MaxHeaders {
			t.Errorf("%d headers, %v", len(m.Headers), f)
		}
	})
}

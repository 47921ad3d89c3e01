// SPDX-License-Identifier: Apache-2.0

package message

import (
	"maps"
	"strings"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// storedCarry is an encoded Carry value. Journals store such values, so the format must not change.
const storedCarry = "P\x01\x0e\x10\x01\x01\x05\x01t\x01k\x01\xff"

func TestStoredCarryRestoresTheOriginal(t *testing.T) {
	m := lib.ProducerMessage{Properties: map[string]string{core.CountHeader: "2"}}
	restoreCarry(&m, []byte(storedCarry))
	want := map[string]string{RealTopic: "t", OriginMessageID: "7:8:-1"}
	if m.Key != "k" || m.OrderingKey != "\xff" || m.EventTime.UnixMilli() != 5 || !maps.Equal(m.Properties, want) {
		t.Errorf("got %+v", m)
	}
}

func FuzzCarry(f *testing.F) {
	for i := range len(storedCarry) + 1 {
		f.Add([]byte(storedCarry[:i]))
	}
	f.Fuzz(func(t *testing.T, carry []byte) {
		var m lib.ProducerMessage
		restoreCarry(&m, carry)
		if id, ok := m.Properties[OriginMessageID]; ok {
			if _, err := topic.ParseID(id); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestInvalidFieldHeadersAreRefused(t *testing.T) {
	for name, value := range map[string]string{EventTimeHeader: "0", "Pulsar-Event-Time": "noon", BinaryOrderingKeyHeader: "?", KeyHeader: "\xff"} {
		m := pluginapi.Outgoing{Message: core.Message{Headers: core.Headers{{Name: name, Value: []byte(value)}}}}
		if _, err := Encode(&m, &settings.PublishOptions{}, &settings.Settings{}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

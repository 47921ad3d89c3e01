// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"testing"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestFullStreamDoesNotTakeAResentMessageForADuplicate(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{MaxMsgs: 1, Discard: jetstream.DiscardNew})
	f.produce("fills the stream")
	conn, m := f.connect(), servicetest.Message(f.name, "refused")
	m.DedupID = "id"
	for range 2 {
		if r := servicetest.Publish(t.Context(), t, conn, m)[0]; r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultExhausted {
			t.Errorf("got the status %v with %v, want a refusal by the full stream", r.Status, r.Fault)
		}
	}
}

func TestDuplicateOfAMessageThatWasNeverStoredIsNotConfirmed(t *testing.T) {
	f := newFixture(t)
	_, err := f.js.Conn().Subscribe(f.name, func(m *natsgo.Msg) {
		m.Respond([]byte(`{"stream": "old", "seq": 0, "duplicate": true}`)) // NATS 2.10 answers this way for a message that it did not store
	})
	check(t, err)
	check(t, f.js.Conn().Flush())
	r := servicetest.Publish(t.Context(), t, f.connect(), servicetest.Message(f.name, "resent"))[0]
	if r.Status != pluginapi.ReceiptUnknown || r.Fault.Code != core.FaultTimeout {
		t.Errorf("got the status %v with %v, want an unknown outcome", r.Status, r.Fault)
	}
}

// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

const schema7 = "\x00\x00\x00\x00\x07"

// storeEvents creates the journal "store" with three dead letters: JSON that blocks its ordering key, Avro,
// and a tombstone. The first two have a schema registry frame.
func storeEvents(t *testing.T) {
	t.Chdir(t.TempDir())
	order := core.Message{Payload: []byte(schema7 + `{"id":1}`), Headers: core.Headers{{Name: "partition-key", Value: []byte("ann")}}}
	b := localretry.Batch{Add: []localretry.Entry{{Endpoint: "in", Subscription: "orders", OrderKey: "north", Message: order}}}
	for _, m := range []core.Message{
		order,
		{Payload: []byte(schema7 + "\x06A-1")},
		{Headers: core.Headers{{Name: core.NullHeader, Value: []byte("true")}}},
	} {
		l := dlq.Letter{Endpoint: "in", Subscription: "orders", Time: time.Now(), Error: "late", Message: m}
		b.DeadLetters = append(b.DeadLetters, localretry.DeadLetter{Letter: l})
	}
	first := &b.DeadLetters[0]
	first.HoldKey, first.Type, first.Origin = "north", "placed\x1b", "partition 3, offset 42"
	j, err := journal.Open("store")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(j.WriteLocal(t.Context(), b), j.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestEventsAreShownWithTheirTypeOriginKeyAndSchema(t *testing.T) {
	storeEvents(t)
	runSteps(t,
		step{"dlq list store", 0, `placed\x1b north (held) 0 late (schema 7) {"id":1}`},
		step{"dlq list store", 0, "- - 0 late (tombstone)"},
		step{"retries list store", 0, `(schema 7) {"id":1}`},
		step{"dlq show store 1", 0, "Origin partition 3, offset 42\nType placed\\x1b\nKey ann\nHolds key north\nHeld messages 1 "},
		step{"dlq show store 1 -o json", 0, `"base64": "AAAAAAd7ImlkIjoxfQ=="`},
		step{"dlq show store 1 -o json", 0, "\"held\": 1,\n \"schema_id\": 7"},
		step{"dlq show store 2", 0, "Payload schema ID 7\nPayload as text .A-1\n"},
		step{"dlq show store 3", 0, "Payload (tombstone)"},
	)
}

func TestEditKeepsOneFrameAroundJSON(t *testing.T) {
	storeEvents(t)
	filetest.Write(t, "framed", "\x00\x00\x00\x00\x08[3]")
	runSteps(t,
		step{"dlq edit store 1 --payload [2]", 0, "Keeping the frame of schema 7"},
		step{"dlq edit store 1 --set-header a:b", 0, "Edited"},
		step{"dlq show store 1", 0, "Payload bytes 8\nPayload schema ID 7\nPayload [2]\n"},
		step{"dlq edit store 1 --payload-file framed", 0, "Edited"},
		step{"dlq show store 1", 0, "Payload bytes 8\nPayload schema ID 8\nPayload [3]\n"},
		step{"dlq edit store 1 --payload [4] --raw", 0, "Edited"},
		step{"dlq show store 1", 0, "Payload bytes 3\nPayload [4]\n"},
		step{"dlq edit store 2 --payload [5]", 0, "lacks the frame of schema 7"},
		step{"dlq show store 2", 0, "Payload bytes 3\nPayload [5]\n"},
	)
}

func TestEditReportsThatItRemovesTheSchemaHeader(t *testing.T) {
	storeEvents(t)
	runSteps(t,
		step{"dlq edit store 2 --set-header x-longshore-schema:orders@0", 0, "Edited"},
		step{"dlq edit store 2 --payload [5] --raw", 0, `edit again with --set-header "x-longshore-schema:orders@0"`},
	)
}

func TestFramedJSONIsStoredAsUTF8(t *testing.T) {
	storeEvents(t)
	filetest.Write(t, "utf16", "\xff\xfe[\x00]\x00")
	filetest.Write(t, "latin1", "\"Zo\xeb\"")
	runSteps(t,
		step{"dlq edit store 1 --payload-file utf16", 0, "Edited"},
		step{"dlq edit store 1 --payload-file latin1", 2, "save it as UTF-8"},
		step{"dlq show store 1", 0, "Payload schema ID 7\nPayload []\n"},
	)
}

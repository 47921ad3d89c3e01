// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
)

func TestEraseListsDeletesAndReportsWhatItCannotReach(t *testing.T) {
	file := journaled(t, storingService)
	var batch host.JournalBatch
	for _, payload := range []string{"to Alice@example.com\t", "\x1f\x8b"} {
		batch.DeadLetters = append(batch.DeadLetters, dlq.Letter{Endpoint: "in", Subscription: "orders", Time: time.Now(), Message: core.Message{
			Payload: []byte(payload), Headers: core.Headers{{Name: "partition-key", Value: []byte("c-17")}},
		}})
	}
	if _, err := holdJournal(t).Write(t.Context(), batch); err != nil {
		t.Fatal(err)
	}
	expect(t, 2, "missing or blank", "erase", file, "--yes")
	expect(t, 2, "missing or blank", "erase", file, "--key", "c-17", "--text", "", "--yes")
	expect(t, 2, "one at a time", "erase", file, "--key", "c-17", "--text", "alice", "--yes")
	expect(t, 2, "add --yes", "erase", file, "--text", "alice")
	expect(t, 0, `payload: to alice@example.com\t`, "erase", file, "--text", "alice", "--dry-run")
	expect(t, 11, "Deleted 1 message.\nOut of reach:\n  1 dead letter (2): the payload is compressed", "erase", file, "--text", "alice", "--yes")
	expect(t, 0, `"deleted": 1`, "erase", "retries.db", "--key", "c-17", "--yes", "-o", "json")
}

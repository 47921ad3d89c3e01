// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

// Outbox is the outbox of a shared journal, as an application sees it.
type Outbox struct {
	T  *testing.T
	DB *memjournal.Database
}

func (o Outbox) Commit(to core.Destination, payloads ...string) {
	for _, p := range payloads {
		if err := host.PublishTx(o.T.Context(), o.DB, to, []byte(p)); err != nil {
			o.T.Fatal(err)
		}
	}
}

func (o Outbox) State() (waiting int, parked []string) {
	contents := o.DB.Contents()
	for _, e := range contents.Copies {
		parked = append(parked, string(e.Copy.Message.Payload))
	}
	return len(contents.Outbox), parked
}

type RecordingTx struct{ Copies []host.Copy }

func (tx *RecordingTx) Enqueue(_ context.Context, c host.Copy, _ time.Duration) error {
	tx.Copies = append(tx.Copies, c)
	return nil
}

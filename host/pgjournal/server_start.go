// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/client/pgclient"
)

// A failover to an asynchronous standby can undo the commit of a handler or a publish. Removing the message on
// the new primary would then lose it. A message is therefore removed only if the server's start time has not
// changed since the message was read. Otherwise it runs again.

// sameServerSQL is a SQL condition that the server's start time is the one given to compareServerStart.
const sameServerSQL = "current_setting('longshore.same_server')::bool"

func readServerStart(b *pgx.Batch, into *int64) {
	b.Queue("SELECT " + pgclient.ServerStartSQL).QueryRow(scanInto(into))
}

// compareServerStart adds a statement that sets the value of sameServerSQL for the rest of the batch.
func compareServerStart(b *pgx.Batch, start int64) {
	b.Queue("SELECT set_config('longshore.same_server', ("+pgclient.ServerStartSQL+" = $1)::text, true)", start)
}

// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// addCopies queues the insertion of copies. If ids is not nil, it receives their IDs.
func (d *database) addCopies(b *pgx.Batch, entries []host.JournalEntry, ids *[]string) {}

// releaseClaims queues the release of everything that a replica has claimed.
func (d *database) releaseClaims(b *pgx.Batch, owner int64, crashed bool) {}

// HeldAmong implements shared.Store.
func (s sharedStore) HeldAmong(ctx context.Context, at core.Destination, keys []string) ([]string, error) {
	return nil, nil
}

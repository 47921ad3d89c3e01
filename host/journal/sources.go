// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"

	"github.com/longshore-go/longshore/internal/journal/sources"
)

// sourcesSchema is not one of the migrations. The first write creates the table, so a file of any format may lack it.
const sourcesSchema = `CREATE TABLE IF NOT EXISTS sources (
	id     INTEGER PRIMARY KEY CHECK (id = 1),
	record BLOB NOT NULL -- sources.Record as JSON
) STRICT`

// Sources lets package host record its endpoints and subscriptions. Like [Journal.Schedule], it is not
// for applications.
func (j *Journal) Sources() sources.Store { return sourceStore{j.db} }

// Sources gives the CLI the host's record of its endpoints and subscriptions. It is not for applications.
func (a *Admin) Sources() sources.Store { return adminSourceStore{a} }

// sourceStore implements sources.Store for the host that has the journal open, which is the only live replica.
type sourceStore struct{ db *database }

func (s sourceStore) Read(ctx context.Context) (record []byte, _ sources.Facts, err error) {
	err = s.db.read(ctx, func() error {
		var exists bool
		if err := s.db.queryRow("SELECT count(*) FROM sqlite_schema WHERE name = 'sources'", nil, &exists); err != nil || !exists {
			return err
		}
		return s.db.queryRow("SELECT (SELECT record FROM sources)", nil, &record)
	})
	return record, sources.Facts{Live: []sources.Replica{{}}}, err
}

func (s sourceStore) Swap(ctx context.Context, old, record []byte) (bool, error) {
	return s.swap(ctx, unsynced, old, record)
}

func (s sourceStore) swap(ctx context.Context, level durability, old, record []byte) (swapped bool, err error) {
	err = s.db.write(ctx, level, func() error {
		if err := s.db.execScript(sourcesSchema); err != nil {
			return err
		}
		changed, err := s.db.exec("INSERT INTO sources VALUES (1, ?) ON CONFLICT DO UPDATE SET record = excluded.record WHERE record = ?", record, old)
		swapped = changed > 0
		return err
	})
	return swapped, err
}

// adminSourceStore implements sources.Store for an Admin, whose own connection is read-only.
type adminSourceStore struct{ a *Admin }

func (s adminSourceStore) Read(ctx context.Context) ([]byte, sources.Facts, error) {
	record, facts, err := sourceStore{s.a.db}.Read(ctx)
	if err != nil {
		return nil, sources.Facts{}, err
	}
	running, err := s.a.HostRunning() // check the lock too, because the record still lists a host that was killed
	if !running {
		facts.Live = nil
	}
	return record, facts, err
}

func (s adminSourceStore) Swap(ctx context.Context, old, record []byte) (swapped bool, err error) {
	err = s.a.withWriter(func(w *database) error {
		swapped, err = sourceStore{w}.swap(ctx, synced, old, record)
		return err
	})
	return swapped, err
}

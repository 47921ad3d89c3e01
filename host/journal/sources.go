// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// sourcesSchema is not a migration. Earlier releases ignore the table, so they can still open the file.
const sourcesSchema = `CREATE TABLE IF NOT EXISTS sources (
	endpoint     TEXT NOT NULL,
	subscription TEXT NOT NULL,
	details      BLOB NOT NULL, -- stored.Source as JSON
	PRIMARY KEY (endpoint, subscription)
) STRICT`

// Sources lets package host record its endpoints and subscriptions. Like [Journal.Schedule], it is not
// for applications.
func (j *Journal) Sources() stored.Sources { return sourceStore{j.db} }

// Sources gives the tools the host's record. Like [Admin.Erasure], it is not for applications.
func (a *Admin) Sources() stored.Sources { return sourceStore{a.db} }

type sourceStore struct{ db *database }

func (s sourceStore) Record(ctx context.Context, all []stored.Source) error {
	return s.db.write(ctx, unsynced, func() error {
		if err := s.db.execScript(sourcesSchema + "; DELETE FROM sources"); err != nil {
			return err
		}
		for _, source := range all {
			if _, err := s.db.exec("REPLACE INTO sources VALUES (?, ?, ?)", source.Endpoint, source.Subscription, source.Details()); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s sourceStore) List(ctx context.Context) (all []stored.Source, err error) {
	err = s.db.read(ctx, func() error {
		var exists bool
		if err := s.db.queryRow("SELECT count(*) FROM sqlite_schema WHERE name = 'sources'", nil, &exists); err != nil || !exists {
			return err
		}
		var endpoint, subscription string
		var details []byte
		all = nil // read may repeat this function
		return s.db.eachRow("SELECT endpoint, subscription, details FROM sources ORDER BY 1, 2", nil, []any{&endpoint, &subscription, &details}, func() bool {
			all = append(all, stored.DecodeSource(endpoint, subscription, details))
			return true
		})
	})
	return all, err
}

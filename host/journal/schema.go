// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"fmt"
	"io/fs"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// applicationID marks a SQLite file as a journal. It spells "LSHJ".
const applicationID = 0x4c53484a

// schemaVersion is the user_version of an up-to-date journal.
const schemaVersion = len(migrations)

// migrations[n] upgrades version n to n+1. Released steps never change: append a new one.
// The import in package pgjournal reads these tables too.
var migrations = [...]string{`
CREATE TABLE entries (
	id           INTEGER PRIMARY KEY AUTOINCREMENT,
	endpoint     TEXT NOT NULL,    -- of the destination
	subscription TEXT NOT NULL,
	due          INTEGER NOT NULL, -- Unix nanoseconds
	lease        INTEGER,          -- when the claim expires; NULL if not claimed
	key          BLOB,
	attempt      INTEGER NOT NULL,
	failures     INTEGER NOT NULL,
	reason       TEXT NOT NULL,
	message      BLOB NOT NULL
) STRICT;
CREATE INDEX entries_due ON entries (endpoint, due) WHERE lease IS NULL;
CREATE INDEX entries_lease ON entries (endpoint, lease) WHERE lease IS NOT NULL;
CREATE UNIQUE INDEX entries_key ON entries (key) WHERE key IS NOT NULL;

-- Inserts have no trigger. They delay acks, so the writer counts them once per batch.
CREATE TABLE counts (
	endpoint TEXT PRIMARY KEY,
	total    INTEGER NOT NULL,
	parked   INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE TRIGGER count_update AFTER UPDATE OF failures ON entries BEGIN
	UPDATE counts SET parked = parked + (new.failures > 0) - (old.failures > 0) WHERE endpoint = old.endpoint;
END;
CREATE TRIGGER count_delete AFTER DELETE ON entries BEGIN
	UPDATE counts SET total = total - 1, parked = parked - (old.failures > 0) WHERE endpoint = old.endpoint;
END;
`, `
CREATE TABLE letters (
	id         INTEGER PRIMARY KEY AUTOINCREMENT,
	group_id   INTEGER NOT NULL,
	time       INTEGER NOT NULL, -- Unix nanoseconds
	key        BLOB,
	message_id TEXT NOT NULL,
	error      TEXT NOT NULL,
	details    TEXT NOT NULL,    -- dlq.Details as JSON
	message    BLOB NOT NULL
) STRICT;
CREATE INDEX letters_group ON letters (group_id);
CREATE INDEX letters_time ON letters (time);
CREATE UNIQUE INDEX letters_key ON letters (key) WHERE key IS NOT NULL;

CREATE TABLE letter_groups (
	id           INTEGER PRIMARY KEY AUTOINCREMENT,
	endpoint     TEXT NOT NULL,
	subscription TEXT NOT NULL,
	pattern      TEXT NOT NULL,
	size         INTEGER NOT NULL DEFAULT 0, -- the writer counts inserts, triggers the rest
	last         INTEGER NOT NULL DEFAULT 0, -- the latest time of any letter that it has held
	UNIQUE (endpoint, subscription, pattern)
) STRICT;

CREATE TABLE replays (
	id           INTEGER PRIMARY KEY AUTOINCREMENT,
	endpoint     TEXT NOT NULL,
	subscription TEXT NOT NULL,
	requested    INTEGER NOT NULL,
	rate         REAL NOT NULL,
	trial        INTEGER NOT NULL,
	keep_going   INTEGER NOT NULL,
	total        INTEGER NOT NULL DEFAULT 0,
	succeeded    INTEGER NOT NULL DEFAULT 0,
	failed       INTEGER NOT NULL DEFAULT 0,
	pending      INTEGER NOT NULL DEFAULT 0,
	starts       INTEGER NOT NULL DEFAULT 0,
	failed_in_a_row INTEGER NOT NULL DEFAULT 0,
	ended        TEXT, -- 'stopped' or 'cancelled'
	reason       TEXT NOT NULL DEFAULT '',
	state        TEXT AS (coalesce(ended, iif(pending > 0, 'running', 'done')))
) STRICT;
CREATE INDEX replays_state ON replays (state);

-- The rows of an ended replay stay until another replay takes them, so ending one is cheap.
CREATE TABLE replay_queue (letter INTEGER PRIMARY KEY, replay INTEGER NOT NULL) STRICT;
CREATE INDEX replay_queue_replay ON replay_queue (replay);

CREATE TRIGGER letter_move AFTER UPDATE OF group_id ON letters BEGIN
	UPDATE letter_groups SET size = size + 1, last = max(last, new.time) WHERE id = new.group_id;
	UPDATE letter_groups SET size = size - 1 WHERE id = old.group_id;
END;
CREATE TRIGGER letter_delete AFTER DELETE ON letters BEGIN
	UPDATE letter_groups SET size = size - 1 WHERE id = old.group_id;
	DELETE FROM replay_queue WHERE letter = old.id;
END;
CREATE TRIGGER group_empty AFTER UPDATE OF size ON letter_groups WHEN new.size = 0 BEGIN
	DELETE FROM letter_groups WHERE id = new.id;
END;
CREATE TRIGGER replay_dequeue AFTER DELETE ON replay_queue BEGIN
	UPDATE replays SET pending = pending - 1 WHERE id = old.replay;
END;
`, localSchema, `
ALTER TABLE letters ADD original BLOB; -- NULL unless the letter was edited
ALTER TABLE letters ADD first_stored INTEGER; -- the Time of an imported letter; time is that of the import
CREATE INDEX letters_message_id ON letters (message_id);
ALTER TABLE replays ADD to_endpoint TEXT NOT NULL DEFAULT '';
ALTER TABLE replays ADD to_subscription TEXT NOT NULL DEFAULT '';
ALTER TABLE replays ADD waiting INTEGER NOT NULL DEFAULT 0;
ALTER TABLE replays ADD due INTEGER NOT NULL DEFAULT 0;
ALTER TABLE replays ADD error TEXT NOT NULL DEFAULT '';
`, `
-- The messages that have a name. A claim moves them to entries.
CREATE TABLE scheduled (
	name     BLOB NOT NULL PRIMARY KEY,
	endpoint TEXT NOT NULL,
	due      INTEGER NOT NULL, -- Unix nanoseconds
	message  BLOB NOT NULL
) STRICT;
CREATE INDEX scheduled_due ON scheduled (endpoint, due);

ALTER TABLE counts ADD unnamed INTEGER NOT NULL DEFAULT 0; -- the part of total that the application has scheduled
ALTER TABLE counts ADD named INTEGER NOT NULL DEFAULT 0;   -- the rows of scheduled
UPDATE counts SET unnamed = e.n FROM (SELECT endpoint, count(*) AS n FROM entries WHERE subscription = '' AND failures <= 0 GROUP BY 1) e
WHERE counts.endpoint = e.endpoint;

DROP TRIGGER count_update;
CREATE TRIGGER count_update AFTER UPDATE OF failures ON entries BEGIN
	UPDATE counts SET parked = parked + (new.failures > 0) - (old.failures > 0),
		unnamed = unnamed - (old.subscription = '') * ((new.failures > 0) - (old.failures > 0)) WHERE endpoint = old.endpoint;
END;
DROP TRIGGER count_delete;
CREATE TRIGGER count_delete AFTER DELETE ON entries BEGIN
	UPDATE counts SET total = total - 1, parked = parked - (old.failures > 0),
		unnamed = unnamed - (old.subscription = '' AND old.failures <= 0) WHERE endpoint = old.endpoint;
END;
CREATE TRIGGER scheduled_insert AFTER INSERT ON scheduled BEGIN
	INSERT INTO counts (endpoint, total, parked, named) VALUES (new.endpoint, 0, 0, 1) ON CONFLICT DO UPDATE SET named = named + 1;
END;
CREATE TRIGGER scheduled_delete AFTER DELETE ON scheduled BEGIN
	UPDATE counts SET named = named - 1 WHERE endpoint = old.endpoint;
END;
`, waitSchema}

// Migrate upgrades an existing journal to the current format, as [Open] does, and returns its formats
// before and after. It leaves a current file alone, even while a host has it open. An older file must
// not be in use ([ErrInUse]). If there is no journal at path, the error matches [fs.ErrNotExist].
func Migrate(path string) (from, to int, err error) {
	if stored.IsMistakenPath(path) {
		return 0, 0, fmt.Errorf("%w: %w", fs.ErrNotExist, errAddress)
	}
	_, from, err = findExisting(path)
	if err != nil {
		return 0, 0, wrapError(path, err)
	}
	if from == schemaVersion {
		return from, from, nil
	}
	j, err := Open(path)
	if err != nil {
		return 0, 0, err
	}
	return from, schemaVersion, j.Close()
}

// version returns the schema version, which is 0 for an empty database. It refuses other
// applications' databases and newer journals.
func (d *database) version() (int, error) {
	var id, version, objects int
	err := d.queryRow(`SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema)
		FROM pragma_application_id, pragma_user_version`, nil, &id, &version, &objects)
	switch {
	case err != nil:
		return 0, err
	case id == 0 && version == 0 && objects == 0:
		return 0, nil
	case id != applicationID:
		return 0, errOtherDatabase
	case version < 1:
		return 0, errCorrupt
	case version > schemaVersion:
		return 0, fmt.Errorf("written by a newer longshore (format %d; this one reads up to %d): upgrade longshore, or use another path", version, schemaVersion)
	}
	return version, nil
}

// migrate brings the schema up to date. It runs in the caller's transaction.
func (d *database) migrate() error {
	version, err := d.version()
	if err != nil || version == schemaVersion {
		return err
	}
	for _, step := range migrations[version:] {
		if err := d.execScript(step); err != nil {
			return err
		}
	}
	return d.execScript(fmt.Sprintf("PRAGMA application_id = %d; PRAGMA user_version = %d", applicationID, schemaVersion))
}

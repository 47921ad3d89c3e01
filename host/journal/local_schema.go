// SPDX-License-Identifier: Apache-2.0

package journal

// localSchema is the migration that adds local retries. Inserting or deleting an entry fires no
// trigger, because triggers are slow. Instead, the Go code updates the counts once per
// batch for each queue and order key.
const localSchema = `
-- A queue is the local retries of one subscription. Its row is never deleted.
CREATE TABLE local_queues (
	id           INTEGER PRIMARY KEY,
	endpoint     TEXT NOT NULL,
	subscription TEXT NOT NULL,
	waiting      INTEGER NOT NULL DEFAULT 0,
	held         INTEGER NOT NULL DEFAULT 0,
	lines        INTEGER NOT NULL DEFAULT 0,
	cursor       INTEGER NOT NULL DEFAULT 0, -- every entry in local_due before this time is claimed
	UNIQUE (endpoint, subscription)
) STRICT;

CREATE TABLE local_entries (
	id      INTEGER PRIMARY KEY, -- from the sequence of the entries table
	queue   INTEGER NOT NULL,
	line    INTEGER,
	held    INTEGER NOT NULL,
	damaged INTEGER NOT NULL DEFAULT 0,
	due     INTEGER NOT NULL,    -- Unix nanoseconds
	key     TEXT,
	body    BLOB NOT NULL
) STRICT;
CREATE INDEX local_due ON local_entries (queue, due) WHERE NOT held AND NOT damaged;
CREATE INDEX local_line ON local_entries (line) WHERE line IS NOT NULL;
CREATE UNIQUE INDEX local_key ON local_entries (key) WHERE key IS NOT NULL;
INSERT INTO sqlite_sequence SELECT 'entries', 0 WHERE NOT EXISTS (SELECT * FROM sqlite_sequence WHERE name = 'entries');

CREATE TABLE local_lines (
	id      INTEGER PRIMARY KEY,
	queue   INTEGER NOT NULL,
	key     TEXT NOT NULL,
	entries INTEGER NOT NULL DEFAULT 0,
	letters INTEGER NOT NULL DEFAULT 0,
	held    INTEGER AS (entries - (entries > 0 AND letters = 0)),
	UNIQUE (queue, key)
) STRICT;

-- The dead letters that are first in a line.
CREATE TABLE local_holds (letter INTEGER, line INTEGER, PRIMARY KEY (letter, line)) STRICT, WITHOUT ROWID;
CREATE INDEX local_holds_line ON local_holds (line);

-- The host's claims, for Admin. ids is a JSON array, and may include removed entries.
CREATE TABLE local_claims (queue INTEGER PRIMARY KEY, ids TEXT NOT NULL) STRICT;

CREATE TABLE crash_marks (key TEXT PRIMARY KEY, count INTEGER NOT NULL) STRICT, WITHOUT ROWID;

-- Entries join a line as held. Only this trigger decides whether the oldest one is.
CREATE TRIGGER line_change AFTER UPDATE OF entries, letters ON local_lines BEGIN
	UPDATE local_entries SET held = new.letters > 0
		WHERE id = (SELECT min(id) FROM local_entries WHERE line = new.id) AND held != (new.letters > 0);
	UPDATE local_queues SET held = held + new.held - old.held,
		lines = lines + (new.entries + new.letters > 0) - (old.entries + old.letters > 0) WHERE id = new.queue;
	DELETE FROM local_lines WHERE new.entries + new.letters = 0 AND id = new.id;
END;
CREATE TRIGGER line_advance AFTER UPDATE OF held ON local_entries WHEN NOT new.held BEGIN
	UPDATE local_queues SET cursor = new.due WHERE id = new.queue AND cursor > new.due;
END;
CREATE TRIGGER hold_insert AFTER INSERT ON local_holds BEGIN
	UPDATE local_lines SET letters = letters + 1 WHERE id = new.line;
END;
CREATE TRIGGER hold_release AFTER DELETE ON letters WHEN EXISTS (SELECT * FROM local_holds WHERE letter = old.id) BEGIN
	UPDATE local_lines SET letters = letters - 1 WHERE id IN (SELECT line FROM local_holds WHERE letter = old.id);
	DELETE FROM local_holds WHERE letter = old.id;
END;
`

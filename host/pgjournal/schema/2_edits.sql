-- SPDX-License-Identifier: Apache-2.0

-- Running replicas lock these tables in any order, so waiting for any but the first could deadlock.
DO $$ DECLARE
	deadline timestamptz := clock_timestamp() + interval '4 seconds';
BEGIN
	WHILE clock_timestamp() < deadline LOOP
		BEGIN
			LOCK longshore.entries;
			LOCK longshore.letters, longshore.replays NOWAIT;
			RETURN;
		EXCEPTION WHEN lock_not_available THEN
			PERFORM pg_sleep(0.01);
		END;
	END LOOP;
	RAISE lock_not_available USING MESSAGE = 'an open transaction has used the journal, or a backup is running: let it end, and migrate again';
END $$;

ALTER TABLE longshore.entries ADD history bytea; -- the failed attempts of a copy

ALTER TABLE longshore.letters
	ADD original     bytea,  -- NULL unless the letter was edited; size includes it
	ADD first_stored bigint; -- the Time of an imported letter; time is that of the import
CREATE INDEX letters_message_id ON longshore.letters (sha256(message_id), (id + 0));

-- The queue of a replay is the one that receives the letters, because that decides which replica runs it.
ALTER TABLE longshore.replays
	ADD source          bigint, -- the queue of the letters; NULL stands for queue
	ADD to_endpoint     bytea NOT NULL DEFAULT '',
	ADD to_subscription bytea NOT NULL DEFAULT '',
	ADD waiting         bigint NOT NULL DEFAULT 0,
	ADD due             bigint,
	ADD error           bytea NOT NULL DEFAULT '';

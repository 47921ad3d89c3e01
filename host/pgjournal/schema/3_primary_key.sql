-- SPDX-License-Identifier: Apache-2.0

-- Running replicas would queue behind a wait for this lock, so wait only briefly at a time.
DO $$ DECLARE
	previous text := current_setting('lock_timeout');
	timeout text;
BEGIN
	FOREACH timeout IN ARRAY ARRAY['100ms', '100ms', '400ms', '2s'] LOOP
		PERFORM set_config('lock_timeout', timeout, true);
		BEGIN
			LOCK longshore.holds;
			PERFORM set_config('lock_timeout', previous, true);
			RETURN;
		EXCEPTION WHEN lock_not_available THEN
			PERFORM pg_sleep(0.4);
		END;
	END LOOP;
	RAISE lock_not_available USING MESSAGE = 'an open transaction has used longshore.holds, or a backup is running: let it end, and migrate again';
END $$;

-- PostgreSQL refuses to update or delete rows of a published table that has no primary key. The
-- index that this one replaces has kept the same pair of columns unique.
ALTER TABLE longshore.holds ADD PRIMARY KEY (letter, line);
DROP INDEX longshore.holds_letter;

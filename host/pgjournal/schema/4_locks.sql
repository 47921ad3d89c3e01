-- SPDX-License-Identifier: Apache-2.0

-- Applications and replicas would queue behind a wait for these locks, so wait only briefly at a time,
-- and longer only if the writers overlap.
DO $$ DECLARE
	previous text := current_setting('lock_timeout');
	timeout text;
BEGIN
	FOREACH timeout IN ARRAY ARRAY['100ms', '100ms', '400ms', '2s'] LOOP
		PERFORM set_config('lock_timeout', timeout, true);
		BEGIN
			LOCK longshore.outbox IN SHARE ROW EXCLUSIVE MODE;
			LOCK longshore.queues;
			LOCK longshore.entries IN SHARE MODE;
			PERFORM set_config('lock_timeout', previous, true);
			RETURN;
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			PERFORM pg_sleep(0.4);
		END;
	END LOOP;
	RAISE lock_not_available USING MESSAGE = 'an open transaction has written to longshore.outbox, or a backup is running: let it end, and migrate again';
END $$;

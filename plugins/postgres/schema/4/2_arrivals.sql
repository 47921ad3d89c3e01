-- Returns the messages that a claim must admit: all late ones, up to n that are ready, and the waiting
-- ones up to the cursor's next position. more means that further ones may follow. has_due means that
-- the claim also has deliveries that are due.
--
-- A message whose key has just been leased is usually ready a few claims later. Admitting it earlier
-- would cost two updates, so the cursor stops before it, and later claims read from there again. That
-- ends after about max_rereads claims. A claim that finds nothing else passes all that it has read.
--
-- The function is STABLE, so all of its queries see one snapshot. Otherwise a message could overtake
-- one that was committed before it was published.
CREATE OR REPLACE FUNCTION next_arrivals(
	g groups, c cursors, ordered boolean, at timestamptz, n integer, has_due boolean,
	OUT arrivals arrival[], OUT last_id bigint, OUT snapshot pg_snapshot, OUT more boolean
) LANGUAGE plpgsql STABLE AS $$
DECLARE
	max_late CONSTANT integer := 1000;
	max_rereads CONSTANT integer := 8;
	examinable integer := least(CASE WHEN has_due THEN max_rereads * n END, max_examined());
	late arrival[] := '{}';
	start bigint := 0;
	known_to bigint;
	known_ids bigint[]; -- the messages after start and up to known_to that have deliveries
	known_keys bigint[]; -- their keys
	ready arrival[];
	examined bigint; -- the number of messages
	reached bigint; -- the ID of the last one
BEGIN
	snapshot := pg_current_snapshot();
	-- A dump that is restored elsewhere meets other transaction IDs, so a new server starts over.
	IF c.server_start = pg_postmaster_start_time() THEN
		late := late_arrivals(g, c, max_late);
		start := c.last_id;
	END IF;
	IF cardinality(late) = max_late THEN
		start := (late[1]).id - 1;
		late := '{}';
	END IF;

	-- Most messages that are read again have deliveries. One scan finds those much faster than a lookup
	-- for each. The sum keeps the planner to the primary key.
	known_to := start + least(max_rereads * n, max_examined());
	SELECT array_agg(message_id), array_agg(key) FILTER (WHERE key IS NOT NULL) INTO known_ids, known_keys
	FROM deliveries WHERE message_id > start AND message_id <= known_to AND group_id + 0 = g.id;

	-- A key is free if it has no delivery, or only a marker.
	SELECT coalesce(array_agg(m), '{}'), max(number) INTO ready, examined FROM (
		SELECT (id, ctid, key, not_before)::arrival AS m, row_number FROM (
			SELECT id, ctid, key, not_before, row_number() OVER (ORDER BY id ROWS CURRENT ROW)
			FROM messages WHERE topic = g.topic AND slot = g.slot AND id > start ORDER BY id LIMIT examinable
		) m
		WHERE CASE
			WHEN m.not_before > at THEN false
			WHEN ordered AND m.key IN (SELECT unnest(known_keys)) THEN false
			WHEN ordered AND (SELECT message_id > 0 FROM deliveries WHERE group_id = g.id AND key = m.key ORDER BY place DESC LIMIT 1) THEN false
			WHEN m.id <= known_to THEN m.id NOT IN (SELECT unnest(known_ids))
			ELSE (SELECT true FROM deliveries WHERE message_id = m.id) IS NULL
		END LIMIT n
	) found (m, number);
	IF cardinality(ready) = n THEN
		reached := (ready[n]).id;
		more := true;
	ELSE
		SELECT coalesce(max(m.id), start), count(*) INTO reached, examined FROM (
			SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > start ORDER BY id LIMIT examinable
		) m;
		more := examined = examinable;
	END IF;
	arrivals := late || ready;
	IF examined = cardinality(ready) THEN -- none has to wait
		last_id := reached;
		RETURN;
	END IF;

	-- Stop before the first message that waits only for a recent lease.
	IF ordered AND (has_due OR cardinality(ready) > 0) THEN
		SELECT m.id - 1 INTO last_id FROM messages m
		WHERE topic = g.topic AND slot = g.slot AND m.id > start AND m.id <= reached AND CASE
			WHEN m.id IN (SELECT id FROM unnest(ready)) THEN false
			WHEN m.id IN (SELECT unnest(known_ids)) THEN false
			WHEN m.id > known_to AND (SELECT true FROM deliveries WHERE message_id = m.id) THEN false
			ELSE (
				SELECT lease IS NOT NULL AND place > c.last_place - max_rereads * n
				FROM deliveries WHERE group_id = g.id AND key = m.key ORDER BY place DESC LIMIT 1)
		END ORDER BY m.id LIMIT 1;
	END IF;
	last_id := coalesce(last_id, reached);
	arrivals := arrivals || ARRAY(
		SELECT (m.id, m.ctid, m.key, m.not_before)::arrival FROM messages m
		WHERE topic = g.topic AND slot = g.slot AND m.id > start AND m.id <= last_id AND CASE
			WHEN m.id IN (SELECT id FROM unnest(ready)) THEN false
			WHEN m.id <= known_to THEN m.id NOT IN (SELECT unnest(known_ids))
			ELSE (SELECT true FROM deliveries WHERE message_id = m.id) IS NULL
		END ORDER BY m.id);
END $$;

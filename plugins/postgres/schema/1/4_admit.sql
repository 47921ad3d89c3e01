-- Returns the messages that the cursor has passed because their transactions had not committed, up to n.
CREATE FUNCTION late_ids(g groups, c cursors, n integer) RETURNS bigint[] LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(
		SELECT m.id FROM (
			SELECT x, x FROM pg_snapshot_xip(c.snapshot) x
			UNION ALL
			SELECT pg_snapshot_xmax(c.snapshot), c.horizon
		) open (first, last), LATERAL (
			SELECT id FROM messages
			WHERE hashtextextended(topic, slot) = hashtextextended(g.topic, g.slot) AND xid BETWEEN open.first AND open.last
			OFFSET 0
		) m
		-- A restored message can have the ID of any transaction of this server.
		WHERE m.id <= c.last_id AND (SELECT true FROM deliveries WHERE message_id = m.id) IS NULL
		ORDER BY m.id LIMIT n);
END $$;

-- Returns the messages that a group has not admitted yet: all late ones, and up to n others. more
-- means that further ones may follow. The function is STABLE, so all of its queries see one snapshot.
-- Otherwise a message could overtake one that was committed before it was published.
CREATE FUNCTION unread(g groups, c cursors, n integer, OUT ids bigint[], OUT last_id bigint, OUT snapshot pg_snapshot, OUT more boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	max_late CONSTANT integer := 1000;
	max_examined CONSTANT integer := 10000; -- keeps a claim short after a rewind
	late bigint[] := '{}';
	start bigint := 0;
BEGIN
	snapshot := pg_current_snapshot();
	-- A dump that is restored elsewhere meets other transaction IDs, so a new server starts over.
	IF c.server_start = pg_postmaster_start_time() THEN
		late := late_ids(g, c, max_late);
		start := c.last_id;
	END IF;
	IF cardinality(late) = max_late THEN
		start := late[1] - 1;
		late := '{}';
	END IF;
	ids := ARRAY(
		SELECT m.id FROM (
			SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > start ORDER BY id LIMIT max_examined
		) m
		WHERE (SELECT true FROM deliveries WHERE message_id = m.id) IS NULL LIMIT n);
	IF cardinality(ids) = n THEN
		last_id := ids[n];
		more := true;
	ELSE
		SELECT coalesce(max(m.id), start), count(*) = max_examined INTO last_id, more FROM (
			SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > start ORDER BY id LIMIT max_examined
		) m;
	END IF;
	ids := late || ids;
END $$;

-- Adds deliveries for messages, in order, at the places after last_place. Unordered messages that
-- are due are leased at once, up to room; it returns those.
CREATE FUNCTION admit(
	g groups, ids bigint[], last_place bigint, ordered boolean, at timestamptz, room integer, token bigint, lease_end timestamptz
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
	leased bigint[];
BEGIN
	IF NOT ordered THEN
		WITH added AS (
			INSERT INTO deliveries (message_id, due, lease, place, run_start, run_end, group_id, attempt)
			SELECT u.id, CASE WHEN x.taken THEN lease_end ELSE greatest(m.not_before, at) END, CASE WHEN x.taken THEN token END,
				last_place + u.i, 0, 0, g.id, x.taken::integer
			FROM unnest(ids) WITH ORDINALITY u (id, i),
				LATERAL (SELECT not_before FROM messages WHERE topic = g.topic AND slot = g.slot AND id = u.id OFFSET 0) m,
				LATERAL (SELECT u.i <= room AND greatest(m.not_before, at) = at AS taken) x
			RETURNING message_id, lease
		)
		SELECT array_agg(message_id) INTO leased FROM added WHERE lease IS NOT NULL;
		RETURN leased;
	END IF;
	INSERT INTO deliveries (message_id, due, key, place, run_start, run_end, group_id, scheduled)
	SELECT n.id, CASE
			WHEN n.key IS NULL THEN n.due
			WHEN n.follows THEN NULL
			WHEN (SELECT message_id > 0 FROM deliveries WHERE group_id = g.id AND key = n.key ORDER BY place DESC LIMIT 1) THEN NULL
			ELSE at
		END, n.key, n.place, n.place, n.place, g.id, n.due > at
	FROM (
		SELECT u.id, m.due, m.key, last_place + u.i AS place, row_number() OVER (PARTITION BY m.key ORDER BY u.i) > 1 AS follows
		FROM unnest(ids) WITH ORDINALITY u (id, i), LATERAL (
			SELECT greatest(not_before, at) AS due, CASE WHEN greatest(not_before, at) = at THEN key END AS key
			FROM messages WHERE topic = g.topic AND slot = g.slot AND id = u.id OFFSET 0
		) m
	) n;
	RETURN '{}';
END $$;

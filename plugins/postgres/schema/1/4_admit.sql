-- A message that is about to get a delivery.
CREATE TYPE arrival AS (id bigint, location tid, key bigint, not_before timestamptz);

-- Returns a group's message. Its last known location saves a search of the index, unless the table
-- has been rewritten. The planner inlines this function.
CREATE FUNCTION find_message(g groups, id bigint, location tid)
RETURNS TABLE (location tid, key bigint, published_at timestamptz, headers bytea[], payload bytea) LANGUAGE sql STABLE AS $$
	SELECT ctid, key, published_at, headers, payload FROM messages m WHERE ctid = find_message.location AND m.id - find_message.id = 0
	UNION ALL
	SELECT ctid, key, published_at, headers, payload FROM messages m WHERE topic = g.topic AND slot = g.slot AND m.id = find_message.id
	LIMIT 1
$$;

-- Returns the messages that the cursor has passed because their transactions had not committed, up to n.
CREATE FUNCTION late_arrivals(g groups, c cursors, n integer) RETURNS arrival[] LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(
		SELECT m::arrival FROM (
			SELECT pg_snapshot_xip(c.snapshot)
			UNION ALL
			SELECT generate_series(pg_snapshot_xmax(c.snapshot)::text::bigint, c.horizon::text::bigint - 1)::text::xid8
		) open (xid), LATERAL (
			SELECT id, ctid, key, not_before FROM messages x
			WHERE hashtextextended(topic, slot) = hashtextextended(g.topic, g.slot) AND x.xid = open.xid AND id <= c.last_id
				-- A restored message can have the ID of any transaction of this server.
				AND (SELECT true FROM deliveries WHERE message_id = x.id) IS NULL
			ORDER BY id LIMIT n
		) m
		ORDER BY m.id LIMIT n);
END $$;

-- Returns the messages that a group has not admitted yet: all late ones, and up to n others. more
-- means that further ones may follow. The function is STABLE, so all of its queries see one snapshot.
-- Otherwise a message could overtake one that was committed before it was published.
CREATE FUNCTION unread(g groups, c cursors, n integer, OUT arrivals arrival[], OUT last_id bigint, OUT snapshot pg_snapshot, OUT more boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
	max_late CONSTANT integer := 1000;
	max_examined CONSTANT integer := 10000; -- keeps a claim short after a rewind
	late arrival[] := '{}';
	start bigint := 0;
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
	arrivals := ARRAY(
		SELECT m::arrival FROM (
			SELECT id, ctid, key, not_before FROM messages WHERE topic = g.topic AND slot = g.slot AND id > start ORDER BY id LIMIT max_examined
		) m
		WHERE (SELECT true FROM deliveries WHERE message_id = m.id) IS NULL LIMIT n);
	IF cardinality(arrivals) = n THEN
		last_id := (arrivals[n]).id;
		more := true;
	ELSE
		SELECT coalesce(max(m.id), start), count(*) = max_examined INTO last_id, more FROM (
			SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > start ORDER BY id LIMIT max_examined
		) m;
	END IF;
	arrivals := late || arrivals;
END $$;

-- The most messages of one key that are leased together, so that a key cannot fill a replica's window.
CREATE FUNCTION max_run() RETURNS integer LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
	max_run CONSTANT integer := 64;
BEGIN
	RETURN max_run;
END $$;

-- Adds deliveries for messages, in order, at the places after last_place. Of the first room
-- messages, it leases and returns those that are due and whose keys have no deliveries yet.
CREATE FUNCTION admit(
	g groups, arrivals arrival[], last_place bigint, ordered boolean, at timestamptz, room integer, token bigint, lease_end timestamptz
) RETURNS deliveries[] LANGUAGE plpgsql AS $$
DECLARE
	leased deliveries[];
BEGIN
	WITH placed AS NOT MATERIALIZED (
		SELECT id, location, last_place + ordinality AS place, ordinality <= room AS fits, greatest(not_before, at) AS due,
			CASE WHEN ordered AND greatest(not_before, at) = at THEN key END AS key
		FROM unnest(arrivals) WITH ORDINALITY
	), ranked AS (
		SELECT *, row_number() OVER same_key AS rank FROM placed WHERE key IS NOT NULL WINDOW same_key AS (PARTITION BY key ORDER BY place)
	), keyed AS (
		SELECT *, min(place) OVER same_key AS first, max(place) FILTER (WHERE fits AND rank <= max_run()) OVER same_key AS last,
			bool_and(CASE WHEN rank = 1 THEN
				(SELECT message_id < 0 FROM deliveries WHERE group_id = g.id AND key = r.key ORDER BY place DESC LIMIT 1) IS NOT FALSE
			END) OVER same_key AS free
		FROM ranked r WINDOW same_key AS (PARTITION BY key)
	), decided (id, location, key, place, taken, due, first, last) AS (
		SELECT id, location, key, place, free AND fits AND place <= last, CASE WHEN free AND rank = 1 THEN at END, first, last FROM keyed
		UNION ALL
		SELECT id, location, key, place, fits AND due = at, due, place, place FROM placed WHERE key IS NULL
	), added AS (
		INSERT INTO deliveries AS d (message_id, location, key, place, group_id, scheduled, due, lease, attempt, run_start, run_end)
		SELECT id, location, key, place, g.id, ordered AND (due > at) IS TRUE,
			CASE WHEN taken THEN lease_end ELSE due END, CASE WHEN taken THEN token END, taken::integer,
			CASE WHEN taken THEN first ELSE place END, CASE WHEN taken THEN last ELSE place END
		FROM decided
		RETURNING d
	)
	SELECT array_agg(d) INTO leased FROM added WHERE (d).lease IS NOT NULL;
	RETURN leased;
END $$;

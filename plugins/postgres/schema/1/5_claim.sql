-- Returns up to n deliveries of a group that are due, oldest first.
CREATE FUNCTION due_deliveries(c cursors, at timestamptz, n integer) RETURNS deliveries[] LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(
		SELECT d FROM deliveries d WHERE d.group_id = c.group_id AND d.due BETWEEN c.due_from AND at
		ORDER BY d.due, d.place LIMIT n);
END $$;

-- Leases the oldest messages of each key among the candidates, up to room in all, and returns them.
-- It skips a key that has a leased or delayed message.
CREATE FUNCTION lease_runs(g groups, candidates deliveries[], at timestamptz, room integer, token bigint, lease_end timestamptz)
RETURNS deliveries[] LANGUAGE plpgsql AS $$
DECLARE
	run_length integer := least(max_run(), room / (SELECT count(DISTINCT key) FROM unnest(candidates)));
	ids bigint[];
	starts bigint[];
	ends bigint[];
	leased deliveries[];
BEGIN
	SELECT array_agg(message_id), array_agg(first), array_agg(last) INTO ids, starts, ends FROM (
		SELECT run.* FROM (
			SELECT key, min(run_start) AS first, max(run_end) AS last FROM unnest(candidates) GROUP BY key
		) k, LATERAL (
			SELECT message_id, place, min(place) OVER () AS first, max(place) OVER () AS last FROM (
				SELECT message_id, place FROM deliveries
				WHERE group_id = g.id AND key = k.key AND place >= k.first ORDER BY place LIMIT run_length
			) oldest
		) run
		WHERE k.first = k.last -- the one message of the last run is due, so nothing holds the key
			OR (SELECT bool_or(due > at) FROM deliveries WHERE group_id = g.id AND key = k.key AND place BETWEEN k.first AND k.last) IS NOT TRUE
	) runs;
	WITH changed AS (
		UPDATE deliveries d SET due = lease_end, lease = token, attempt = attempt + 1,
			(run_start, run_end) = (SELECT starts[i], ends[i] FROM array_position(ids, message_id) i)
		WHERE message_id = ANY (ids) RETURNING d
	)
	SELECT array_agg(d) INTO leased FROM changed;
	-- The other candidates wait. So does the rest of an expired run, whose last holder could otherwise still extend it.
	UPDATE deliveries SET due = NULL, lease = NULL WHERE message_id = ANY (ARRAY(
		SELECT message_id FROM unnest(candidates)
		UNION ALL
		SELECT rest.message_id FROM (SELECT DISTINCT key, run_start, run_end FROM unnest(candidates) WHERE run_start < run_end) k, LATERAL (
			SELECT message_id FROM deliveries
			WHERE group_id = g.id AND key = k.key AND place BETWEEN k.run_start AND k.run_end AND due <= at OFFSET 0
		) rest
		EXCEPT SELECT unnest(ids)));
	RETURN leased;
END $$;

-- Leases up to room of the deliveries that are due, and returns them.
CREATE FUNCTION lease_due(g groups, due_now deliveries[], at timestamptz, room integer, token bigint, lease_end timestamptz)
RETURNS deliveries[] LANGUAGE plpgsql AS $$
DECLARE
	unkeyed bigint[] := ARRAY(SELECT message_id FROM unnest(due_now) WHERE key IS NULL AND NOT scheduled);
	keyed deliveries[] := ARRAY(SELECT d FROM unnest(due_now) d WHERE d.key IS NOT NULL AND d.message_id > 0);
	leased deliveries[];
BEGIN
	WITH changed AS (
		UPDATE deliveries d SET due = lease_end, lease = token, attempt = attempt + 1 WHERE message_id = ANY (unkeyed) RETURNING d
	)
	SELECT coalesce(array_agg(d), '{}') INTO leased FROM changed;
	IF cardinality(keyed) > 0 THEN
		leased := leased || lease_runs(g, keyed, at, room - cardinality(unkeyed), token, lease_end);
	END IF;
	RETURN leased;
END $$;

-- Deletes the markers and scheduled messages among the deliveries that are due. It returns the
-- messages, which must be admitted again, now behind their keys.
CREATE FUNCTION end_waits(g groups, due_now deliveries[]) RETURNS arrival[] LANGUAGE plpgsql AS $$
BEGIN
	DELETE FROM deliveries WHERE message_id = ANY (ARRAY(SELECT message_id FROM unnest(due_now) WHERE message_id < 0 OR scheduled));
	RETURN ARRAY(
		SELECT (d.message_id, m.location, m.key, NULL)::arrival
		FROM unnest(due_now) d, find_message(g, d.message_id, d.location) m WHERE d.scheduled);
END $$;

-- Leases up to room messages of a group, and returns them in order. more means that another claim
-- may find messages at once. It must be the first write of a READ COMMITTED transaction.
CREATE FUNCTION claim(
	group_id integer, ordered boolean, room integer, token bigint, hold interval,
	OUT ids bigint[], OUT locations tid[], OUT attempts integer[], OUT more boolean
) LANGUAGE plpgsql AS $$
DECLARE
	locked record := lock_group(group_id);
	g groups := locked.g;
	c cursors := locked.c;
	at timestamptz := greatest(clock_timestamp(), c.due_from);
	due_now deliveries[] := due_deliveries(c, at, room);
	-- Due deliveries are older, so they come first. Reading at least one keeps new messages moving.
	fresh record := unread(g, c, greatest(room - cardinality(due_now), 1));
	arrivals arrival[] := fresh.arrivals;
	leased deliveries[] := '{}';
BEGIN
	more := fresh.more;
	IF cardinality(due_now) = 0 AND cardinality(arrivals) = 0 AND fresh.last_id = c.last_id
		AND c.server_start = pg_postmaster_start_time() AND c.due_from > at - interval '10 seconds' THEN
		RETURN; -- an idle poll rarely writes: only so that later ones skip the dead rows that it has scanned
	END IF;
	c.last_id := fresh.last_id;
	c.snapshot := fresh.snapshot;
	c.horizon := pg_current_xact_id();
	c.server_start := pg_postmaster_start_time();
	c.due_from := at;
	IF cardinality(due_now) = room THEN
		c.due_from := (due_now[room]).due;
		more := true;
	END IF;
	IF cardinality(due_now) > 0 THEN
		c.admitted := c.admitted - (SELECT count(*) FROM unnest(due_now) WHERE scheduled);
		arrivals := end_waits(g, due_now) || arrivals;
		leased := lease_due(g, due_now, at, room, token, at + hold);
	END IF;
	IF cardinality(arrivals) > 0 THEN
		leased := leased || admit(g, arrivals, c.last_place, ordered, at, room - cardinality(leased), token, at + hold);
		c.last_place := c.last_place + cardinality(arrivals);
		c.admitted := c.admitted + cardinality(arrivals);
	END IF;
	PERFORM save_cursor(c);
	SELECT array_agg(message_id), array_agg(location), array_agg(attempt) INTO ids, locations, attempts
	FROM (SELECT * FROM unnest(leased) ORDER BY place) d;
END $$;

-- Returns claimed messages in order, until their size reaches max_bytes. It is
-- separate from claim, so that a client that reads slowly does not hold the group's lock.
-- A message that has been deleted is all NULL.
CREATE FUNCTION read(group_id integer, ids bigint[], locations tid[], max_bytes bigint)
RETURNS TABLE (published_at timestamptz, headers bytea[], payload bytea) LANGUAGE plpgsql STABLE AS $$
DECLARE
	g groups := (SELECT x FROM groups x WHERE x.id = group_id);
BEGIN
	FOR published_at, headers, payload IN
		SELECT m.published_at, m.headers, m.payload
		FROM unnest(ids, locations) u (id, location) LEFT JOIN find_message(g, u.id, u.location) m ON true
	LOOP
		RETURN NEXT;
		max_bytes := max_bytes - coalesce(octet_length(payload) + pg_column_size(headers), 0);
		EXIT WHEN max_bytes <= 0;
	END LOOP;
END $$;

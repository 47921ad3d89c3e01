-- Returns up to n deliveries of a group that are due, oldest first.
CREATE FUNCTION due_deliveries(c cursors, at timestamptz, n integer) RETURNS deliveries[] LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN ARRAY(
		SELECT d FROM deliveries d WHERE d.group_id = c.group_id AND d.due BETWEEN c.due_from AND at
		ORDER BY d.due, d.place LIMIT n);
END $$;

-- Leases the oldest messages of each key among the candidates, up to room in all, and returns them
-- in order. It skips a key that has a leased or delayed message. The other candidates then wait.
CREATE FUNCTION lease_runs(g groups, candidates deliveries[], at timestamptz, room integer, token bigint, lease_end timestamptz)
RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
	max_run CONSTANT integer := 64; -- so that one key cannot fill a replica's window
	run_length integer := least(max_run, room / (SELECT count(DISTINCT key) FROM unnest(candidates)));
	ids bigint[];
	starts bigint[];
	ends bigint[];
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
		ORDER BY run.place
	) runs;
	UPDATE deliveries SET due = lease_end, lease = token, attempt = attempt + 1,
		run_start = starts[array_position(ids, message_id)], run_end = ends[array_position(ids, message_id)]
	WHERE message_id = ANY (ids);
	-- So does the rest of an expired run, whose last holder could otherwise still extend it.
	UPDATE deliveries SET due = NULL, lease = NULL WHERE message_id = ANY (ARRAY(
		SELECT message_id FROM unnest(candidates)
		UNION ALL
		SELECT rest.message_id FROM (SELECT DISTINCT key, run_start, run_end FROM unnest(candidates) WHERE run_start < run_end) k, LATERAL (
			SELECT message_id FROM deliveries
			WHERE group_id = g.id AND key = k.key AND place BETWEEN k.run_start AND k.run_end AND due <= at OFFSET 0
		) rest
		EXCEPT SELECT unnest(ids)));
	RETURN ids;
END $$;

-- Leases up to room of the deliveries that are due, and returns them.
CREATE FUNCTION lease_due(g groups, due_now deliveries[], at timestamptz, room integer, token bigint, lease_end timestamptz)
RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
	ids bigint[] := ARRAY(SELECT message_id FROM unnest(due_now) WHERE key IS NULL AND NOT scheduled);
	keyed deliveries[] := ARRAY(SELECT d FROM unnest(due_now) d WHERE d.key IS NOT NULL AND d.message_id > 0);
BEGIN
	UPDATE deliveries SET due = lease_end, lease = token, attempt = attempt + 1 WHERE message_id = ANY (ids);
	IF cardinality(keyed) > 0 THEN
		ids := ids || lease_runs(g, keyed, at, room - cardinality(ids), token, lease_end);
	END IF;
	RETURN ids;
END $$;

-- Leases up to room messages of a group, and returns them in order. more means that another claim
-- may find messages at once. It must be the first write of a READ COMMITTED transaction.
CREATE FUNCTION claim(group_id integer, ordered boolean, room integer, token bigint, hold interval, OUT ids bigint[], OUT more boolean)
LANGUAGE plpgsql AS $$
DECLARE
	locked record := lock_group(group_id);
	g groups := locked.g;
	c cursors := locked.c;
	at timestamptz := greatest(clock_timestamp(), c.due_from);
	due_now deliveries[] := due_deliveries(c, at, room);
	fresh record;
	spent bigint[];
BEGIN
	ids := '{}';
	-- Due deliveries are older, so they come first. Reading at least one keeps new messages moving.
	fresh := unread(g, c, greatest(room - cardinality(due_now), 1));
	more := fresh.more;
	IF cardinality(due_now) = 0 AND cardinality(fresh.ids) = 0 AND fresh.last_id = c.last_id AND c.server_start = pg_postmaster_start_time()
		AND c.due_from > at - interval '10 seconds' THEN
		RETURN; -- an idle poll rarely writes: only so that later ones skip the dead rows that it has scanned
	END IF;
	c.last_id := fresh.last_id;
	c.snapshot := fresh.snapshot;
	c.horizon := pg_current_xact_id();
	c.server_start := pg_postmaster_start_time();
	c.admitted := c.admitted + cardinality(fresh.ids);

	-- Markers expire, and scheduled messages are admitted again, now behind their keys.
	spent := ARRAY(SELECT message_id FROM unnest(due_now) WHERE message_id < 0 OR scheduled);
	IF cardinality(spent) > 0 THEN
		DELETE FROM deliveries WHERE message_id = ANY (spent);
		fresh.ids := ARRAY(SELECT id FROM unnest(spent) id WHERE id > 0) || fresh.ids;
	END IF;
	IF cardinality(fresh.ids) > 0 THEN
		ids := ids || admit(g, fresh.ids, c.last_place, ordered, at, room - cardinality(due_now), token, at + hold);
		c.last_place := c.last_place + cardinality(fresh.ids);
	END IF;
	-- After a full list, this could find scheduled messages, and the cursor would pass them.
	IF ordered AND cardinality(due_now) < room THEN
		due_now := due_deliveries(c, at, room);
	END IF;
	ids := lease_due(g, due_now, at, room - cardinality(ids), token, at + hold) || ids;
	c.due_from := at;
	IF cardinality(due_now) = room THEN
		c.due_from := (due_now[room]).due;
		more := true;
	END IF;
	PERFORM save_cursor(c);
END $$;

-- Returns leased messages in the order of ids, until their size reaches max_bytes. It is separate
-- from claim, so that a client that reads slowly does not hold the group's lock.
CREATE FUNCTION read(group_id integer, ids bigint[], token bigint, max_bytes bigint)
RETURNS TABLE (id bigint, attempt integer, published_at timestamptz, headers bytea[], payload bytea) LANGUAGE plpgsql STABLE AS $$
DECLARE
	g groups := (SELECT x FROM groups x WHERE x.id = group_id);
BEGIN
	RETURN QUERY SELECT r.id, r.attempt, r.published_at, r.headers, r.payload FROM (
		SELECT u.id, d.attempt, m.published_at, m.headers, m.payload, sum(m.size) OVER (ROWS UNBOUNDED PRECEDING) - m.size AS before
		FROM unnest(ids) u (id),
			LATERAL (SELECT x.attempt, x.lease FROM deliveries x WHERE x.message_id = u.id OFFSET 0) d,
			LATERAL (
				SELECT x.published_at, x.headers, x.payload, octet_length(x.payload) + pg_column_size(x.headers) AS size
				FROM messages x WHERE x.topic = g.topic AND x.slot = g.slot AND x.id = u.id OFFSET 0
			) m
		WHERE d.lease = token
	) r WHERE r.before < max_bytes;
END $$;

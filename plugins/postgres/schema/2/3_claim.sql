-- Leases the oldest messages of each key among the candidates, up to room in all, and returns them.
-- It skips a key that has a leased or delayed message.
CREATE OR REPLACE FUNCTION lease_runs(g groups, candidates deliveries[], at timestamptz, room integer, token bigint, lease_end timestamptz)
RETURNS deliveries[] LANGUAGE plpgsql AS $$
DECLARE
	run_length integer := least(max_run(), room / (SELECT count(DISTINCT key) FROM unnest(candidates)));
	leased deliveries[];
BEGIN
	WITH runs AS MATERIALIZED (
		SELECT run.* FROM (
			SELECT key, min(run_start) AS first, max(run_end) AS last FROM unnest(candidates) GROUP BY key
		) k, LATERAL (
			SELECT address, min(place) OVER () AS first, max(place) OVER () AS last FROM (
				SELECT ctid AS address, place FROM deliveries
				WHERE group_id = g.id AND key = k.key AND place >= k.first ORDER BY place LIMIT run_length
			) oldest
		) run
		WHERE k.first = k.last -- the one message of the last run is due, so nothing holds the key
			OR (SELECT bool_or(due > at) FROM deliveries WHERE group_id = g.id AND key = k.key AND place BETWEEN k.first AND k.last) IS NOT TRUE
	), changed AS (
		UPDATE deliveries d SET due = lease_end, lease = token, attempt = attempt + 1, run_start = runs.first, run_end = runs.last
		FROM runs WHERE d.ctid = runs.address RETURNING d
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
		EXCEPT SELECT message_id FROM unnest(leased)));
	RETURN leased;
END $$;

-- Reports whether an idle group can keep its cursor. It needs a new one only so that later scans
-- skip the dead rows.
CREATE FUNCTION is_recent(c cursors, at timestamptz) RETURNS boolean LANGUAGE sql STABLE AS $$
	SELECT c.server_start IS NOT DISTINCT FROM pg_postmaster_start_time() AND c.due_from BETWEEN at - interval '10 seconds' AND at
$$;

-- Leases up to room messages of a group, and returns them in order. more means that another claim
-- may find messages at once. It must be the first write of a READ COMMITTED transaction.
CREATE OR REPLACE FUNCTION claim(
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
	fresh record := next_arrivals(g, c, ordered, at, greatest(room - cardinality(due_now), 1), cardinality(due_now) > 0);
	arrivals arrival[] := fresh.arrivals;
	leased deliveries[] := '{}';
BEGIN
	more := fresh.more;
	IF cardinality(due_now) = 0 AND cardinality(arrivals) = 0 AND fresh.last_id = c.last_id AND is_recent(c, at) THEN
		RETURN;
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

-- Returns those of the groups for which a claim has something to do. It locks and writes nothing.
CREATE FUNCTION poll(group_ids integer[]) RETURNS integer[] LANGUAGE plpgsql STABLE AS $$
DECLARE
	at timestamptz := clock_timestamp();
BEGIN
	RETURN ARRAY(
		SELECT u.id FROM unnest(group_ids) u (id) LEFT JOIN groups g USING (id), cursor_of(u.id) c
		WHERE CASE
			WHEN NOT is_recent(c, at) THEN true -- as for a removed group, which its claim reports
			WHEN (SELECT true FROM messages m WHERE topic = g.topic AND slot = g.slot AND m.id > c.last_id ORDER BY m.id LIMIT 1) THEN true
			ELSE cardinality(due_deliveries(c, at, 1)) > 0 OR cardinality(late_arrivals(g, c, 1)) > 0
		END);
END $$;

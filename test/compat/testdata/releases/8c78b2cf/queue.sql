--
-- PostgreSQL database dump
--



SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: longshore_queue; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA longshore_queue;


--
-- Name: arrival; Type: TYPE; Schema: longshore_queue; Owner: -
--

CREATE TYPE longshore_queue.arrival AS (
	id bigint,
	location tid,
	key bigint,
	not_before timestamp with time zone
);


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: deliveries; Type: TABLE; Schema: longshore_queue; Owner: -
--

CREATE TABLE longshore_queue.deliveries (
    message_id bigint NOT NULL,
    due timestamp with time zone,
    lease bigint,
    key bigint,
    place bigint NOT NULL,
    run_start bigint NOT NULL,
    run_end bigint NOT NULL,
    group_id integer NOT NULL,
    attempt integer DEFAULT 0 NOT NULL,
    location tid,
    scheduled boolean DEFAULT false NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05', vacuum_truncate='false');


--
-- Name: groups; Type: TABLE; Schema: longshore_queue; Owner: -
--

CREATE TABLE longshore_queue.groups (
    id integer NOT NULL,
    topic text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL COLLATE pg_catalog."C",
    slot integer NOT NULL,
    seen_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: admit(longshore_queue.groups, longshore_queue.arrival[], bigint, boolean, timestamp with time zone, integer, bigint, timestamp with time zone); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.admit(g longshore_queue.groups, arrivals longshore_queue.arrival[], last_place bigint, ordered boolean, at timestamp with time zone, room integer, token bigint, lease_end timestamp with time zone) RETURNS longshore_queue.deliveries[]
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: backlog(integer); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.backlog(group_id integer, OUT unread bigint, OUT admitted bigint) RETURNS record
    LANGUAGE plpgsql STABLE
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
	max_counted CONSTANT integer := 100000;
	g groups := (SELECT x FROM groups x WHERE x.id = group_id);
	c cursors := cursor_of(group_id);
	first bigint;
	last bigint;
BEGIN
	SELECT count(*), min(id), max(id) INTO unread, first, last FROM (
		SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > c.last_id ORDER BY id LIMIT max_counted
	) m;
	IF unread = max_counted THEN
		SELECT max_counted * (id - first + 1.0) / (last - first + 1) INTO unread
		FROM messages WHERE topic = g.topic AND slot = g.slot ORDER BY id DESC LIMIT 1;
	END IF;
	-- Claims admit messages beyond the cursor too.
	SELECT unread - count((SELECT true FROM deliveries WHERE message_id = m.id)) INTO unread FROM (
		SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > c.last_id ORDER BY id LIMIT max_examined()
	) m;
	admitted := c.admitted;
END $$;


--
-- Name: check_name(text, text); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.check_name(kind text, name text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
	IF name IS NULL OR octet_length(name) NOT BETWEEN 1 AND 255 OR name ~ '[\x01-\x1f\x7f]' THEN
		RAISE invalid_parameter_value USING MESSAGE =
			format('invalid %s name %s: use 1 to 255 bytes, without control characters', kind, to_json(left(name, 300)));
	END IF;
END $$;


--
-- Name: claim(integer, boolean, integer, bigint, interval); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.claim(group_id integer, ordered boolean, room integer, token bigint, hold interval, OUT ids bigint[], OUT locations tid[], OUT attempts integer[], OUT more boolean) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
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
	scheduled_count integer;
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
		scheduled_count := (SELECT count(*) FROM unnest(due_now) WHERE scheduled);
		c.admitted := c.admitted - scheduled_count;
		arrivals := end_waits(g, due_now) || arrivals;
		leased := lease_due(g, due_now, at, room, token, at + hold);
		-- Further deliveries may be due. A new message would overtake them if it got the room that the keys have left.
		IF cardinality(due_now) = room THEN
			room := least(room, cardinality(leased) + scheduled_count);
		END IF;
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


--
-- Name: create_group(text, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.create_group(topic text, name text, temporary boolean DEFAULT false) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    AS $$
DECLARE
	is_first boolean;
	new_id integer;
BEGIN
	PERFORM check_name('topic', topic), check_name('group', name);
	PERFORM lock_topic(topic);
	IF EXISTS (SELECT FROM groups g WHERE g.topic = create_group.topic AND g.name = create_group.name) THEN
		RETURN false;
	END IF;
	is_first := NOT temporary AND NOT EXISTS (SELECT FROM groups g WHERE g.topic = create_group.topic AND g.slot >= 0);
	INSERT INTO groups (topic, name, slot) VALUES (topic, name, CASE WHEN is_first THEN 0 ELSE -1 END) RETURNING id INTO new_id;
	UPDATE groups SET slot = CASE WHEN temporary THEN -1 - id ELSE id END WHERE id = new_id AND NOT is_first;
	INSERT INTO cursors (group_id) VALUES (new_id);
	RETURN true;
END $$;


--
-- Name: cursors; Type: TABLE; Schema: longshore_queue; Owner: -
--

CREATE TABLE longshore_queue.cursors (
    group_id integer NOT NULL,
    version bigint DEFAULT 0 NOT NULL,
    last_id bigint DEFAULT 0 NOT NULL,
    snapshot pg_snapshot,
    horizon xid8,
    server_start timestamp with time zone,
    due_from timestamp with time zone DEFAULT '-infinity'::timestamp with time zone NOT NULL,
    last_place bigint DEFAULT 0 NOT NULL,
    admitted bigint DEFAULT 0 NOT NULL
)
WITH (vacuum_truncate='false');


--
-- Name: cursor_of(integer); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.cursor_of(id integer) RETURNS longshore_queue.cursors
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
	RETURN (SELECT c FROM cursors c WHERE c.group_id = id ORDER BY c.version DESC LIMIT 1);
END $$;


--
-- Name: due_deliveries(longshore_queue.cursors, timestamp with time zone, integer); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.due_deliveries(c longshore_queue.cursors, at timestamp with time zone, n integer) RETURNS longshore_queue.deliveries[]
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
	RETURN ARRAY(
		SELECT d FROM deliveries d WHERE d.group_id = c.group_id AND d.due BETWEEN c.due_from AND at
		ORDER BY d.due, d.place LIMIT n);
END $$;


--
-- Name: end_waits(longshore_queue.groups, longshore_queue.deliveries[]); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.end_waits(g longshore_queue.groups, due_now longshore_queue.deliveries[]) RETURNS longshore_queue.arrival[]
    LANGUAGE plpgsql
    AS $$
BEGIN
	DELETE FROM deliveries WHERE message_id = ANY (ARRAY(SELECT message_id FROM unnest(due_now) WHERE message_id < 0 OR scheduled));
	RETURN ARRAY(
		SELECT (d.message_id, m.location, m.key, NULL)::arrival
		FROM unnest(due_now) d, find_message(g, d.message_id, d.location) m WHERE d.scheduled);
END $$;


--
-- Name: find_message(longshore_queue.groups, bigint, tid); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.find_message(g longshore_queue.groups, id bigint, location tid) RETURNS TABLE(location tid, key bigint, published_at timestamp with time zone, headers bytea[], payload bytea)
    LANGUAGE sql STABLE
    AS $$
	SELECT ctid, key, published_at, headers, payload FROM messages m WHERE ctid = find_message.location AND m.id - find_message.id = 0
	UNION ALL
	SELECT ctid, key, published_at, headers, payload FROM messages m WHERE topic = g.topic AND slot = g.slot AND m.id = find_message.id
	LIMIT 1
$$;


--
-- Name: first_uses(text, bytea[]); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.first_uses(topic text, ids bytea[]) RETURNS bigint[]
    LANGUAGE plpgsql
    AS $$
DECLARE
	prefix bytea := convert_to(topic, 'UTF8') || '\x00'::bytea;
	indexes bigint[];
BEGIN
	WITH given AS (
		SELECT substr(sha256(prefix || u.id), 1, 16) AS digest, min(u.i) AS i
		FROM unnest(ids) WITH ORDINALITY u (id, i) WHERE u.id IS NOT NULL GROUP BY 1
	), added AS (
		-- The order prevents deadlocks. A duplicate locks its row, which is a write, so its commit
		-- also waits until a synchronous standby has the original.
		INSERT INTO dedup_ids AS d
		SELECT digest, clock_timestamp() + interval '10 minutes' FROM given ORDER BY digest
		ON CONFLICT (digest) DO UPDATE SET expires_at = excluded.expires_at WHERE d.expires_at < clock_timestamp()
		RETURNING d.digest
	)
	SELECT array_agg(first) INTO indexes FROM (
		SELECT min(i) AS first FROM (SELECT digest, i FROM given UNION ALL SELECT digest, NULL FROM added) either
		GROUP BY digest HAVING count(*) = 2
	) both_sides;
	RETURN indexes;
END $$;


--
-- Name: has_expired(longshore_queue.groups); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.has_expired(g longshore_queue.groups) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT g.slot < 0 AND g.seen_at < now() - interval '5 minutes'
$$;


--
-- Name: is_recent(longshore_queue.cursors, timestamp with time zone); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.is_recent(c longshore_queue.cursors, at timestamp with time zone) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
	SELECT c.server_start IS NOT DISTINCT FROM pg_postmaster_start_time() AND c.due_from BETWEEN at - interval '10 seconds' AND at
$$;


--
-- Name: join_group(text, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.join_group(topic text, name text, temporary boolean, OUT group_id integer, OUT created boolean, OUT is_first boolean) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    AS $$
DECLARE
	g groups;
BEGIN
	created := false;
	LOOP
		SELECT * INTO g FROM groups WHERE groups.topic = join_group.topic AND groups.name = join_group.name;
		IF FOUND AND has_expired(g) THEN -- it has missed messages, which its replica must learn
			PERFORM remove_group(topic, name);
		ELSIF FOUND THEN
			EXIT;
		END IF;
		created := create_group(topic, name, temporary);
	END LOOP;
	group_id := g.id;
	is_first := g.slot = 0;
	UPDATE groups SET seen_at = now() WHERE id IN (
		SELECT id FROM groups WHERE id = g.id AND seen_at < now() - interval '50 seconds' FOR NO KEY UPDATE SKIP LOCKED);
END $$;


--
-- Name: late_arrivals(longshore_queue.groups, longshore_queue.cursors, integer); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.late_arrivals(g longshore_queue.groups, c longshore_queue.cursors, n integer) RETURNS longshore_queue.arrival[]
    LANGUAGE plpgsql STABLE
    AS $$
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


--
-- Name: lease_due(longshore_queue.groups, longshore_queue.deliveries[], timestamp with time zone, integer, bigint, timestamp with time zone); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.lease_due(g longshore_queue.groups, due_now longshore_queue.deliveries[], at timestamp with time zone, room integer, token bigint, lease_end timestamp with time zone) RETURNS longshore_queue.deliveries[]
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: lease_runs(longshore_queue.groups, longshore_queue.deliveries[], timestamp with time zone, integer, bigint, timestamp with time zone); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.lease_runs(g longshore_queue.groups, candidates longshore_queue.deliveries[], at timestamp with time zone, room integer, token bigint, lease_end timestamp with time zone) RETURNS longshore_queue.deliveries[]
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: lock_group(integer); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.lock_group(group_id integer, OUT g longshore_queue.groups, OUT c longshore_queue.cursors) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
	PERFORM pg_advisory_xact_lock('cursors'::regclass::integer, group_id);
	SELECT * INTO g FROM groups WHERE id = group_id;
	IF NOT FOUND THEN
		RAISE no_data_found USING MESSAGE = 'the group has been removed';
	END IF;
	c := cursor_of(group_id);
	c.due_from := least(c.due_from, clock_timestamp()); -- in case the clock was set back
END $$;


--
-- Name: lock_topic(text); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.lock_topic(topic text) RETURNS void
    LANGUAGE sql
    AS $$
	SELECT pg_advisory_xact_lock('groups'::regclass::integer, hashtext(topic))
$$;


--
-- Name: max_examined(); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.max_examined() RETURNS integer
    LANGUAGE plpgsql IMMUTABLE
    AS $$
DECLARE
	max_examined CONSTANT integer := 4000;
BEGIN
	RETURN max_examined;
END $$;


--
-- Name: max_run(); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.max_run() RETURNS integer
    LANGUAGE plpgsql IMMUTABLE
    AS $$
DECLARE
	max_run CONSTANT integer := 64;
BEGIN
	RETURN max_run;
END $$;


--
-- Name: next_arrivals(longshore_queue.groups, longshore_queue.cursors, boolean, timestamp with time zone, integer, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.next_arrivals(g longshore_queue.groups, c longshore_queue.cursors, ordered boolean, at timestamp with time zone, n integer, has_due boolean, OUT arrivals longshore_queue.arrival[], OUT last_id bigint, OUT snapshot pg_snapshot, OUT more boolean) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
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


--
-- Name: notify_readers(text); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.notify_readers(topic text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
	IF pg_try_advisory_xact_lock('messages'::regclass::integer, (extract(epoch FROM clock_timestamp())::bigint & 1023)::integer) THEN
		IF pg_notification_queue_usage() < 0.5 THEN -- a full queue would fail the commit
			PERFORM pg_notify('longshore_queue', topic);
		END IF;
	END IF;
END $$;


--
-- Name: poll(integer[]); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.poll(group_ids integer[]) RETURNS integer[]
    LANGUAGE plpgsql STABLE
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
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


--
-- Name: publish(text, anycompatible, anyelement, jsonb, interval, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.publish(topic text, payload anycompatible, key anyelement, headers jsonb DEFAULT NULL::jsonb, delay interval DEFAULT NULL::interval, dedup_id text DEFAULT NULL::text, notify boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
			BEGIN
				RETURN longshore_queue.publish(topic::text, payload, key::text, headers::jsonb, delay, dedup_id, notify);
			END $$;


--
-- Name: publish(text, anycompatible, text, jsonb, interval, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.publish(topic text, payload anycompatible, key text DEFAULT NULL::text, headers jsonb DEFAULT NULL::jsonb, delay interval DEFAULT NULL::interval, dedup_id text DEFAULT NULL::text, notify boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    AS $$
DECLARE
	max_bytes CONSTANT integer := 16 << 20;
	max_headers CONSTANT integer := 1000; -- the time to build the list is quadratic
	body bytea;
	list bytea[] := '{}';
	size bigint;
	header record;
BEGIN
	IF pg_typeof(payload) = 'bytea'::regtype THEN
		body := payload;
	ELSE
		body := convert_to(payload::text, 'UTF8');
	END IF;
	IF body IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the payload is NULL: pass '''' for an empty one';
	ELSIF jsonb_typeof(headers) <> 'object' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'the headers are not a JSON object: pass one such as {"type": "order.paid"}';
	END IF;
	IF key IS NOT NULL THEN
		headers := coalesce(headers, '{}') || jsonb_build_object('partition-key', key);
	END IF;
	size := octet_length(body);
	FOR header IN SELECT * FROM jsonb_each_text(headers) h (name, value) LOOP
		IF header.name = '' OR header.value IS NULL THEN
			RAISE invalid_parameter_value USING MESSAGE =
				format('the header %s has no name or a null value: remove it', to_json(header.name));
		ELSIF cardinality(list) = 2 * max_headers THEN
			RAISE program_limit_exceeded USING MESSAGE = format('the message has over %s headers: move them to the payload', max_headers);
		ELSIF lower(header.name) = 'partition-key' THEN
			key := header.value;
		END IF;
		list := list || convert_to(header.name, 'UTF8') || convert_to(header.value, 'UTF8');
		size := size + octet_length(header.name) + octet_length(header.value);
	END LOOP;
	IF size > max_bytes THEN
		RAISE program_limit_exceeded USING MESSAGE =
			format('the message has %s bytes, above the limit of %s: publish a reference to the data instead', size, max_bytes);
	END IF;
	RETURN store(topic, ARRAY[body], ARRAY[list::text], ARRAY[convert_to(key, 'UTF8')], ARRAY[delay],
		ARRAY[convert_to(nullif(dedup_id, ''), 'UTF8')], notify);
END $$;


--
-- Name: publish(character varying, anycompatible, anyelement, json, interval, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.publish(topic character varying, payload anycompatible, key anyelement, headers json DEFAULT NULL::json, delay interval DEFAULT NULL::interval, dedup_id text DEFAULT NULL::text, notify boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
			BEGIN
				RETURN longshore_queue.publish(topic::text, payload, key::text, headers::jsonb, delay, dedup_id, notify);
			END $$;


--
-- Name: publish(character varying, anycompatible, text, json, interval, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.publish(topic character varying, payload anycompatible, key text DEFAULT NULL::text, headers json DEFAULT NULL::json, delay interval DEFAULT NULL::interval, dedup_id text DEFAULT NULL::text, notify boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
			BEGIN
				RETURN longshore_queue.publish(topic::text, payload, key::text, headers::jsonb, delay, dedup_id, notify);
			END $$;


--
-- Name: publish_bytes(text, bytea, anycompatible, jsonb, interval, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.publish_bytes(topic text, payload bytea, key anycompatible DEFAULT NULL::text, headers jsonb DEFAULT NULL::jsonb, delay interval DEFAULT NULL::interval, dedup_id text DEFAULT NULL::text, notify boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
			BEGIN
				RETURN longshore_queue.publish(topic::text, payload, key::text, headers::jsonb, delay, dedup_id, notify);
			END $$;


--
-- Name: publish_bytes(character varying, bytea, anycompatible, json, interval, text, boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.publish_bytes(topic character varying, payload bytea, key anycompatible DEFAULT NULL::text, headers json DEFAULT NULL::json, delay interval DEFAULT NULL::interval, dedup_id text DEFAULT NULL::text, notify boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
			BEGIN
				RETURN longshore_queue.publish(topic::text, payload, key::text, headers::jsonb, delay, dedup_id, notify);
			END $$;


--
-- Name: read(integer, bigint[], tid[], bigint); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.read(group_id integer, ids bigint[], locations tid[], max_bytes bigint) RETURNS TABLE(published_at timestamp with time zone, headers bytea[], payload bytea)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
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


--
-- Name: release_keys(longshore_queue.groups, longshore_queue.deliveries[], timestamp with time zone); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.release_keys(g longshore_queue.groups, acked longshore_queue.deliveries[], at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
	marker_share CONSTANT float := 0.125;
	marker_lifetime CONSTANT interval := '10 minutes';
BEGIN
	WITH keys AS MATERIALIZED (
		SELECT k.*, next.message_id AS next_id, next.due AS next_due FROM (
			SELECT key, min(run_start) AS first, max(place) AS last, max(message_id) AS id
			FROM unnest(acked) WHERE key IS NOT NULL GROUP BY key
		) k LEFT JOIN LATERAL (
			SELECT message_id, due FROM deliveries WHERE group_id = g.id AND key = k.key AND place >= k.first ORDER BY place LIMIT 1
		) next ON true
	), marked AS (
		INSERT INTO deliveries (message_id, due, key, place, run_start, run_end, group_id)
		SELECT -id, at + marker_lifetime, key, last, last, last, g.id FROM keys WHERE next_id IS NULL AND random() < marker_share
	)
	UPDATE deliveries SET due = at
	WHERE message_id = ANY (ARRAY(SELECT next_id FROM keys WHERE next_id IS NOT NULL AND next_due IS NULL));
END $$;


--
-- Name: remove_group(text, text); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.remove_group(topic text, name text) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    AS $$
DECLARE
	g groups;
	removed bigint;
BEGIN
	PERFORM lock_topic(topic);
	IF name IS NULL THEN
		DELETE FROM messages m WHERE m.topic = remove_group.topic
			AND m.slot NOT IN (SELECT slot FROM groups WHERE groups.topic = remove_group.topic);
		GET DIAGNOSTICS removed = ROW_COUNT;
		RETURN removed;
	END IF;
	SELECT * INTO g FROM groups WHERE groups.topic = remove_group.topic AND groups.name = remove_group.name;
	IF NOT FOUND THEN
		RAISE no_data_found USING MESSAGE =
			format('the topic %s has no group %s: see the view longshore_queue.status', to_json(topic), to_json(name));
	END IF;
	PERFORM lock_group(g.id);
	DELETE FROM groups WHERE id = g.id;
	DELETE FROM cursors WHERE group_id = g.id;
	DELETE FROM deliveries WHERE group_id = g.id;
	DELETE FROM messages m WHERE m.topic = g.topic AND m.slot = g.slot;
	GET DIAGNOSTICS removed = ROW_COUNT;
	RETURN removed;
END $$;


--
-- Name: remove_leftovers(); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.remove_leftovers() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
	s record;
BEGIN
	FOR s IN SELECT topic, slot FROM unread_slots WHERE slot <> 0 LOOP
		DELETE FROM messages WHERE topic = s.topic AND slot = s.slot;
	END LOOP;
END $$;


--
-- Name: save_cursor(longshore_queue.cursors); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.save_cursor(c longshore_queue.cursors) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
	UPDATE cursors SET version = c.version + 1, last_id = c.last_id, snapshot = c.snapshot, horizon = c.horizon,
		server_start = c.server_start, due_from = c.due_from, last_place = c.last_place, admitted = c.admitted
	WHERE group_id = c.group_id AND version = c.version;
END $$;


--
-- Name: settle(integer, bigint[], bigint[], "char"[], bigint[]); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.settle(group_id integer, ids bigint[], tokens bigint[], verdicts "char"[], microseconds bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
	locked record := lock_group(group_id);
	g groups := locked.g;
	c cursors := locked.c;
	at timestamptz := greatest(clock_timestamp(), c.due_from);
	applied bigint[];
	acked deliveries[];
	acked_rows tid[];
	to_move bigint[];
	moves bigint[]; -- the indexes of to_move's verdicts
BEGIN
	SELECT array_agg(i), array_agg(d) FILTER (WHERE is_ack), array_agg(ctid) FILTER (WHERE is_ack),
		array_agg(id) FILTER (WHERE NOT is_ack), array_agg(i) FILTER (WHERE NOT is_ack)
	INTO applied, acked, acked_rows, to_move, moves FROM (
		SELECT DISTINCT ON (u.id) u.id, u.i, u.verdict = 'a' AS is_ack, found.d, found.ctid
		FROM unnest(ids, tokens, verdicts) WITH ORDINALITY u (id, token, verdict, i),
			LATERAL (SELECT d, ctid FROM deliveries d WHERE message_id = u.id AND lease = u.token OFFSET 0) found
		ORDER BY u.id, u.i DESC
	) held;
	IF to_move IS NOT NULL THEN
		UPDATE deliveries SET (due, lease, attempt) = (
			SELECT
				CASE WHEN verdicts[i] = 'u' AND microseconds[i] = 0 THEN c.due_from ELSE at + microseconds[i] * interval '1 microsecond' END,
				CASE verdicts[i] WHEN 'e' THEN lease END,
				attempt - (verdicts[i] = 'u')::integer
			FROM (SELECT moves[array_position(to_move, message_id)] AS i OFFSET 0) move)
		WHERE message_id = ANY (to_move);
	END IF;
	IF acked IS NOT NULL THEN
		DELETE FROM deliveries WHERE ctid = ANY (acked_rows);
		DELETE FROM messages WHERE ctid = ANY (ARRAY(SELECT m.location FROM unnest(acked) d, find_message(g, d.message_id, d.location) m));
		c.admitted := c.admitted - cardinality(acked);
		PERFORM release_keys(g, acked, at);
	END IF;
	PERFORM save_cursor(c);
	RETURN applied;
END $$;


--
-- Name: store(text, bytea[], text[], bytea[], interval[], bytea[], boolean); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.store(topic text, payloads bytea[], headers text[], keys bytea[], delays interval[], dedup_ids bytea[], notify boolean) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
	this_xid xid8 := pg_current_xact_id(); -- before any message ID, which late_arrivals relies on
	this_time timestamptz := clock_timestamp();
	slots integer[];
	fresh bigint[];
	stored boolean;
BEGIN
	PERFORM check_name('topic', topic);
	slots := ARRAY(SELECT g.slot FROM groups g WHERE g.topic = store.topic AND NOT has_expired(g));
	IF NOT 0 <= ANY (slots) THEN
		slots := slots || 0;
	END IF;
	IF cardinality(array_remove(dedup_ids, NULL)) > 0 THEN
		fresh := first_uses(topic, dedup_ids);
	END IF;
	INSERT INTO messages (xid, published_at, not_before, key, slot, topic, headers, payload)
	SELECT this_xid, this_time, CASE WHEN this_time + m.delay > this_time THEN this_time + m.delay END,
		hashtextextended(encode(nullif(m.key, ''), 'hex'), 0), unnest(slots), store.topic, m.headers::bytea[], m.payload
	FROM unnest(payloads, headers, keys, delays, dedup_ids) WITH ORDINALITY m (payload, headers, key, delay, dedup_id, i)
	WHERE m.dedup_id IS NULL OR m.i = ANY (fresh)
	ORDER BY m.i;
	stored := FOUND;
	IF stored AND notify THEN
		PERFORM notify_readers(topic);
	END IF;
	RETURN stored;
END $$;


--
-- Name: store_errors(bigint[], bigint[], bytea[]); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.store_errors(ids bigint[], tokens bigint[], errors bytea[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET lock_timeout TO '1s'
    AS $$
BEGIN
	SET LOCAL synchronous_commit = off; -- the requeue follows at once, and its commit covers this one
	WITH failed AS MATERIALIZED (
		SELECT m.location, m.headers[:cardinality(m.headers) / 2 * 2] || u.error AS headers
		FROM unnest(ids, tokens, errors) u (id, token, error),
			-- The lock keeps another replica from claiming and acking a message while its row moves.
			LATERAL (SELECT * FROM deliveries WHERE message_id = u.id AND lease = u.token FOR NO KEY UPDATE SKIP LOCKED) d,
			LATERAL (SELECT g FROM groups g WHERE g.id = d.group_id OFFSET 0) owner,
			find_message(owner.g, d.message_id, d.location) m
	)
	UPDATE messages m SET headers = failed.headers FROM failed WHERE m.ctid = failed.location AND m.headers <> failed.headers;
END $$;


--
-- Name: sweep(timestamp with time zone); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.sweep(since timestamp with time zone, OUT swept_to timestamp with time zone, OUT more boolean) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'longshore_queue', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_indexscan TO 'on'
    SET enable_tidscan TO 'on'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
	batch CONSTANT integer := 10000;
	g groups;
BEGIN
	WITH gone AS (
		DELETE FROM dedup_ids WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM dedup_ids WHERE expires_at BETWEEN since AND now() ORDER BY expires_at LIMIT batch FOR UPDATE SKIP LOCKED))
		RETURNING expires_at
	)
	SELECT coalesce(max(expires_at), since), count(*) = batch INTO swept_to, more FROM gone;
	FOR g IN SELECT * FROM groups x WHERE has_expired(x) LIMIT 1 LOOP
		BEGIN
			PERFORM remove_group(g.topic, g.name);
		EXCEPTION WHEN no_data_found THEN -- another replica was faster
		END;
		more := true;
	END LOOP;
END $$;


--
-- Name: unread(longshore_queue.groups, longshore_queue.cursors, integer); Type: FUNCTION; Schema: longshore_queue; Owner: -
--

CREATE FUNCTION longshore_queue.unread(g longshore_queue.groups, c longshore_queue.cursors, n integer, OUT arrivals longshore_queue.arrival[], OUT last_id bigint, OUT snapshot pg_snapshot, OUT more boolean) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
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


--
-- Name: messages; Type: TABLE; Schema: longshore_queue; Owner: -
--

CREATE TABLE longshore_queue.messages (
    id bigint NOT NULL,
    xid xid8 NOT NULL,
    published_at timestamp with time zone NOT NULL,
    not_before timestamp with time zone,
    key bigint,
    slot integer NOT NULL,
    topic text NOT NULL COLLATE pg_catalog."C",
    headers bytea[] NOT NULL,
    payload bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05', vacuum_truncate='false', toast.vacuum_truncate='false');
ALTER TABLE ONLY longshore_queue.messages ALTER COLUMN headers SET STORAGE EXTERNAL;


--
-- Name: unread_slots; Type: VIEW; Schema: longshore_queue; Owner: -
--

CREATE VIEW longshore_queue.unread_slots AS
 WITH RECURSIVE firsts AS (
        ( SELECT messages.topic,
            messages.slot,
            messages.published_at
           FROM longshore_queue.messages
          ORDER BY messages.topic, messages.slot, messages.id
         LIMIT 1)
        UNION ALL
         SELECT next.topic,
            next.slot,
            next.published_at
           FROM firsts f_1,
            LATERAL ( SELECT messages.topic,
                    messages.slot,
                    messages.published_at
                   FROM longshore_queue.messages
                  WHERE (ROW(messages.topic, messages.slot) > ROW(f_1.topic, f_1.slot))
                  ORDER BY messages.topic, messages.slot, messages.id
                 LIMIT 1) next
        )
 SELECT f.topic,
    f.slot,
    f.published_at
   FROM firsts f
  WHERE (NOT (EXISTS ( SELECT
           FROM longshore_queue.groups g
          WHERE ((g.topic = f.topic) AND (g.slot = f.slot)))));


--
-- Name: abandoned; Type: VIEW; Schema: longshore_queue; Owner: -
--

CREATE VIEW longshore_queue.abandoned AS
 SELECT unused.topic,
    unused.group_name,
    unused.since
   FROM ( SELECT groups.topic,
            groups.name AS group_name,
            groups.seen_at AS since
           FROM longshore_queue.groups
          WHERE (groups.slot >= 0)
        UNION ALL
         SELECT unread_slots.topic,
            NULL::text,
            unread_slots.published_at
           FROM longshore_queue.unread_slots
          WHERE (unread_slots.slot = 0)) unused
  WHERE (unused.since < (now() - '1 day'::interval));


--
-- Name: dedup_ids; Type: TABLE; Schema: longshore_queue; Owner: -
--

CREATE TABLE longshore_queue.dedup_ids (
    digest bytea NOT NULL,
    expires_at timestamp with time zone NOT NULL
)
WITH (vacuum_truncate='false');


--
-- Name: groups_id_seq; Type: SEQUENCE; Schema: longshore_queue; Owner: -
--

ALTER TABLE longshore_queue.groups ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore_queue.groups_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: messages_id_seq; Type: SEQUENCE; Schema: longshore_queue; Owner: -
--

ALTER TABLE longshore_queue.messages ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore_queue.messages_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: migrations; Type: TABLE; Schema: longshore_queue; Owner: -
--

CREATE TABLE longshore_queue.migrations (
    version integer NOT NULL,
    oldest integer NOT NULL
);


--
-- Name: status; Type: VIEW; Schema: longshore_queue; Owner: -
--

CREATE VIEW longshore_queue.status AS
 SELECT topic,
    g.name AS group_name,
    COALESCE(m.messages, (0)::bigint) AS messages,
    m.oldest,
    g.seen_at
   FROM (longshore_queue.groups g
     FULL JOIN ( SELECT messages.topic,
            messages.slot,
            count(*) AS messages,
            min(messages.published_at) AS oldest
           FROM longshore_queue.messages
          GROUP BY messages.topic, messages.slot) m USING (topic, slot));


--
-- Data for Name: cursors; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.cursors VALUES (1, 36, 20, '1014:1014:', '1014', '2027-01-10 07:50:15.861126+00', '2027-01-10 07:50:36.81785+00', 20, 5);
INSERT INTO longshore_queue.cursors VALUES (2, 0, 0, NULL, NULL, NULL, '-infinity', 0, 0);
INSERT INTO longshore_queue.cursors VALUES (3, 2, 22, '1020:1020:', '1020', '2027-01-10 07:50:15.861126+00', '2027-01-10 07:50:36.888751+00', 2, 2);
INSERT INTO longshore_queue.cursors VALUES (4, 0, 0, NULL, NULL, NULL, '-infinity', 0, 0);


--
-- Data for Name: dedup_ids; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.dedup_ids VALUES ('\x5d3505a0874023a0062f79d166d6ceac', '2027-01-10 08:00:36.976831+00');
INSERT INTO longshore_queue.dedup_ids VALUES ('\xd748460665a12888db01596dc2b305bd', '2027-01-10 08:00:37.092147+00');


--
-- Data for Name: deliveries; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.deliveries VALUES (-15, '2027-01-10 08:00:36.783422+00', NULL, -7936567506407093, 15, 15, 15, 1, 0, NULL, false);
INSERT INTO longshore_queue.deliveries VALUES (16, '2027-01-10 08:50:36.804625+00', NULL, NULL, 16, 16, 16, 1, 1, '(0,16)', false);
INSERT INTO longshore_queue.deliveries VALUES (17, '2027-01-10 08:50:36.809065+00', NULL, -2395111724363257617, 17, 17, 17, 1, 1, '(0,17)', false);
INSERT INTO longshore_queue.deliveries VALUES (18, NULL, NULL, -2395111724363257617, 19, 19, 19, 1, 0, '(0,18)', false);
INSERT INTO longshore_queue.deliveries VALUES (19, '2027-01-10 08:50:36.809916+00', NULL, NULL, 20, 20, 20, 1, 0, '(0,19)', true);
INSERT INTO longshore_queue.deliveries VALUES (20, '2027-01-10 07:50:36.833453+00', NULL, NULL, 18, 18, 18, 1, 1, '(0,20)', false);
INSERT INTO longshore_queue.deliveries VALUES (21, '2027-01-10 08:50:36.844001+00', 4258553353824678462, NULL, 1, 1, 1, 3, 1, '(0,21)', false);
INSERT INTO longshore_queue.deliveries VALUES (22, '2027-01-10 08:50:36.888751+00', 8460668286738051919, 5734967874993419540, 2, 2, 2, 3, 1, '(0,22)', false);


--
-- Data for Name: groups; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.groups OVERRIDING SYSTEM VALUE VALUES (1, 'orders', 'shipping', 0, '2027-01-10 07:50:36.56312+00');
INSERT INTO longshore_queue.groups OVERRIDING SYSTEM VALUE VALUES (2, 'news', 'temporary-BMKKROXHS5DB4WY4WB7CUXOKF2-0', -3, '2027-01-10 07:50:36.834483+00');
INSERT INTO longshore_queue.groups OVERRIDING SYSTEM VALUE VALUES (3, 'payments', 'billing', 0, '2027-01-10 07:50:36.836544+00');
INSERT INTO longshore_queue.groups OVERRIDING SYSTEM VALUE VALUES (4, 'orders', 'billing', 4, '2027-01-10 07:50:36.930441+00');


--
-- Data for Name: messages; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (16, '1008', '2027-01-10 07:50:36.787326+00', NULL, NULL, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff"}', '\x72657472696564');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (17, '1008', '2027-01-10 07:50:36.787326+00', NULL, -2395111724363257617, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff","\\x706172746974696f6e2d6b6579","\\x616c696365"}', '\x616c6963652031');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (18, '1013', '2027-01-10 07:50:36.809916+00', NULL, -2395111724363257617, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff","\\x706172746974696f6e2d6b6579","\\x616c696365"}', '\x616c6963652032');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (19, '1013', '2027-01-10 07:50:36.809916+00', '2027-01-10 08:50:36.809916+00', -7698827824868836663, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff","\\x706172746974696f6e2d6b6579","\\x64617665"}', '\x64656c61796564');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (20, '1013', '2027-01-10 07:50:36.809916+00', NULL, NULL, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff"}', '\x7265717565756564');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (21, '1018', '2027-01-10 07:50:36.839354+00', NULL, NULL, 0, 'payments', '{}', '\x6c6561736564');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (22, '1018', '2027-01-10 07:50:36.839354+00', NULL, 5734967874993419540, 0, 'payments', '{"\\x706172746974696f6e2d6b6579","\\x626f62"}', '\x626f622031');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (23, '1022', '2027-01-10 07:50:36.945177+00', NULL, NULL, -3, 'news', '{}', '\x');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (24, '1022', '2027-01-10 07:50:36.945177+00', NULL, NULL, 0, 'news', '{}', '\x');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (25, '1023', '2027-01-10 07:50:36.94822+00', NULL, -7936567506407093, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff","\\x706172746974696f6e2d6b6579","\\x6361726f6c"}', '\x756e726561642000ff');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (26, '1023', '2027-01-10 07:50:36.94822+00', NULL, -7936567506407093, 4, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff","\\x706172746974696f6e2d6b6579","\\x6361726f6c"}', '\x756e726561642000ff');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (27, '1023', '2027-01-10 07:50:36.94822+00', '2027-01-10 08:50:36.94822+00', NULL, 0, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff"}', '\x64656c6179656420616e6420756e72656164');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (28, '1023', '2027-01-10 07:50:36.94822+00', '2027-01-10 08:50:36.94822+00', NULL, 4, 'orders', '{"\\x746167","\\x67696674","\\x746167","\\x66726167696c65","\\x5369676e6174757265","\\x00ff"}', '\x64656c6179656420616e6420756e72656164');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (29, '1024', '2027-01-10 07:50:37.062462+00', NULL, -6649652011065623447, 0, 'orders', '{"\\x74797065","\\x70616964","\\x706172746974696f6e2d6b6579","\\x37"}', '\x66726f6d2053514c');
INSERT INTO longshore_queue.messages OVERRIDING SYSTEM VALUE VALUES (30, '1024', '2027-01-10 07:50:37.062462+00', NULL, -6649652011065623447, 4, 'orders', '{"\\x74797065","\\x70616964","\\x706172746974696f6e2d6b6579","\\x37"}', '\x66726f6d2053514c');


--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.migrations VALUES (1, 1);
INSERT INTO longshore_queue.migrations VALUES (2, 1);
INSERT INTO longshore_queue.migrations VALUES (3, 1);
INSERT INTO longshore_queue.migrations VALUES (4, 1);
INSERT INTO longshore_queue.migrations VALUES (5, 1);


--
-- Name: groups_id_seq; Type: SEQUENCE SET; Schema: longshore_queue; Owner: -
--

SELECT pg_catalog.setval('longshore_queue.groups_id_seq', 4, true);


--
-- Name: messages_id_seq; Type: SEQUENCE SET; Schema: longshore_queue; Owner: -
--

SELECT pg_catalog.setval('longshore_queue.messages_id_seq', 30, true);


--
-- Name: cursors cursors_pkey; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.cursors
    ADD CONSTRAINT cursors_pkey PRIMARY KEY (group_id, version);


--
-- Name: dedup_ids dedup_ids_pkey; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.dedup_ids
    ADD CONSTRAINT dedup_ids_pkey PRIMARY KEY (digest);


--
-- Name: deliveries deliveries_pkey; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.deliveries
    ADD CONSTRAINT deliveries_pkey PRIMARY KEY (message_id);


--
-- Name: groups groups_pkey; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.groups
    ADD CONSTRAINT groups_pkey PRIMARY KEY (id);


--
-- Name: groups groups_topic_name_key; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.groups
    ADD CONSTRAINT groups_topic_name_key UNIQUE (topic, name);


--
-- Name: groups groups_topic_slot_key; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.groups
    ADD CONSTRAINT groups_topic_slot_key UNIQUE (topic, slot);


--
-- Name: messages messages_pkey; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.messages
    ADD CONSTRAINT messages_pkey PRIMARY KEY (topic, slot, id);


--
-- Name: migrations migrations_pkey; Type: CONSTRAINT; Schema: longshore_queue; Owner: -
--

ALTER TABLE ONLY longshore_queue.migrations
    ADD CONSTRAINT migrations_pkey PRIMARY KEY (version);


--
-- Name: dedup_ids_by_expiry; Type: INDEX; Schema: longshore_queue; Owner: -
--

CREATE INDEX dedup_ids_by_expiry ON longshore_queue.dedup_ids USING btree (expires_at);


--
-- Name: deliveries_by_due; Type: INDEX; Schema: longshore_queue; Owner: -
--

CREATE INDEX deliveries_by_due ON longshore_queue.deliveries USING btree (group_id, due, place) WHERE (due IS NOT NULL);


--
-- Name: deliveries_by_key; Type: INDEX; Schema: longshore_queue; Owner: -
--

CREATE INDEX deliveries_by_key ON longshore_queue.deliveries USING btree (group_id, key, place) WHERE (key IS NOT NULL);


--
-- Name: messages_by_xid; Type: INDEX; Schema: longshore_queue; Owner: -
--

CREATE INDEX messages_by_xid ON longshore_queue.messages USING btree (hashtextextended(topic, (slot)::bigint), xid, id);


--
-- PostgreSQL database dump complete
--



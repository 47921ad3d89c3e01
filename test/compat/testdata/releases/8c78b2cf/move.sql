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
-- Name: longshore; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA longshore;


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


--
-- Name: cancel_scheduled(text, bytea); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.cancel_scheduled(of_service text, wanted bytea) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
	place tid;
	waited boolean;
BEGIN
	INSERT INTO longshore.scheduled AS s (service, name, endpoint, due, size, body) VALUES (of_service, wanted, '', 0, -1, '')
	ON CONFLICT (service, name) DO UPDATE SET size = s.size RETURNING ctid, size >= 0 INTO place, waited;
	DELETE FROM longshore.scheduled WHERE ctid = place;
	RETURN waited;
END $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: lines; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.lines (
    id bigint NOT NULL,
    queue bigint NOT NULL,
    key bytea NOT NULL,
    entries bigint NOT NULL,
    letters bigint NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0.01', vacuum_truncate='false');


--
-- Name: change_lines(longshore.lines[]); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.change_lines(changes longshore.lines[]) RETURNS void
    LANGUAGE plpgsql STRICT
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
	ids bigint[] := ARRAY(SELECT id FROM unnest(changes));
	change record;
BEGIN
	FOR change IN
		WITH saved AS (
			INSERT INTO longshore.lines AS l SELECT * FROM unnest(changes)
			ON CONFLICT (id) DO UPDATE SET entries = l.entries + excluded.entries, letters = l.letters + excluded.letters
			RETURNING id, queue, entries, letters)
		SELECT s.queue, sum(longshore.held_in(s.entries, s.letters) - longshore.held_in(s.entries - c.entries, s.letters - c.letters)) AS held,
			sum((s.entries + s.letters > 0)::int - (s.entries + s.letters > c.entries + c.letters)::int) AS lines
		FROM saved s JOIN unnest(changes) c USING (id) GROUP BY 1
	LOOP
		UPDATE longshore.queues SET held = held + change.held, lines = lines + change.lines WHERE id = change.queue;
	END LOOP;
	DELETE FROM longshore.lines WHERE id = ANY(ids) AND entries + letters = 0;
	UPDATE longshore.entries SET held = NOT held WHERE id = ANY(ARRAY(
		SELECT (SELECT CASE WHEN held <> (l.letters > 0) THEN id END FROM longshore.entries WHERE line = l.id ORDER BY id + 0 LIMIT 1)
		FROM longshore.lines l WHERE l.id = ANY(ids)));
END $$;


--
-- Name: claim(bigint, integer, bigint, bigint, bigint, bigint, bigint, bigint[]); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.claim(of_queue bigint, replica integer, due_by bigint, until bigint, messages bigint, followers bigint, bytes bigint, skip bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
	ids bigint[] := '{}';
	started bigint[] := '{}'; -- the lines of the due entries
	e record;
BEGIN
	FOR e IN SELECT * FROM (
		(SELECT id, line, size, due FROM longshore.entries WHERE queue = of_queue AND owner IS NULL AND NOT held AND NOT damaged
			AND due <= due_by AND id <> ALL(skip) ORDER BY due, id + 0 LIMIT messages)
		UNION ALL
		SELECT id, line, size, due FROM longshore.entries WHERE queue = of_queue AND owner IS NOT NULL AND lease <= due_by
	) found ORDER BY due, id LIMIT messages LOOP
		ids := ids || e.id;
		bytes := bytes - e.size;
		IF e.line IS NOT NULL THEN
			started := started || e.line;
		END IF;
		EXIT WHEN bytes <= 0;
	END LOOP;
	FOR i IN 1 .. cardinality(started) LOOP
		EXIT WHEN followers <= 0 OR bytes <= 0;
		FOR e IN SELECT id, size, owner IS NULL AND NOT damaged AND due <= due_by AND id <> ALL(skip) AS ready FROM longshore.entries
			WHERE line = started[i] ORDER BY id + 0 OFFSET 1 LIMIT (followers - 1) / (cardinality(started) - i + 1) + 1
		LOOP
			EXIT WHEN NOT e.ready OR bytes <= 0;
			ids := ids || e.id;
			bytes := bytes - e.size;
			followers := followers - 1;
		END LOOP;
	END LOOP;
	UPDATE longshore.entries SET owner = replica, lease = until WHERE id = ANY(ids);
	RETURN ids;
END $$;


--
-- Name: claim_local(bigint, integer, bigint, bigint, bigint, bigint, bigint, bigint[]); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.claim_local(of_queue bigint, replica integer, due_by bigint, awaited bigint, messages bigint, followers bigint, bytes bigint, skip bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
	ids bigint[] := '{}';
	started bigint[] := '{}'; -- the lines of the first entries
	e record;
BEGIN
	FOR e IN
		(SELECT id, line, size FROM longshore.entries WHERE awaited IS NULL AND queue = of_queue AND local AND awaits IS NULL
			AND owner IS NULL AND NOT held AND NOT damaged AND due + 0 <= due_by AND id <> ALL(skip) ORDER BY due + 0, id + 0 LIMIT messages)
		UNION ALL
		(SELECT id, line, size FROM longshore.entries WHERE queue = of_queue AND awaits = awaited
			AND owner IS NULL AND NOT held AND NOT damaged AND id <> ALL(skip) ORDER BY id + 0 LIMIT messages)
	LOOP
		ids := ids || e.id;
		bytes := bytes - e.size;
		IF e.line IS NOT NULL THEN
			started := started || e.line;
		END IF;
		EXIT WHEN bytes <= 0;
	END LOOP;
	FOR i IN 1 .. cardinality(started) LOOP
		EXIT WHEN followers <= 0 OR bytes <= 0;
		FOR e IN SELECT id, size, awaits, owner IS NULL AND NOT damaged AND due <= due_by AND id <> ALL(skip) AS ready FROM longshore.entries
			WHERE line = started[i] ORDER BY id + 0 OFFSET 1 LIMIT (followers - 1) / (cardinality(started) - i + 1) + 1
		LOOP
			EXIT WHEN NOT e.ready OR bytes <= 0;
			EXIT WHEN e.awaits IS NOT NULL AND e.awaits IS DISTINCT FROM awaited;
			ids := ids || e.id;
			bytes := bytes - e.size;
			followers := followers - 1;
		END LOOP;
	END LOOP;
	UPDATE longshore.entries SET owner = replica WHERE id = ANY(ids);
	RETURN ids;
END $$;


--
-- Name: clear_awaits(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.clear_awaits() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
	new.awaits := NULL;
	new.awaits_endpoint := NULL;
	new.awaits_name := NULL;
	RETURN new;
END $$;


--
-- Name: count_entries(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.count_entries() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
	sign int := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
	change record;
BEGIN
	FOR change IN SELECT queue, count(*) AS entries, count(*) FILTER (WHERE failures > 0) AS parked,
		count(*) FILTER (WHERE NOT local AND subscription = '' AND failures = 0) AS scheduled FROM changed GROUP BY 1
	LOOP
		UPDATE longshore.queues SET entries = entries + sign * change.entries, parked = parked + sign * change.parked,
			scheduled = scheduled + sign * change.scheduled WHERE id = change.queue;
	END LOOP;
	PERFORM longshore.change_lines(array_agg((line, queue, key, sign * n, 0)::longshore.lines))
	FROM (SELECT line, min(queue) AS queue, (array_agg(order_key))[1] AS key, count(*) AS n FROM changed WHERE line IS NOT NULL GROUP BY 1) c;
	RETURN NULL;
END $$;


--
-- Name: count_holds(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.count_holds() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
	PERFORM longshore.change_lines(array_agg((line, queue, key, 0, CASE TG_OP WHEN 'INSERT' THEN n ELSE -n END)::longshore.lines))
	FROM (SELECT line, min(queue) AS queue, (array_agg(key))[1] AS key, count(*) AS n FROM changed GROUP BY 1) c;
	RETURN NULL;
END $$;


--
-- Name: count_letters(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.count_letters() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
	change record;
BEGIN
	IF TG_OP <> 'DELETE' THEN
		FOR change IN SELECT group_id, count(*) AS n, max(time) AS last FROM added GROUP BY 1 LOOP
			UPDATE longshore.letter_groups SET size = size + change.n, last = greatest(last, change.last) WHERE id = change.group_id;
		END LOOP;
	END IF;
	IF TG_OP <> 'INSERT' THEN
		FOR change IN SELECT group_id, count(*) AS n FROM removed GROUP BY 1 LOOP
			UPDATE longshore.letter_groups SET size = size - change.n WHERE id = change.group_id;
		END LOOP;
	END IF;
	IF TG_OP = 'DELETE' THEN
		FOR change IN SELECT replay, count(*) AS n FROM removed WHERE replay IS NOT NULL GROUP BY 1 LOOP
			UPDATE longshore.replays SET pending = pending - change.n WHERE id = change.replay;
		END LOOP;
		DELETE FROM longshore.holds WHERE letter = ANY(ARRAY(SELECT id FROM removed));
	END IF;
	DELETE FROM longshore.letter_groups WHERE size = 0; -- including any that was made for a duplicate
	RETURN NULL;
END $$;


--
-- Name: count_moves(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.count_moves() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog'
    AS $$ BEGIN
	PERFORM nextval('longshore.outbox_moves');
	RETURN NULL;
END $$;


--
-- Name: count_parked(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.count_parked() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
	sign int := CASE WHEN new.failures > 0 THEN 1 ELSE -1 END;
BEGIN
	UPDATE longshore.queues SET parked = parked + sign, scheduled = scheduled - sign * (NOT new.local AND new.subscription = '')::int WHERE id = new.queue;
	RETURN NULL;
END $$;


--
-- Name: count_waits(); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.count_waits() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
	changes longshore.waits[] := '{}';
	change longshore.waits;
BEGIN
	IF TG_OP <> 'DELETE' THEN
		changes := ARRAY(SELECT (queue, awaits, awaits_endpoint, awaits_name, count(*))::longshore.waits
			FROM added WHERE awaits IS NOT NULL GROUP BY queue, awaits, awaits_endpoint, awaits_name);
	END IF;
	IF TG_OP <> 'INSERT' THEN
		changes := changes || ARRAY(SELECT (queue, awaits, awaits_endpoint, awaits_name, -count(*))::longshore.waits
			FROM removed WHERE awaits IS NOT NULL GROUP BY queue, awaits, awaits_endpoint, awaits_name);
	END IF;
	IF cardinality(changes) = 0 THEN
		RETURN NULL;
	END IF;
	FOR change IN SELECT queue, awaits, endpoint, name, sum(entries) FROM unnest(changes) GROUP BY 1, 2, 3, 4 HAVING sum(entries) <> 0 LOOP
		INSERT INTO longshore.waits AS w SELECT change.* ON CONFLICT (queue, awaits) DO UPDATE SET entries = w.entries + excluded.entries;
		DELETE FROM longshore.waits WHERE queue = change.queue AND awaits = change.awaits AND entries = 0;
	END LOOP;
	RETURN NULL;
END $$;


--
-- Name: group_of(bigint, bytea, integer, bytea); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.group_of(of_queue bigint, wanted bytea, most integer, other bytea) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
	result bigint := (SELECT id FROM longshore.letter_groups WHERE queue = of_queue AND sha256(pattern) = sha256(wanted));
BEGIN
	IF result IS NOT NULL THEN
		RETURN result;
	ELSIF wanted <> other AND (SELECT count(*) FROM longshore.letter_groups WHERE queue = of_queue) >= most THEN
		RETURN longshore.group_of(of_queue, other, most, other);
	END IF;
	INSERT INTO longshore.letter_groups (queue, pattern) VALUES (of_queue, wanted) RETURNING id INTO result;
	RETURN result;
END $$;


--
-- Name: held_in(bigint, bigint); Type: FUNCTION; Schema: longshore; Owner: -
--

CREATE FUNCTION longshore.held_in(entries bigint, letters bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    RETURN (entries - (((entries > 0) AND (letters = 0)))::integer);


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
-- Name: crash_marks; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.crash_marks (
    service text NOT NULL,
    hash bigint NOT NULL,
    replica integer NOT NULL,
    key bytea NOT NULL,
    count integer NOT NULL,
    crashed timestamp with time zone
);


--
-- Name: entries; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.entries (
    id bigint NOT NULL,
    queue bigint NOT NULL,
    line bigint,
    due bigint NOT NULL,
    lease bigint,
    size bigint NOT NULL,
    attempt bigint DEFAULT 0 NOT NULL,
    failures bigint DEFAULT 0 NOT NULL,
    owner integer,
    local boolean NOT NULL,
    held boolean DEFAULT false NOT NULL,
    damaged boolean DEFAULT false NOT NULL,
    recovered boolean DEFAULT false NOT NULL,
    service text NOT NULL,
    subscription bytea NOT NULL,
    dedup bytea,
    key bytea NOT NULL,
    order_key bytea DEFAULT '\x'::bytea NOT NULL,
    reason bytea DEFAULT '\x'::bytea NOT NULL,
    body bytea NOT NULL,
    history bytea,
    awaits bigint,
    awaits_endpoint bytea,
    awaits_name bytea,
    awaits_updates bigint
)
WITH (autovacuum_vacuum_scale_factor='0.01', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='1', vacuum_index_cleanup='on', vacuum_truncate='false');


--
-- Name: entries_id_seq; Type: SEQUENCE; Schema: longshore; Owner: -
--

ALTER TABLE longshore.entries ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore.entries_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: holds; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.holds (
    letter bigint NOT NULL,
    line bigint NOT NULL,
    queue bigint NOT NULL,
    key bytea NOT NULL
);


--
-- Name: imports; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.imports (
    fingerprint bytea NOT NULL
);


--
-- Name: inbox; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.inbox (
    mark bytea NOT NULL,
    service text NOT NULL COLLATE pg_catalog."C",
    expires timestamp with time zone NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.02');


--
-- Name: letter_groups; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.letter_groups (
    id bigint NOT NULL,
    queue bigint NOT NULL,
    size bigint DEFAULT 0 NOT NULL,
    last bigint DEFAULT 0 NOT NULL,
    pattern bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.05');


--
-- Name: letter_groups_id_seq; Type: SEQUENCE; Schema: longshore; Owner: -
--

ALTER TABLE longshore.letter_groups ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore.letter_groups_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: letters; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.letters (
    id bigint NOT NULL,
    queue bigint NOT NULL,
    group_id bigint NOT NULL,
    "time" bigint NOT NULL,
    size bigint NOT NULL,
    replay bigint,
    service text NOT NULL,
    dedup bytea NOT NULL,
    key bytea NOT NULL,
    message_id bytea NOT NULL,
    error bytea NOT NULL,
    details bytea NOT NULL,
    message bytea NOT NULL,
    original bytea,
    first_stored bigint
)
WITH (autovacuum_vacuum_scale_factor='0.05');


--
-- Name: letters_id_seq; Type: SEQUENCE; Schema: longshore; Owner: -
--

ALTER TABLE longshore.letters ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore.letters_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: migrations; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.migrations (
    version integer NOT NULL,
    oldest integer NOT NULL,
    applied timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: outbox; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.outbox (
    id bigint NOT NULL,
    lane bigint NOT NULL,
    due bigint,
    service text NOT NULL COLLATE pg_catalog."C",
    endpoint bytea NOT NULL,
    message bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.01', vacuum_truncate='false');


--
-- Name: outbox_id_seq; Type: SEQUENCE; Schema: longshore; Owner: -
--

ALTER TABLE longshore.outbox ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore.outbox_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: outbox_moves; Type: SEQUENCE; Schema: longshore; Owner: -
--

CREATE SEQUENCE longshore.outbox_moves
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: pauses; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.pauses (
    service text NOT NULL,
    hash bigint NOT NULL,
    endpoint bytea NOT NULL,
    subscription bytea NOT NULL,
    paused boolean NOT NULL,
    version bigint DEFAULT 1 NOT NULL
);


--
-- Name: queues; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.queues (
    id bigint NOT NULL,
    service text NOT NULL,
    local boolean NOT NULL,
    endpoint bytea NOT NULL,
    subscription bytea NOT NULL,
    entries bigint DEFAULT 0 NOT NULL,
    parked bigint DEFAULT 0 NOT NULL,
    held bigint DEFAULT 0 NOT NULL,
    lines bigint DEFAULT 0 NOT NULL,
    replayer integer,
    scheduled bigint DEFAULT 0 NOT NULL
)
WITH (fillfactor='20');


--
-- Name: rate_limits; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.rate_limits (
    service text NOT NULL,
    name text NOT NULL,
    tokens double precision NOT NULL,
    updated timestamp with time zone NOT NULL
);


--
-- Name: relays; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.relays (
    service text NOT NULL,
    endpoint bytea NOT NULL,
    owner integer
);


--
-- Name: replays; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.replays (
    id bigint NOT NULL,
    queue bigint NOT NULL,
    service text NOT NULL,
    requested bigint NOT NULL,
    rate double precision NOT NULL,
    trial bigint NOT NULL,
    keep_going boolean NOT NULL,
    total bigint NOT NULL,
    succeeded bigint NOT NULL,
    failed bigint NOT NULL,
    pending bigint NOT NULL,
    starts bigint NOT NULL,
    failed_in_a_row bigint NOT NULL,
    ended text,
    reason bytea DEFAULT '\x'::bytea NOT NULL,
    state text GENERATED ALWAYS AS (COALESCE(ended,
CASE
    WHEN (pending > 0) THEN 'running'::text
    ELSE 'done'::text
END)) STORED,
    source bigint,
    to_endpoint bytea DEFAULT '\x'::bytea NOT NULL,
    to_subscription bytea DEFAULT '\x'::bytea NOT NULL,
    waiting bigint DEFAULT 0 NOT NULL,
    due bigint,
    error bytea DEFAULT '\x'::bytea NOT NULL
);


--
-- Name: replays_id_seq; Type: SEQUENCE; Schema: longshore; Owner: -
--

ALTER TABLE longshore.replays ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore.replays_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: replicas; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.replicas (
    id integer NOT NULL,
    service text NOT NULL,
    member bytea NOT NULL,
    started timestamp with time zone NOT NULL,
    seen timestamp with time zone DEFAULT now() NOT NULL,
    dead boolean DEFAULT false NOT NULL
)
WITH (fillfactor='50');


--
-- Name: replicas_id_seq; Type: SEQUENCE; Schema: longshore; Owner: -
--

ALTER TABLE longshore.replicas ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME longshore.replicas_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
    CYCLE
);


--
-- Name: scheduled; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.scheduled (
    due bigint NOT NULL,
    size bigint NOT NULL,
    service text NOT NULL COLLATE pg_catalog."C",
    name bytea NOT NULL,
    endpoint bytea NOT NULL,
    body bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.01', vacuum_truncate='false');


--
-- Name: sources; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.sources (
    service text NOT NULL,
    record bytea NOT NULL
);


--
-- Name: waits; Type: TABLE; Schema: longshore; Owner: -
--

CREATE TABLE longshore.waits (
    queue bigint NOT NULL,
    awaits bigint NOT NULL,
    endpoint bytea NOT NULL,
    name bytea NOT NULL,
    entries bigint NOT NULL
)
WITH (fillfactor='20', vacuum_truncate='false');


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
-- Data for Name: crash_marks; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: entries; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (1, 6435150499965205388, 6113654794108415962, 1799567439509867688, NULL, 85, 0, 0, NULL, true, false, false, false, 'shop', '\x6f7264657273', '\x19c256ebd9a56e5e57a4d3fe62d71ba92988ff98b2138afe5b338c4f092874f1', '\x7e42443432424258585a4d584a484b424f303030303030303030303031', '\x616c696365', '\x', '\x0000076f726465727321e0f18e96d0a1d6fc1800100000000000000001000664b271ec3a4c000000000008616c6963652031047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657906616c69636595ce4f12', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (2, 6435150499965205388, NULL, 4953167438527052000, NULL, 93, 0, 0, NULL, true, false, false, false, 'shop', '\x6f7264657273', '\x208edc2c512c2b77ac56f03080795f0d7a151ac658aa596f5fb5845029d03084', '\x6d6f7665642071756575653a6275733a6f72646572733a6f6c643a332031373939353637343338353237303532303030', '\x', '\x', '\x0000076f72646572732be0f18e96d0a1d6fc1800100000000000000003000664b271ec3a4c000000000000010003626f620001000864656c61796564047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657904626f629acab1d2', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (3, 6435150499965205388, 6113654794108415962, 1799567439578081558, NULL, 88, 0, 0, NULL, true, true, false, false, 'shop', '\x6f7264657273', '\x89054c55ffd5378661c5d19c13d6ed83b6364f049ca571853cca0b6c6772744d', '\x7e42443432424258585a4d584a484b424f303030303030303030303032', '\x616c696365', '\x', '\x0000076f726465727321e0f18e96d0a1d6fc1800100000000000000002000664b271ec3a4c00000000000b616c69636520322000ff047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657906616c69636575252eea', NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: holds; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: imports; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: inbox; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: letter_groups; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: letters; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: lines; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.lines VALUES (6113654794108415962, 6435150499965205388, '\x616c696365', 2, 0);


--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.migrations VALUES (1, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (2, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (3, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (4, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (5, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (6, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (7, 1, '2027-01-10 07:50:38.298101+00');
INSERT INTO longshore.migrations VALUES (8, 1, '2027-01-10 07:50:38.298101+00');


--
-- Data for Name: outbox; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.outbox OVERRIDING SYSTEM VALUE VALUES (1, 5953708078889962894, NULL, 'shop', '\x627573', '\x010a736869706d656e74730a736869706d656e74731b43593748434c543536535a4e4350524337435a5251513332565601000009736869706d656e740b6d6573736167652d69641b5952504a375a43553558325358545251574950575a4b4e5359330f05f7fc');


--
-- Data for Name: pauses; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: queues; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.queues VALUES (6435150499965205388, 'shop', true, '\x627573', '\x6f7264657273', 3, 0, 1, 1, NULL, 0);


--
-- Data for Name: rate_limits; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: relays; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: replays; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: replicas; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: scheduled; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: sources; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.sources VALUES ('shop', '\x7b22736f7572636573223a5b7b22656e64706f696e74223a22627573222c227472616e73706f7274223a22706f737467726573222c2273656172636861626c65223a747275652c2273746f7265223a226c6f6e6773686f72655f717565756540373732393038333139303432383636313131302f3138343732222c226964223a312c226164646564223a22323032372d30312d31305430373a35303a33382e3530323933373834315a222c227365656e223a22323032372d30312d31305430373a35303a34342e3538303936343838355a222c226f6c64223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33382e3639393935313232375a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226f7264657273222c227472616e73706f7274223a22706f737467726573222c2273656172636861626c65223a747275652c2273746f7265223a226c6f6e6773686f72655f717565756540373732393038333139303432383636313131302f3138343732222c2267726f7570223a226f6c64222c226964223a322c226164646564223a22323032372d30312d31305430373a35303a33382e3530323934303338365a222c227365656e223a22323032372d30312d31305430373a35303a34342e3538303936353535365a222c2277617463686564223a747275652c226f6c64223a747275652c22636f756e74223a7b226174223a22323032372d30312d31305430373a35303a34332e3435313130363738325a222c22756e72656164223a302c22756e61636b6564223a302c2264656c61796564223a307d2c226163746976655f6174223a22323032372d30312d31305430373a35303a34302e3437313736383738395a227d5d2c226c6173745f6964223a322c226d656d62657273223a7b2231223a7b22736f7572636573223a5b312c325d2c227061727473223a7b22627573223a7b2268616c746564223a747275657d7d2c226c656674223a747275657d7d2c226d6f766573223a7b22627573223a7b22626567616e223a22323032372d30312d31305430373a35303a33382e3639393935313833385a222c226c696d6974223a3530302c227265706c69636173223a5b315d7d7d7d');


--
-- Data for Name: waits; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: cursors; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.cursors VALUES (1, 6, 3, '1132:1132:', '1132', '2027-01-10 07:50:15.861126+00', '2027-01-10 07:50:39.565002+00', 3, 0);


--
-- Data for Name: dedup_ids; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--



--
-- Data for Name: deliveries; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--



--
-- Data for Name: groups; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.groups OVERRIDING SYSTEM VALUE VALUES (1, 'orders', 'old', 0, '2027-01-10 07:50:38.436873+00');


--
-- Data for Name: messages; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--



--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore_queue; Owner: -
--

INSERT INTO longshore_queue.migrations VALUES (1, 1);
INSERT INTO longshore_queue.migrations VALUES (2, 1);
INSERT INTO longshore_queue.migrations VALUES (3, 1);
INSERT INTO longshore_queue.migrations VALUES (4, 1);
INSERT INTO longshore_queue.migrations VALUES (5, 1);


--
-- Name: entries_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.entries_id_seq', 3, true);


--
-- Name: letter_groups_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.letter_groups_id_seq', 1, false);


--
-- Name: letters_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.letters_id_seq', 1, false);


--
-- Name: outbox_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.outbox_id_seq', 1, true);


--
-- Name: outbox_moves; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.outbox_moves', 1, false);


--
-- Name: replays_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.replays_id_seq', 1, false);


--
-- Name: replicas_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.replicas_id_seq', 1, true);


--
-- Name: groups_id_seq; Type: SEQUENCE SET; Schema: longshore_queue; Owner: -
--

SELECT pg_catalog.setval('longshore_queue.groups_id_seq', 1, true);


--
-- Name: messages_id_seq; Type: SEQUENCE SET; Schema: longshore_queue; Owner: -
--

SELECT pg_catalog.setval('longshore_queue.messages_id_seq', 3, true);


--
-- Name: crash_marks crash_marks_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.crash_marks
    ADD CONSTRAINT crash_marks_pkey PRIMARY KEY (service, hash, replica);


--
-- Name: entries entries_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.entries
    ADD CONSTRAINT entries_pkey PRIMARY KEY (id);


--
-- Name: holds holds_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.holds
    ADD CONSTRAINT holds_pkey PRIMARY KEY (letter, line);


--
-- Name: imports imports_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.imports
    ADD CONSTRAINT imports_pkey PRIMARY KEY (fingerprint);


--
-- Name: inbox inbox_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.inbox
    ADD CONSTRAINT inbox_pkey PRIMARY KEY (mark);


--
-- Name: letter_groups letter_groups_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.letter_groups
    ADD CONSTRAINT letter_groups_pkey PRIMARY KEY (id);


--
-- Name: letters letters_dedup_key; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.letters
    ADD CONSTRAINT letters_dedup_key UNIQUE (dedup);


--
-- Name: letters letters_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.letters
    ADD CONSTRAINT letters_pkey PRIMARY KEY (id);


--
-- Name: lines lines_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.lines
    ADD CONSTRAINT lines_pkey PRIMARY KEY (id);


--
-- Name: migrations migrations_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.migrations
    ADD CONSTRAINT migrations_pkey PRIMARY KEY (version);


--
-- Name: outbox outbox_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.outbox
    ADD CONSTRAINT outbox_pkey PRIMARY KEY (service, endpoint, lane, id);


--
-- Name: pauses pauses_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.pauses
    ADD CONSTRAINT pauses_pkey PRIMARY KEY (service, hash);


--
-- Name: queues queues_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.queues
    ADD CONSTRAINT queues_pkey PRIMARY KEY (id);


--
-- Name: rate_limits rate_limits_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.rate_limits
    ADD CONSTRAINT rate_limits_pkey PRIMARY KEY (service, name);


--
-- Name: relays relays_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.relays
    ADD CONSTRAINT relays_pkey PRIMARY KEY (service, endpoint);


--
-- Name: replays replays_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.replays
    ADD CONSTRAINT replays_pkey PRIMARY KEY (id);


--
-- Name: replicas replicas_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.replicas
    ADD CONSTRAINT replicas_pkey PRIMARY KEY (id);


--
-- Name: scheduled scheduled_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.scheduled
    ADD CONSTRAINT scheduled_pkey PRIMARY KEY (service, name);


--
-- Name: sources sources_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.sources
    ADD CONSTRAINT sources_pkey PRIMARY KEY (service);


--
-- Name: waits waits_pkey; Type: CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.waits
    ADD CONSTRAINT waits_pkey PRIMARY KEY (queue, awaits);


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
-- Name: entries_awaiting; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX entries_awaiting ON longshore.entries USING btree (queue, awaits, ((id + 0))) WHERE ((awaits IS NOT NULL) AND (owner IS NULL) AND (NOT held) AND (NOT damaged));


--
-- Name: entries_claimed; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX entries_claimed ON longshore.entries USING btree (queue, lease) WHERE (owner IS NOT NULL);


--
-- Name: entries_dedup; Type: INDEX; Schema: longshore; Owner: -
--

CREATE UNIQUE INDEX entries_dedup ON longshore.entries USING btree (dedup) WHERE (dedup IS NOT NULL);


--
-- Name: entries_due; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX entries_due ON longshore.entries USING btree (queue, due, ((id + 0))) WHERE ((owner IS NULL) AND (NOT held) AND (NOT damaged));


--
-- Name: entries_line; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX entries_line ON longshore.entries USING btree (line, ((id + 0))) WHERE (line IS NOT NULL);


--
-- Name: entries_ordinary; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX entries_ordinary ON longshore.entries USING btree (queue, ((due + 0)), ((id + 0))) WHERE (local AND (awaits IS NULL) AND (owner IS NULL) AND (NOT held) AND (NOT damaged));


--
-- Name: holds_line; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX holds_line ON longshore.holds USING btree (line);


--
-- Name: inbox_expires; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX inbox_expires ON longshore.inbox USING btree (service, expires);


--
-- Name: letter_groups_empty; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX letter_groups_empty ON longshore.letter_groups USING btree (size) WHERE (size = 0);


--
-- Name: letter_groups_pattern; Type: INDEX; Schema: longshore; Owner: -
--

CREATE UNIQUE INDEX letter_groups_pattern ON longshore.letter_groups USING btree (queue, sha256(pattern));


--
-- Name: letters_group; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX letters_group ON longshore.letters USING btree (group_id, ((id + 0)));


--
-- Name: letters_message_id; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX letters_message_id ON longshore.letters USING btree (sha256(message_id), ((id + 0)));


--
-- Name: letters_replay; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX letters_replay ON longshore.letters USING btree (replay, ((id + 0))) WHERE (replay IS NOT NULL);


--
-- Name: letters_time; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX letters_time ON longshore.letters USING btree (queue, "time");


--
-- Name: lines_key; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX lines_key ON longshore.lines USING btree (queue, sha256(key));


--
-- Name: outbox_arrivals; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX outbox_arrivals ON longshore.outbox USING btree (((service || ''::text)), ((id + 0)));


--
-- Name: queues_service; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX queues_service ON longshore.queues USING btree (service);


--
-- Name: replays_running; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX replays_running ON longshore.replays USING btree (service) WHERE (state = 'running'::text);


--
-- Name: scheduled_due; Type: INDEX; Schema: longshore; Owner: -
--

CREATE INDEX scheduled_due ON longshore.scheduled USING btree (service, endpoint, due);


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
-- Name: entries clear_awaits_of_changed; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER clear_awaits_of_changed BEFORE UPDATE OF due, body ON longshore.entries FOR EACH ROW WHEN (((new.awaits IS NOT NULL) AND (NOT (new.awaits_updates IS DISTINCT FROM old.awaits_updates)))) EXECUTE FUNCTION longshore.clear_awaits();


--
-- Name: entries clear_awaits_of_parked; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER clear_awaits_of_parked BEFORE UPDATE OF damaged ON longshore.entries FOR EACH ROW WHEN (((new.awaits IS NOT NULL) AND new.damaged)) EXECUTE FUNCTION longshore.clear_awaits();


--
-- Name: entries count_deletes; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_deletes AFTER DELETE ON longshore.entries REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_entries();


--
-- Name: holds count_deletes; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_deletes AFTER DELETE ON longshore.holds REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_holds();


--
-- Name: letters count_deletes; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_deletes AFTER DELETE ON longshore.letters REFERENCING OLD TABLE AS removed FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_letters();


--
-- Name: entries count_inserts; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_inserts AFTER INSERT ON longshore.entries REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_entries();


--
-- Name: holds count_inserts; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_inserts AFTER INSERT ON longshore.holds REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_holds();


--
-- Name: letters count_inserts; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_inserts AFTER INSERT ON longshore.letters REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_letters();


--
-- Name: outbox count_moves; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_moves BEFORE UPDATE ON longshore.outbox FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_moves();


--
-- Name: entries count_parked; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_parked AFTER UPDATE OF failures ON longshore.entries FOR EACH ROW WHEN (((old.failures > 0) <> (new.failures > 0))) EXECUTE FUNCTION longshore.count_parked();


--
-- Name: letters count_updates; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_updates AFTER UPDATE ON longshore.letters REFERENCING OLD TABLE AS removed NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_letters();


--
-- Name: entries count_wait_deletes; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_wait_deletes AFTER DELETE ON longshore.entries REFERENCING OLD TABLE AS removed FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_waits();


--
-- Name: entries count_wait_inserts; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_wait_inserts AFTER INSERT ON longshore.entries REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_waits();


--
-- Name: entries count_wait_updates; Type: TRIGGER; Schema: longshore; Owner: -
--

CREATE TRIGGER count_wait_updates AFTER UPDATE ON longshore.entries REFERENCING OLD TABLE AS removed NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION longshore.count_waits();


--
-- Name: relays relays_owner_fkey; Type: FK CONSTRAINT; Schema: longshore; Owner: -
--

ALTER TABLE ONLY longshore.relays
    ADD CONSTRAINT relays_owner_fkey FOREIGN KEY (owner) REFERENCES longshore.replicas(id) ON DELETE SET NULL;


--
-- PostgreSQL database dump complete
--



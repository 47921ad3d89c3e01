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
-- Data for Name: crash_marks; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: entries; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (1, 1341559539271561942, NULL, 4953167416073062198, NULL, 58, 1, 0, NULL, false, false, false, false, 'shop', '\x656d61696c73', '\xe545861e82e03125aed0cdd55c193c38a22c7f183817c84909a228bf1bfc2e2c', '\x303030303030303030303030303030312d616130373236346563633362616431613331316230646331', '\x', '\x', '\x020d656d61696c732f72657472790d656d61696c732f726574727904627573010c636172727920656d61696c0006656d61696c047461670567696674047461670866726167696c650a5369676e61747572650300ff19782d7275737473747265616d2d72657472792d636f756e740231aa1609c9', '\x800101b8f08cda06b6fae522176974656d2037206973206f7574206f662073746f636b01010101010000004019ea3f', NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (3, 3285147551284875554, NULL, 4953167416117233375, NULL, 86, 0, 0, NULL, true, false, false, false, 'shop', '\x696e766f69636573', '\xbe734302e65b43a709742382935a3e56f2335deb6e3b5fda04b28208005a0771', '\x303030303030303030303030303030332d656366346632363637363665616134636362313061383266', '\x', '\x', '\x010101b8f08cda06bdc8e537176974656d2037206973206f7574206f662073746f636b0109696e766f696365733191f3d0d3fca0d6fc180008000000000000000308000000000000000310636172727920696e766f6963652000ff0000000b696e766f6963652000ff047461670567696674047461670866726167696c650a5369676e61747572650300ffa83d4571', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (4, 1341559539271561942, NULL, 4953167416120873891, NULL, 8, 0, 0, NULL, false, false, false, false, 'shop', '\x', '\x4690ddc723f77621a3337793333f1485bc84d51f19f3522e41927ee870c6c98a', '\x7e4133594452475a42515a425837445153303030303030303030303031', '\x', '\x', '\x010a72656d696e646572730a72656d696e64657273046275730100000972656d696e646572d7d74302', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (5, 2471950276828172270, 5568241747345452440, 4953167416136032706, NULL, 103, 0, 0, NULL, true, false, false, false, 'shop', '\x6163636f756e7473', '\xd40bd942ae167a5246c1454160876e87f03368a51d034b9c34d6f9e52cf0afe8', '\x303030303030303030303030303030342d393263623035613338363032396339306632623431383964', '\x616c696365', '\x', '\x010101b8f08cda068b80e940176974656d2037206973206f7574206f662073746f636b01096163636f756e747333eaccf4defca0d6fc18000800000000000000040800000000000000040d636172727920616c696365203105616c696365000008616c6963652031047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657906616c6963658bb3d276', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (6, 2471950276828172270, 5568241747345452440, 1799567416144509321, NULL, 103, 0, 0, NULL, true, true, false, false, 'shop', '\x6163636f756e7473', '\x781281bd026a931908d7cfa2b9313f6d0c36dc3b6978b2c00f76072a09520561', '\x7e464a55324e414b555257534654553545303030303030303030303031', '\x616c696365', '\x', '\x0000096163636f756e74733383d7b1e4fca0d6fc18000800000000000000050800000000000000050d636172727920616c696365203205616c696365000008616c6963652032047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657906616c69636523f199e7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (7, 2471950276828172270, 5568241747345452440, 1799567416150192728, NULL, 103, 0, 0, NULL, true, true, false, false, 'shop', '\x6163636f756e7473', '\xf7564cd325fcc473919cc74cb2de1af5af1c56742d421934e5c00f0ac2164a96', '\x7e464a55324e414b555257534654553545303030303030303030303032', '\x616c696365', '\x', '\x0000096163636f756e747333d5e6bbe6fca0d6fc18000800000000000000060800000000000000060d636172727920616c696365203305616c696365000008616c6963652033047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657906616c696365dad3a52d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (8, 2471950276828172270, 3254715582715051829, 1799567416164223478, NULL, 95, 0, 0, NULL, true, true, false, false, 'shop', '\x6163636f756e7473', '\x415f9fdb88ca1a2c61f0a158e3cc075bd255d38ab28eae9ab63056df5f5565cc', '\x7e464a55324e414b555257534654553545303030303030303030303033', '\x626f62', '\x', '\x0000096163636f756e74732ff4f0e4edfca0d6fc18000800000000000000080800000000000000080b636172727920626f62203203626f62000006626f622032047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657904626f622dfb0fa2', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (9, 2471950276828172270, 3254715582715051829, 1799567416171064916, NULL, 95, 0, 0, NULL, true, true, false, false, 'shop', '\x6163636f756e7473', '\x79452d0ab003223fcfcc8e505e50329743f8ee2ac71c88abdd29be4b2e875d5e', '\x7e464a55324e414b555257534654553545303030303030303030303034', '\x626f62', '\x', '\x0000096163636f756e74732f918abdf1fca0d6fc18000800000000000000090800000000000000090b636172727920626f62203303626f62000006626f622033047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657904626f6254a31ded', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (2, 1341559539271561942, NULL, 1799567430406380827, NULL, 244, 1, 2, NULL, false, false, false, false, 'shop', '\x617564697473', '\x860edb8bfdc82b801f794fa26aa01a352d2cadb2146458c97dbb5c3d737090c1', '\x303030303030303030303030303030322d633430396664393638366636386435333964383436363830', '\x', '\x7075626c69736820726566757365642028696e6a6563746564206661756c7429', '\x030c6175646974732f646561640c6175646974732f6465616404627573010c636172727920617564697400066175646974047461670567696674047461670866726167696c650a5369676e61747572650300ff19782d7275737473747265616d2d72657472792d636f756e74023115782d6c6f6e6773686f72652d656e64706f696e740462757319782d6c6f6e6773686f72652d737562736372697074696f6e0761756469747315782d6c6f6e6773686f72652d617474656d707473023111782d6c6f6e6773686f72652d74696d6515323032372d30312d31305430373a35303a31365a12782d6c6f6e6773686f72652d6572726f72142a6572726f72732e6572726f72537472696e6713782d6c6f6e6773686f72652d726561736f6e176974656d2037206973206f7574206f662073746f636b58d34065', '\x800101b8f08cda06d8b2e22e176974656d2037206973206f7574206f662073746f636b0101010101000000461f9b68', NULL, NULL, NULL, NULL);


--
-- Data for Name: holds; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.holds VALUES (1, 3254715582715051829, 2471950276828172270, '\x626f62');


--
-- Data for Name: imports; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: inbox; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.inbox VALUES ('\xeff55e6bfe4206e8d9d5b8b43efdf1ff96b1529f', 'shop', '2126-12-17 07:50:21.050337+00');


--
-- Data for Name: letter_groups; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.letter_groups OVERRIDING SYSTEM VALUE VALUES (1, 2471950276828172270, 1, 1799567416156584013, '\x6974656d202a206973206f7574206f662073746f636b');
INSERT INTO longshore.letter_groups OVERRIDING SYSTEM VALUE VALUES (2, 6435150499965205388, 3, 1799567419213175987, '\x6974656d202a206973206f7574206f662073746f636b');


--
-- Data for Name: letters; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.letters OVERRIDING SYSTEM VALUE VALUES (1, 2471950276828172270, 1, 1799567416156584013, 49, NULL, 'shop', '\x4559b29d32d2ab9a0d8df28e1336ada2035ec75bed1bd56b071f5541b3fcf304', '\x303030303030303030303030303030372d316565643566613063346261323036396235396663353738', '\x34303433643738316138343937616539', '\x6974656d2037206973206f7574206f662073746f636b', '\x7b226572726f725f74797065223a222a6572726f72732e6572726f72537472696e67222c22617474656d707473223a312c227265706c617973223a302c22686973746f7279223a5b7b226e756d626572223a312c2274696d65223a22323032372d30312d31305430373a35303a31362e3135363538343031335a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d5d7d', '\x0001096163636f756e747301010c636172727920626f6220310006626f622031047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657904626f62741e39c2', NULL, NULL);
INSERT INTO longshore.letters OVERRIDING SYSTEM VALUE VALUES (2, 6435150499965205388, 2, 1799567417173390860, 35, NULL, 'shop', '\x983640f67035170434437026584af0ae24427ef43e9a0b4997b094220f292a11', '\x303030303030303030303030303030612d323464643036396664336637303564366461303363613561', '\x30346130366230333462316266636266', '\x6974656d2037206973206f7574206f662073746f636b', '\x7b226572726f725f74797065223a222a6572726f72732e6572726f72537472696e67222c22617474656d707473223a322c227265706c617973223a312c22686973746f7279223a5b7b226e756d626572223a312c2274696d65223a22323032372d30312d31305430373a35303a31362e3138303735393835355a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d2c7b226e756d626572223a322c2274696d65223a22323032372d30312d31305430373a35303a31372e31373333393038365a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d2c7b226e756d626572223a312c2274696d65223a22323032372d30312d31305430373a35303a32302e31323633343031385a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b222c227265706c6179223a2231227d2c7b226e756d626572223a322c2274696d65223a22323032372d30312d31305430373a35303a32312e3032343131353032375a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b222c227265706c6179223a2231227d5d7d', '\x0001076f726465727301010e6361727279206f72646572203100086f726465722031047461670567696674047461670866726167696c650a5369676e61747572650300ffc21355d5', NULL, NULL);
INSERT INTO longshore.letters OVERRIDING SYSTEM VALUE VALUES (3, 6435150499965205388, 2, 1799567418195786417, 77, 2, 'shop', '\xc12962e75cced59558b190e6ba62a7e453f56f4fa7e8d3d06da786750406c976', '\x303030303030303030303030303030622d623236656361383365376539363032393663633236643135', '\x65613339333438396537663663636230', '\x6974656d2037206973206f7574206f662073746f636b', '\x7b226572726f725f74797065223a222a6572726f72732e6572726f72537472696e67222c22617474656d707473223a322c227265706c617973223a302c22686973746f7279223a5b7b226e756d626572223a312c2274696d65223a22323032372d30312d31305430373a35303a31372e3230333036373433375a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d2c7b226e756d626572223a322c2274696d65223a22323032372d30312d31305430373a35303a31382e3139353738363431375a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d5d7d', '\x0001076f726465727301010e6361727279206f726465722032000f6f72646572203220656469746564047461670567696674047461670866726167696c650a5369676e61747572650300ff8528f389', '\x18f959093221c5e60001076f726465727301010000086f726465722032047461670567696674047461670866726167696c650a5369676e61747572650300ffb9fc1875', NULL);
INSERT INTO longshore.letters OVERRIDING SYSTEM VALUE VALUES (4, 6435150499965205388, 2, 1799567419213175987, 35, 3, 'shop', '\x43b40b00e39b9eda82ed04c72964d73cd3d54fc78ada1973963bd6b409ee0671', '\x303030303030303030303030303030632d376164653265326235643264626364366332376262336230', '\x38373761666166356236666264363936', '\x6974656d2037206973206f7574206f662073746f636b', '\x7b226572726f725f74797065223a222a6572726f72732e6572726f72537472696e67222c22617474656d707473223a322c227265706c617973223a302c22686973746f7279223a5b7b226e756d626572223a312c2274696d65223a22323032372d30312d31305430373a35303a31382e3233363035393936355a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d2c7b226e756d626572223a322c2274696d65223a22323032372d30312d31305430373a35303a31392e3231333137353938375a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d5d7d', '\x0001076f726465727301010e6361727279206f72646572203300086f726465722033047461670567696674047461670866726167696c650a5369676e61747572650300ffd20e0cc0', NULL, NULL);


--
-- Data for Name: lines; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.lines VALUES (5568241747345452440, 2471950276828172270, '\x616c696365', 3, 0);
INSERT INTO longshore.lines VALUES (3254715582715051829, 2471950276828172270, '\x626f62', 2, 1);


--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.migrations VALUES (1, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (2, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (3, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (4, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (5, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (6, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (7, 1, '2027-01-10 07:50:15.980506+00');
INSERT INTO longshore.migrations VALUES (8, 1, '2027-01-10 07:50:15.980506+00');


--
-- Data for Name: outbox; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.outbox OVERRIDING SYSTEM VALUE VALUES (2, 5953708078889962894, NULL, 'shop', '\x627573', '\x010a736869706d656e74730a736869706d656e74731b574944365834594b5a41574a51425452484b3232504f4f5441490100000b736869706d656e7420310b6d6573736167652d69640b736869706d656e742031710493d4');
INSERT INTO longshore.outbox OVERRIDING SYSTEM VALUE VALUES (3, 5953708078889962894, NULL, 'shop', '\x627573', '\x010a736869706d656e74730a736869706d656e74731b4f59444c4e4f43414d33504f5953535052345a4347524352594d0100000b736869706d656e7420320b6d6573736167652d69640b736869706d656e742032bf022f74');
INSERT INTO longshore.outbox OVERRIDING SYSTEM VALUE VALUES (4, 4601357059511871440, 4953167422164008728, 'shop', '\x627573', '\x01087375727665797308737572766579731b5847594e4857594e554957444a434b4f4b5a485348425649515a010000077375727665790b6d6573736167652d69641b4d41584f4332544636514455334446505a5a51485236324341533f912cc3');


--
-- Data for Name: pauses; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.pauses VALUES ('shop', 2926378449959037433, '\x627573', '\x7061796d656e7473', true, 1);


--
-- Data for Name: queues; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.queues VALUES (2471950276828172270, 'shop', true, '\x627573', '\x6163636f756e7473', 5, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (3285147551284875554, 'shop', true, '\x627573', '\x696e766f69636573', 1, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (1341559539271561942, 'shop', false, '\x627573', '\x', 3, 1, 0, 0, NULL, 1);
INSERT INTO longshore.queues VALUES (6435150499965205388, 'shop', true, '\x627573', '\x6f7264657273', 0, 0, 0, 0, NULL, 0);


--
-- Data for Name: rate_limits; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: relays; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.relays VALUES ('shop', '\x627573', NULL);


--
-- Data for Name: replays; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.replays OVERRIDING SYSTEM VALUE VALUES (1, 6435150499965205388, 'shop', 1799567419234617943, 0, 5, false, 1, 0, 1, 0, 0, 1, NULL, '\x', DEFAULT, 6435150499965205388, '\x', '\x', 0, -9223372036854775808, '\x');
INSERT INTO longshore.replays OVERRIDING SYSTEM VALUE VALUES (2, 6435150499965205388, 'shop', 1799567422148516358, 0, 5, false, 1, 0, 0, 1, 0, 0, 'cancelled', '\x', DEFAULT, 6435150499965205388, '\x', '\x', 0, NULL, '\x');
INSERT INTO longshore.replays OVERRIDING SYSTEM VALUE VALUES (3, 6435150499965205388, 'shop', 1799567422159911305, 0, 5, false, 1, 0, 0, 1, 0, 0, NULL, '\x', DEFAULT, 6435150499965205388, '\x', '\x', 0, NULL, '\x');


--
-- Data for Name: replicas; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: scheduled; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: sources; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.sources VALUES ('shop', '\x7b22736f7572636573223a5b7b22656e64706f696e74223a22627573222c227472616e73706f7274223a22686f737474657374222c226964223a312c226164646564223a22323032372d30312d31305430373a35303a31362e3036383435323733355a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333037373931395a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22656d61696c73222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22656d61696c73222c226964223a322c226164646564223a22323032372d30312d31305430373a35303a31362e3036383435343539385a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333037383731315a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a32322e3132353235343237395a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22617564697473222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22617564697473222c226964223a332c226164646564223a22323032372d30312d31305430373a35303a31362e3036383435353736315a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333037393039315a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a32322e3132353235343237395a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22696e766f69636573222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22696e766f69636573222c226964223a342c226164646564223a22323032372d30312d31305430373a35303a31362e3036383435363531325a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333037393336325a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a32322e3132353235343237395a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226163636f756e7473222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a226163636f756e7473222c226964223a352c226164646564223a22323032372d30312d31305430373a35303a31362e3036383435373037335a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333037393632325a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a32322e3132353235343237395a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226f7264657273222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a226f7264657273222c226964223a362c226164646564223a22323032372d30312d31305430373a35303a31362e3036383435393434375a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333037393930335a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a32322e3132353235343237395a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a227061796d656e7473222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a227061796d656e7473222c22696e626f78223a747275652c226964223a372c226164646564223a22323032372d30312d31305430373a35303a31362e3036383436303031385a222c227365656e223a22323032372d30312d31305430373a35303a32322e3133333038303135335a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a32322e3132353235343237395a227d5d2c226c6173745f6964223a372c226d656d62657273223a7b2231223a7b22736f7572636573223a5b312c322c332c342c352c362c375d2c226c656674223a747275657d7d7d');


--
-- Data for Name: waits; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Name: entries_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.entries_id_seq', 12, true);


--
-- Name: letter_groups_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.letter_groups_id_seq', 2, true);


--
-- Name: letters_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.letters_id_seq', 4, true);


--
-- Name: outbox_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.outbox_id_seq', 4, true);


--
-- Name: outbox_moves; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.outbox_moves', 1, false);


--
-- Name: replays_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.replays_id_seq', 3, true);


--
-- Name: replicas_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.replicas_id_seq', 1, true);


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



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

INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (2, 2454371523379611198, NULL, 1799567465447182125, NULL, 230, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xf824a9370090842e3ab3cd8950b43ee95106359759ddacccbb7c241cb6d50223', '\x7e4357544c354e575a3448514c34324934303030303030303030303032', '\x', '\x', '\x000101cbf08cda06e4ec9dd50133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ad0193b182fbc0a1d6fc180008000000000000000208000000000000000216636172727920646f776e2d66697865642000ff20623101620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209fcb8c2d9c4a1d6fc180003000000010011646f776e2d66697865642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262a6ed5954', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (3, 2454371523379611198, NULL, 1799567465447192695, NULL, 230, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x93ae4979bb9285b6ae215e030dfa7b51c7e8f7dc59977b3193fec9246900ed71', '\x7e4357544c354e575a3448514c34324934303030303030303030303033', '\x', '\x', '\x000101cbf08cda068dbe9ed50133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ad01d19785fbc0a1d6fc180008000000000000001108000000000000001116636172727920646f776e2d66697865642000ff20613201610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109f392c3d9c4a1d6fc180003000000010011646f776e2d66697865642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261776676a3', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (4, 2454371523379611198, NULL, 1799567465447200970, NULL, 230, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x4a4939fce2115c950f6d7e2e1338ab1d8d856192710885c165995ccac5c1bcbd', '\x7e4357544c354e575a3448514c34324934303030303030303030303034', '\x', '\x', '\x000101cbf08cda06d7fe9ed50133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ad01e4a485fbc0a1d6fc180008000000000000001208000000000000001216636172727920646f776e2d66697865642000ff20623201620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d9d2c3d9c4a1d6fc180003000000010011646f776e2d66697865642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902622980a070', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (5, 2454371523379611198, NULL, 1799567465447212001, NULL, 230, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xf9ce86072378f5b447e277215205d2571bbd4ff1e317abbbdf993231e5b827c9', '\x7e4357544c354e575a3448514c34324934303030303030303030303035', '\x', '\x', '\x000101cbf08cda06d9d49fd50133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ad01fdf886fbc0a1d6fc180008000000000000002108000000000000002116636172727920646f776e2d66697865642000ff20613301610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109f8a3c4d9c4a1d6fc180003000000010011646f776e2d66697865642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902619bcec92b', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (6, 2454371523379611198, NULL, 1799567465447221148, NULL, 230, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xe97ce37f7adac3e154bd99746b4cb096b39e67f9d9e363e39001f9e46544c3f1', '\x7e4357544c354e575a3448514c34324934303030303030303030303036', '\x', '\x', '\x000101cbf08cda069e9ca0d50133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ad01a68787fbc0a1d6fc180008000000000000002208000000000000002216636172727920646f776e2d66697865642000ff20623301620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209e2eec4d9c4a1d6fc180003000000010011646f776e2d66697865642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902621c5d6f6f', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (8, 3528785773049099282, NULL, 1799567465447262876, NULL, 244, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\xb979b082eec2ec9edcada82946a54a82d9c477c9ae31e98a45cbf1e18160ce89', '\x7e4357544c354e575a3448514c34324934303030303030303030303038', '\x', '\x', '\x000101cbf08cda06bce2a2d50123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b801acac83fbc0a1d6fc180008000000000000000608000000000000000619636172727920646f776e2d74656d706c6174652000ff206231016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209deb2c7d9c4a1d6fc180003010000010014646f776e2d74656d706c6174652000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902621b01424f', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (9, 3528785773049099282, NULL, 1799567465447268657, NULL, 244, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\xc555dc50c1e7fd3e33e069c8e773dbdd777abb44f731e9244c4b11af87b82f9a', '\x7e4357544c354e575a3448514c34324934303030303030303030303039', '\x', '\x', '\x000101cbf08cda06a98fa3d50123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b801d9cc85fbc0a1d6fc180008000000000000001508000000000000001519636172727920646f776e2d74656d706c6174652000ff206132016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109e8dfc7d9c4a1d6fc180003010000010014646f776e2d74656d706c6174652000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261df44401d', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (10, 3528785773049099282, NULL, 1799567465447277664, NULL, 244, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\xe90228f137ad4f54c83fb03ba537b80e75d20d6e2148f67889af4eb7120f0726', '\x7e4357544c354e575a3448514c34324934303030303030303030303061', '\x', '\x', '\x000101cbf08cda06d8d5a3d50123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b801abdb85fbc0a1d6fc180008000000000000001608000000000000001619636172727920646f776e2d74656d706c6174652000ff206232016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209b2a9c8d9c4a1d6fc180003010000010014646f776e2d74656d706c6174652000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026215197315', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (11, 3528785773049099282, NULL, 1799567465447286992, NULL, 244, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\xdbbedba8d799e4ffa43a44091c54af854c54baa899528ff9192d9871150bfbec', '\x7e4357544c354e575a3448514c34324934303030303030303030303062', '\x', '\x', '\x000101cbf08cda06c89ea4d50123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b80195ac87fbc0a1d6fc180008000000000000002508000000000000002519636172727920646f776e2d74656d706c6174652000ff206133016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b65790001610985eec8d9c4a1d6fc180003010000010014646f776e2d74656d706c6174652000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902617207e557', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (12, 3528785773049099282, NULL, 1799567465447292883, NULL, 244, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x13d0720b0b4606911fb191c8211b69e14f8682643298a83362b3b58274c1876b', '\x7e4357544c354e575a3448514c34324934303030303030303030303063', '\x', '\x', '\x000101cbf08cda06cbcca4d50123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b801d8b887fbc0a1d6fc180008000000000000002608000000000000002619636172727920646f776e2d74656d706c6174652000ff206233016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209e69ec9d9c4a1d6fc180003010000010014646f776e2d74656d706c6174652000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026260a032f6', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (1, 2454371523379611198, NULL, 1799567465447130979, NULL, 230, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xb2ea1c0090103966fc1eea98c279afb68a891acb105a6d9c44fb9de41154df8c', '\x7e4357544c354e575a3448514c34324934303030303030303030303031', '\x', '\x', '\x000101cbf08cda06eaa09bd50133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ad0187ec80fbc0a1d6fc180008000000000000000108000000000000000116636172727920646f776e2d66697865642000ff20613101610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109a680bfd9c4a1d6fc180003000000010011646f776e2d66697865642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261af34a9a4', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (7, 3528785773049099282, NULL, 1799567465447246265, NULL, 244, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\xd1654da6e3b45fbb81dfdd99af75fc4967ffa0bf5201985a8e13b403494a97b4', '\x7e4357544c354e575a3448514c34324934303030303030303030303037', '\x', '\x', '\x000101cbf08cda0683e6a1d50123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b801839e83fbc0a1d6fc180008000000000000000508000000000000000519636172727920646f776e2d74656d706c6174652000ff206131016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b6579000161099eafc6d9c4a1d6fc180003010000010014646f776e2d74656d706c6174652000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902611c1f637d', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (14, 1441291754800127042, NULL, 1799567435448796432, NULL, 238, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x4b8cc0e6cad64ac4f3b31221828d660678bbce1ecb56adcbeb12d8dab974024a', '\x7e4357544c354e575a3448514c34324934303030303030303030303065', '\x', '\x', '\x000101cbf08cda06a09f80d60133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b501de8184fbc0a1d6fc180008000000000000000a08000000000000000a16636172727920736c6f772d66697865642000ff20623101620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209dce9a4dac4a1d6fc18000b0000d1bbbba193dcd7d35f010011736c6f772d66697865642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262fdf426ae', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (18, 1441291754800127042, NULL, 1799567435448863127, NULL, 238, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x222a19abe609eaa323dc85a45e1764098de937a4d802bfe6cd2b5839be6e4f97', '\x7e4357544c354e575a3448514c34324934303030303030303030303132', '\x', '\x', '\x000101cbf08cda06c2a284d60133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b501bae987fbc0a1d6fc180008000000000000002a08000000000000002a16636172727920736c6f772d66697865642000ff20623301620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209fef5a8dac4a1d6fc18000b0000cdbbbba193dcd7d35f010011736c6f772d66697865642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026243c01e14', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (21, 3355871907320006096, NULL, 1799567435459727709, NULL, 252, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x0c28b06b885cff362ea6483606686ec1ead423ae1d8d8af84054d2eb02ee48c9', '\x7e4357544c354e575a3448514c34324934303030303030303030303135', '\x', '\x', '\x000101cbf08cda06eefde0da0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465c001fbc686fbc0a1d6fc180008000000000000001d08000000000000001d19636172727920736c6f772d74656d706c6174652000ff206132016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109acd285dfc4a1d6fc18000b0100d6bbbba193dcd7d35f010014736c6f772d74656d706c6174652000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026137d02f56', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (22, 3355871907320006096, NULL, 1799567435459757936, NULL, 252, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x603a20cf5eb9b8c70e8c27ec7f7c16bd9affb181aff571c16c1e079bbfb79c71', '\x7e4357544c354e575a3448514c34324934303030303030303030303136', '\x', '\x', '\x000101cbf08cda06a7969ddb0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465c001cfd286fbc0a1d6fc180008000000000000001e08000000000000001e19636172727920736c6f772d74656d706c6174652000ff206232016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d7dfc1dfc4a1d6fc18000b0100d5bbbba193dcd7d35f010014736c6f772d74656d706c6174652000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902625b099f8e', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (23, 3355871907320006096, NULL, 1799567435459768907, NULL, 252, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x5e417e21c7e09ae9020f8bcddbb93d66f2824c271b816a57fc195233e72a6675', '\x7e4357544c354e575a3448514c34324934303030303030303030303137', '\x', '\x', '\x000101cbf08cda06d6fb9ddb0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465c001ef8e88fbc0a1d6fc180008000000000000002d08000000000000002d19636172727920736c6f772d74656d706c6174652000ff206133016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109f1cdc2dfc4a1d6fc18000b0100d4bbbba193dcd7d35f010014736c6f772d74656d706c6174652000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261e2a4d365', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (24, 3355871907320006096, NULL, 1799567435459777593, NULL, 252, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x6179a3eea38ae523c8f5ad9eb2f7a9bc79de8f41df69f214091ffa2452e93977', '\x7e4357544c354e575a3448514c34324934303030303030303030303138', '\x', '\x', '\x000101cbf08cda06b4c19edb0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465c001d79a88fbc0a1d6fc180008000000000000002e08000000000000002e19636172727920736c6f772d74656d706c6174652000ff206233016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209a685c3dfc4a1d6fc18000b0100d3bbbba193dcd7d35f010014736c6f772d74656d706c6174652000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902627eea3b4b', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (29, 4389118673236931614, 8483980493818503906, 1799567435485096169, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\xcaa29622266285a38f998b3be51e666a6ed49e46afbe465849255f2905ae6de9', '\x7e4357544c354e575a3448514c34324934303030303030303030303164', '\x61', '\x', '\x000016646f776e2d74656d706c6174652d6f7264657265644396e885fbc0a1d6fc180008000000000000001708000000000000001721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206132016100001c646f776e2d74656d706c6174652d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261b98261fb', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (30, 4389118673236931614, 1262129955908420599, 1799567435485110275, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x52868bb6cbca37d70903f80284f4ae89cee7f41e1ff05596caa3c5f684667486', '\x7e4357544c354e575a3448514c34324934303030303030303030303165', '\x62', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443ebf385fbc0a1d6fc180008000000000000001808000000000000001821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206232016200001c646f776e2d74656d706c6174652d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262a2262ea6', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (31, 4389118673236931614, 8483980493818503906, 1799567435485121777, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x57711948049400a6ecd1d996025038adb33cf641da394fde5ab844a2a85d65c2', '\x7e4357544c354e575a3448514c34324934303030303030303030303166', '\x61', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443a3c487fbc0a1d6fc180008000000000000002708000000000000002721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206133016100001c646f776e2d74656d706c6174652d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261b0965247', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (32, 4389118673236931614, 1262129955908420599, 1799567435485126776, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x6b0207f44f3519dd867ebdafca7a33c47aa730885893eb7e03ea1a61c2bef4c6', '\x7e4357544c354e575a3448514c34324934303030303030303030303230', '\x62', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443bed087fbc0a1d6fc180008000000000000002808000000000000002821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206233016200001c646f776e2d74656d706c6174652d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262abbadfa3', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (33, 2290493931797905610, 3512272632580229375, 1799567435485288379, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x537b264bdbf6efe99271ffbf160d8633b49ba820a3f9a489e959eeece2037799', '\x7e4357544c354e575a3448514c34324934303030303030303030303231', '\x61', '\x', '\x000013646f776e2d66697865642d6f72646572656440bfb385fbc0a1d6fc18000800000000000000130800000000000000131e636172727920646f776e2d66697865642d6f7264657265642000ff2061320161000019646f776e2d66697865642d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902619ea67570', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (34, 2290493931797905610, 3420651396515648079, 1799567435485301444, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x1966eefcfebee43673c2508da71278e1275090c13efb7d9b081dfa363b87c942', '\x7e4357544c354e575a3448514c34324934303030303030303030303232', '\x62', '\x', '\x000013646f776e2d66697865642d6f72646572656440a0c085fbc0a1d6fc18000800000000000000140800000000000000141e636172727920646f776e2d66697865642d6f7264657265642000ff2062320162000019646f776e2d66697865642d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262f39ff828', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (13, 1441291754800127042, NULL, 1799567435448754373, NULL, 238, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xb727dc4db9335313f73bb46264380e70c08b6b6bb73b77485d273b70be63e4d3', '\x7e4357544c354e575a3448514c34324934303030303030303030303064', '\x', '\x', '\x000101cbf08cda06e0b7fdd50133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b50187f583fbc0a1d6fc180008000000000000000908000000000000000916636172727920736c6f772d66697865642000ff20613101610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c5f5a1dac4a1d6fc18000b0000d2bbbba193dcd7d35f010011736c6f772d66697865642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026131d16fb5', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (15, 1441291754800127042, NULL, 1799567435448818293, NULL, 238, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xddea110f2f915f45aa08b624e6087d5c079d147e51c63216981ef3637331242b', '\x7e4357544c354e575a3448514c34324934303030303030303030303066', '\x', '\x', '\x000101cbf08cda06e6cd81d60133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b501b6ff85fbc0a1d6fc180008000000000000001908000000000000001916636172727920736c6f772d66697865642000ff20613201610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109929ea6dac4a1d6fc18000b0000d0bbbba193dcd7d35f010011736c6f772d66697865642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026175d0d1d4', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (16, 1441291754800127042, NULL, 1799567435448827089, NULL, 238, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xa1274035f2649b0eb9e46550ed45f0c9809d036baa98435802cf7598c356f4fb', '\x7e4357544c354e575a3448514c34324934303030303030303030303130', '\x', '\x', '\x000101cbf08cda06ad8d82d60133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b501949486fbc0a1d6fc180008000000000000001a08000000000000001a16636172727920736c6f772d66697865642000ff20623201620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209cee1a6dac4a1d6fc18000b0000cfbbbba193dcd7d35f010011736c6f772d66697865642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026237a4bbef', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (17, 1441291754800127042, NULL, 1799567435448836667, NULL, 238, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x7f04458ae4bd408535610e2d471afc8fb669dfa9704558050e0bcfca1d9c900b', '\x7e4357544c354e575a3448514c34324934303030303030303030303131', '\x', '\x', '\x000101cbf08cda06bfd882d60133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b5018bdd87fbc0a1d6fc180008000000000000002908000000000000002916636172727920736c6f772d66697865642000ff20613301610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c3a8a7dac4a1d6fc18000b0000cebbbba193dcd7d35f010011736c6f772d66697865642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261736539e8', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (19, 3355871907320006096, NULL, 1799567435458729117, NULL, 252, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x72fcce5bd390f5879d1faba04a295906142f6d05d7953bed7f0f14a1d7f10a84', '\x7e4357544c354e575a3448514c34324934303030303030303030303133', '\x', '\x', '\x000101cbf08cda06f8f4ddda0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465c001ffce84fbc0a1d6fc180008000000000000000d08000000000000000d19636172727920736c6f772d74656d706c6174652000ff206131016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109b99582dfc4a1d6fc18000b0100d8bbbba193dcd7d35f010014736c6f772d74656d706c6174652000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902612f774cbe', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (35, 2290493931797905610, 3512272632580229375, 1799567435485312905, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xcca43accce8f054769ecd3ae0feb5b60c0b5b7dbe2c35b020ad1ae3090370e1a', '\x7e4357544c354e575a3448514c34324934303030303030303030303233', '\x61', '\x', '\x000013646f776e2d66697865642d6f72646572656440dd9287fbc0a1d6fc18000800000000000000230800000000000000231e636172727920646f776e2d66697865642d6f7264657265642000ff2061330161000019646f776e2d66697865642d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261c01b1c9b', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (36, 2290493931797905610, 3420651396515648079, 1799567435485317674, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x23e814ae90e38c8ca379230f971b49e4d955be86d9c402683a0ed361057af2ff', '\x7e4357544c354e575a3448514c34324934303030303030303030303234', '\x62', '\x', '\x000013646f776e2d66697865642d6f72646572656440a2a087fbc0a1d6fc18000800000000000000240800000000000000241e636172727920646f776e2d66697865642d6f7264657265642000ff2062330162000019646f776e2d66697865642d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902625ee74e24', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (39, 1947224936499704625, 583500480113112280, 1799567435488274599, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xeda10ad37e6c479a6a53381bedceb7c4eadfc570a6452168227fd1f90feabd64', '\x7e4357544c354e575a3448514c34324934303030303030303030303237', '\x61', '\x', '\x000013736c6f772d66697865642d6f7264657265644091a086fbc0a1d6fc180008000000000000001b08000000000000001b1e636172727920736c6f772d66697865642d6f7264657265642000ff2061320161000019736c6f772d66697865642d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261fdfacf7e', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (40, 1947224936499704625, 8098911597753732839, 1799567435488286240, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x09e8a084dde8b268f62635eec0f75035ba79c789efcd16b29d2a088821accae2', '\x7e4357544c354e575a3448514c34324934303030303030303030303238', '\x62', '\x', '\x000013736c6f772d66697865642d6f7264657265644084ac86fbc0a1d6fc180008000000000000001c08000000000000001c1e636172727920736c6f772d66697865642d6f7264657265642000ff2062320162000019736c6f772d66697865642d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026280aea238', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (41, 1947224936499704625, 583500480113112280, 1799567435488298413, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x649cac5d13495b5aea5d9e377d45f785be44bd0306172deb69bf7479eb5a78e6', '\x7e4357544c354e575a3448514c34324934303030303030303030303239', '\x61', '\x', '\x000013736c6f772d66697865642d6f72646572656440b6f587fbc0a1d6fc180008000000000000002b08000000000000002b1e636172727920736c6f772d66697865642d6f7264657265642000ff2061330161000019736c6f772d66697865642d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902611c46c805', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (42, 1947224936499704625, 8098911597753732839, 1799567435488313522, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xa6620b113c583c3169b58e4a7d789830e68ea0337f081d55944e2cf6dc58bf27', '\x7e4357544c354e575a3448514c34324934303030303030303030303261', '\x62', '\x', '\x000013736c6f772d66697865642d6f72646572656440c08288fbc0a1d6fc180008000000000000002c08000000000000002c1e636172727920736c6f772d66697865642d6f7264657265642000ff2062330162000019736c6f772d66697865642d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902626d275169', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (26, 2290493931797905610, 3420651396515648079, 1799567465484994178, NULL, 262, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x07370390a7ac6db4ae822fc17369f81513792e989869be00f15e12647185a46e', '\x7e4357544c354e575a3448514c34324934303030303030303030303161', '\x62', '\x', '\x000101cbf08cda06a4dba1e7013b776169747320666f7220736974652e646f776e2d66697865642d6f72646572656440646f776e20746f206163636570742061207075626c6973680113646f776e2d66697865642d6f726465726564c5018bf582fbc0a1d6fc18000800000000000000040800000000000000041e636172727920646f776e2d66697865642d6f7264657265642000ff20623101620000730100000404646f776e17736974652e646f776e2d66697865642d6f72646572656400000018646f776e2d66697865642d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209a7a2c6ebc4a1d6fc180003000000010019646f776e2d66697865642d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902626a664af7', NULL, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (28, 4389118673236931614, 1262129955908420599, 1799567465485065511, NULL, 276, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\xba373790c6a22aed5318f84d24e1210297d13c92353222e07f012ff7a982e2c9', '\x7e4357544c354e575a3448514c34324934303030303030303030303163', '\x62', '\x', '\x000101cbf08cda06d187a6e70123776169747320666f7220646f776e20746f206163636570742061207075626c6973680116646f776e2d74656d706c6174652d6f726465726564d001d8cd83fbc0a1d6fc180008000000000000000808000000000000000821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206231016200007b0100000404646f776e1c736974652e646f776e2d74656d706c6174652d6f7264657265642e620000001b646f776e2d74656d706c6174652d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209ead3caebc4a1d6fc18000301000001001c646f776e2d74656d706c6174652d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262cce6a1d2', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (25, 2290493931797905610, 3512272632580229375, 1799567465484921201, NULL, 262, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xb36965433a58577ae68a7be90baf65af94fb8d6fbf9b8e68fc3c18a89f81b0c7', '\x7e4357544c354e575a3448514c34324934303030303030303030303139', '\x61', '\x', '\x000101cbf08cda069fc19de7013b776169747320666f7220736974652e646f776e2d66697865642d6f72646572656440646f776e20746f206163636570742061207075626c6973680113646f776e2d66697865642d6f726465726564c501e3cc82fbc0a1d6fc18000800000000000000030800000000000000031e636172727920646f776e2d66697865642d6f7264657265642000ff20613101610000730100000404646f776e17736974652e646f776e2d66697865642d6f72646572656400000018646f776e2d66697865642d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b65790001610998d7c1ebc4a1d6fc180003000000010019646f776e2d66697865642d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261b75ca794', NULL, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (27, 4389118673236931614, 8483980493818503906, 1799567465485018183, NULL, 276, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x950d0e58f75d96ff95eb731f466c76e27685ba7549337f37f24d71387baf3036', '\x7e4357544c354e575a3448514c34324934303030303030303030303162', '\x61', '\x', '\x000101cbf08cda06c49ca3e70123776169747320666f7220646f776e20746f206163636570742061207075626c6973680116646f776e2d74656d706c6174652d6f726465726564d001e3c083fbc0a1d6fc180008000000000000000708000000000000000721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206131016100007b0100000404646f776e1c736974652e646f776e2d74656d706c6174652d6f7264657265642e610000001b646f776e2d74656d706c6174652d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109a4e5c7ebc4a1d6fc18000301000001001c646f776e2d74656d706c6174652d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261d85baa98', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (37, 1947224936499704625, 583500480113112280, 1799567435488183498, NULL, 270, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x0576155905fdb3c8b6827f64cb6ad7c4d8bc42f872386874508a58ea9b2ba5a8', '\x7e4357544c354e575a3448514c34324934303030303030303030303235', '\x61', '\x', '\x000101cbf08cda0687f0e3e8013b776169747320666f7220736974652e736c6f772d66697865642d6f72646572656440736c6f7720746f206163636570742061207075626c6973680113736c6f772d66697865642d6f726465726564cd01c59e84fbc0a1d6fc180008000000000000000b08000000000000000b1e636172727920736c6f772d66697865642d6f7264657265642000ff20613101610000730100000404736c6f7717736974652e736c6f772d66697865642d6f72646572656400000018736c6f772d66697865642d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b6579000161098ba188edc4a1d6fc18000b0000dabbbba193dcd7d35f010019736c6f772d66697865642d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026163fde780', NULL, 843352362634200943, '\x736c6f77', '\x736974652e736c6f772d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (45, 4194911281298818513, 1912082545718054132, 1799567435495937297, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\xedfdacda075126672296476faf4c657dd67fe53f8007b35924ac5d1733bbcc8c', '\x7e4357544c354e575a3448514c34324934303030303030303030303264', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443aede86fbc0a1d6fc180008000000000000001f08000000000000001f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206132016100001c736c6f772d74656d706c6174652d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902614cea6f1e', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (46, 4194911281298818513, 5600248285854206652, 1799567435495946815, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x3e338af71ccfcfda367d73c6424f44a3f03b7e43316b2ee397d10198b276d546', '\x7e4357544c354e575a3448514c34324934303030303030303030303265', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443c6ed86fbc0a1d6fc180008000000000000002008000000000000002021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206232016200001c736c6f772d74656d706c6174652d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026253704b1b', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (47, 4194911281298818513, 1912082545718054132, 1799567435495955251, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x42e9775159cac9d2a614c680e725750b1c60e867dd6a2e8d2ca8042ada211edb', '\x7e4357544c354e575a3448514c34324934303030303030303030303266', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443beae88fbc0a1d6fc180008000000000000002f08000000000000002f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206133016100001c736c6f772d74656d706c6174652d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261df29e0b8', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (48, 4194911281298818513, 5600248285854206652, 1799567435495959910, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x9ad5eb7046df8238792a99e771ca78a49f3eb569745d2f8cbdb1b0bdfef04fb0', '\x7e4357544c354e575a3448514c34324934303030303030303030303330', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443c5ba88fbc0a1d6fc180008000000000000003008000000000000003021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206233016200001c736c6f772d74656d706c6174652d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262fde8f081', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (20, 3355871907320006096, NULL, 1799567435458761197, NULL, 252, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\xb870f93d56ee3ca0fd02bd8032ece9c14e8bdc308191f083bd8befa94266ae55', '\x7e4357544c354e575a3448514c34324934303030303030303030303134', '\x', '\x', '\x000101cbf08cda06b3b6e0da0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465c001b5de84fbc0a1d6fc180008000000000000000e08000000000000000e19636172727920736c6f772d74656d706c6174652000ff206231016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d88385dfc4a1d6fc18000b0100d7bbbba193dcd7d35f010014736c6f772d74656d706c6174652000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262679c81b1', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (38, 1947224936499704625, 8098911597753732839, 1799567435488254691, NULL, 270, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x350b4abbdb3f5b3cc9daf476e4d9af59ccbce0109c05fa5eeffcae03b7448107', '\x7e4357544c354e575a3448514c34324934303030303030303030303236', '\x62', '\x', '\x000101cbf08cda06a3c1e8e8013b776169747320666f7220736974652e736c6f772d66697865642d6f72646572656440736c6f7720746f206163636570742061207075626c6973680113736c6f772d66697865642d6f726465726564cd01a5bc84fbc0a1d6fc180008000000000000000c08000000000000000c1e636172727920736c6f772d66697865642d6f7264657265642000ff20623101620000730100000404736c6f7717736974652e736c6f772d66697865642d6f72646572656400000018736c6f772d66697865642d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209e5898dedc4a1d6fc18000b0000d9bbbba193dcd7d35f010019736c6f772d66697865642d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262be60a7f6', NULL, 843352362634200943, '\x736c6f77', '\x736974652e736c6f772d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (43, 4194911281298818513, 1912082545718054132, 1799567435495842500, NULL, 284, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\xf0625bf5ebb4b866698821f5e4aeb433c27dba04c3c26b54fdb26755462197e4', '\x7e4357544c354e575a3448514c34324934303030303030303030303262', '\x61', '\x', '\x000101cbf08cda06859cb7ec0123776169747320666f7220736c6f7720746f206163636570742061207075626c6973680116736c6f772d74656d706c6174652d6f726465726564d8018ffa84fbc0a1d6fc180008000000000000000f08000000000000000f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206131016100007b0100000404736c6f771c736974652e736c6f772d74656d706c6174652d6f7264657265642e610000001b736c6f772d74656d706c6174652d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109fbc6dbf0c4a1d6fc18000b0100dcbbbba193dcd7d35f01001c736c6f772d74656d706c6174652d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261bb3c2b2f', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (44, 4194911281298818513, 5600248285854206652, 1799567435495912160, NULL, 284, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x98469ffec8b0ea5a3c586795d4ded437bef9fdec334b3667207a51e55a373889', '\x7e4357544c354e575a3448514c34324934303030303030303030303263', '\x62', '\x', '\x000101cbf08cda06c6f9bbec0123776169747320666f7220736c6f7720746f206163636570742061207075626c6973680116736c6f772d74656d706c6174652d6f726465726564d801858785fbc0a1d6fc180008000000000000001008000000000000001021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206231016200007b0100000404736c6f771c736974652e736c6f772d74656d706c6174652d6f7264657265642e620000001b736c6f772d74656d706c6174652d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209b4c4e0f0c4a1d6fc18000b0100dbbbbba193dcd7d35f01001c736c6f772d74656d706c6174652d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026226dd702b', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);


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

INSERT INTO longshore.lines VALUES (8098911597753732839, 1947224936499704625, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (583500480113112280, 1947224936499704625, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (3420651396515648079, 2290493931797905610, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (8483980493818503906, 4389118673236931614, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (1262129955908420599, 4389118673236931614, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (3512272632580229375, 2290493931797905610, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (5600248285854206652, 4194911281298818513, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (1912082545718054132, 4194911281298818513, '\x61', 3, 0);


--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.migrations VALUES (1, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (2, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (3, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (4, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (5, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (6, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (7, 1, '2027-01-10 07:50:34.316818+00');
INSERT INTO longshore.migrations VALUES (8, 1, '2027-01-10 07:50:34.316818+00');


--
-- Data for Name: outbox; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: pauses; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: queues; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.queues VALUES (3528785773049099282, 'shop', true, '\x6c6f63616c', '\x646f776e2d74656d706c617465', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (2454371523379611198, 'shop', true, '\x6c6f63616c', '\x646f776e2d6669786564', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (1441291754800127042, 'shop', true, '\x6c6f63616c', '\x736c6f772d6669786564', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (3355871907320006096, 'shop', true, '\x6c6f63616c', '\x736c6f772d74656d706c617465', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (2290493931797905610, 'shop', true, '\x6c6f63616c', '\x646f776e2d66697865642d6f726465726564', 6, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (1947224936499704625, 'shop', true, '\x6c6f63616c', '\x736c6f772d66697865642d6f726465726564', 6, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (4389118673236931614, 'shop', true, '\x6c6f63616c', '\x646f776e2d74656d706c6174652d6f726465726564', 6, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (4194911281298818513, 'shop', true, '\x6c6f63616c', '\x736c6f772d74656d706c6174652d6f726465726564', 6, 0, 4, 2, NULL, 0);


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

INSERT INTO longshore.sources VALUES ('shop', '\x7b22736f7572636573223a5b7b22656e64706f696e74223a226c6f63616c222c227472616e73706f7274223a22686f737474657374222c226964223a312c226164646564223a22323032372d30312d31305430373a35303a33342e3433373436353431325a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132333238365a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d6669786564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d6669786564222c226964223a322c226164646564223a22323032372d30312d31305430373a35303a33342e3433373436383430385a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132343130385a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323136333139355a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d66697865642d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d66697865642d6f726465726564222c226964223a332c226164646564223a22323032372d30312d31305430373a35303a33342e34333734363932345a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132343538385a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323137313134315a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d74656d706c617465222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d74656d706c617465222c226964223a342c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437303838335a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132343735395a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323137353038385a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d74656d706c6174652d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d74656d706c6174652d6f726465726564222c226964223a352c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437313636345a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132353132395a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323137363736315a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d6669786564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d6669786564222c226964223a362c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437333937395a222c227365656e223a22323032372d30312d31305430373a35303a33352e35333331323533325a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323138303131375a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d66697865642d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d66697865642d6f726465726564222c226964223a372c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437353234315a222c227365656e223a22323032372d30312d31305430373a35303a33352e35333331323535395a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e353332313831375a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d74656d706c617465222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d74656d706c617465222c226964223a382c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437363330335a222c227365656e223a22323032372d30312d31305430373a35303a33352e35333331323537365a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323138343034355a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d74656d706c6174652d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d74656d706c6174652d6f726465726564222c226964223a392c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437373532355a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132353935315a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33352e3533323138353838385a227d2c7b22656e64706f696e74223a22646f776e222c227472616e73706f7274223a22686f737474657374222c226964223a31302c226164646564223a22323032372d30312d31305430373a35303a33342e3433373437393335395a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132363138315a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22736c6f77222c227472616e73706f7274223a22686f737474657374222c226964223a31312c226164646564223a22323032372d30312d31305430373a35303a33342e34333734383030375a222c227365656e223a22323032372d30312d31305430373a35303a33352e3533333132363433325a222c2277617463686564223a747275657d5d2c226c6173745f6964223a31312c226d656d62657273223a7b2231223a7b22736f7572636573223a5b312c322c332c342c352c362c372c382c392c31302c31315d2c226c656674223a747275657d7d7d');


--
-- Data for Name: waits; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.waits VALUES (2454371523379611198, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', 6);
INSERT INTO longshore.waits VALUES (3528785773049099282, 4901101943598776838, '\x646f776e', '\x', 6);
INSERT INTO longshore.waits VALUES (1441291754800127042, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', 6);
INSERT INTO longshore.waits VALUES (3355871907320006096, 3827966630071022946, '\x736c6f77', '\x', 6);
INSERT INTO longshore.waits VALUES (4389118673236931614, 4901101943598776838, '\x646f776e', '\x', 2);
INSERT INTO longshore.waits VALUES (2290493931797905610, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', 2);
INSERT INTO longshore.waits VALUES (1947224936499704625, 843352362634200943, '\x736c6f77', '\x736974652e736c6f772d66697865642d6f726465726564', 2);
INSERT INTO longshore.waits VALUES (4194911281298818513, 3827966630071022946, '\x736c6f77', '\x', 2);


--
-- Name: entries_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.entries_id_seq', 48, true);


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

SELECT pg_catalog.setval('longshore.outbox_id_seq', 1, false);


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



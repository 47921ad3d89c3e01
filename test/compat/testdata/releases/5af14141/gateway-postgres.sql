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

INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (2, 2454371523379611198, NULL, 1799077570834066667, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x8e41c5bfab687bcb7e1ef89d23569499f8ad52c80212f58570eb3cc37c02b94c', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303032', '\x', '\x', '\x000101a4fdeed906a3b9db8d0333776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab0181a0bca7d9efe6fb180008000000000000000208000000000000000216636172727920646f776e2d66697865642000ff20623101620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209fcf7b086ddefe6fb18000300000011646f776e2d66697865642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262da8d24bd', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (3, 2454371523379611198, NULL, 1799077570834073780, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xeb5d4cc563acbd29f6750c14e2540eee3679239bc6eff87427f13a70e4d47663', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303033', '\x', '\x', '\x000101a4fdeed906e8eadb8d0333776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01b0d4c8a7d9efe6fb180008000000000000001108000000000000001116636172727920646f776e2d66697865642000ff20613201610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109efb4b186ddefe6fb18000300000011646f776e2d66697865642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261b9340af6', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (4, 2454371523379611198, NULL, 1799077570834080312, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x1545772feba2cd26810b0936674924508c830fdc950f215c6765f8810ca819b2', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303034', '\x', '\x', '\x000101a4fdeed906a79ddc8d0333776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01f1dfc8a7d9efe6fb180008000000000000001208000000000000001216636172727920646f776e2d66697865642000ff20623201620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209cee4b186ddefe6fb18000300000011646f776e2d66697865642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262d2f0b07a', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (5, 2454371523379611198, NULL, 1799077570834086514, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x8558f9d284df626f7bfd128b49dfa72b9141dd8dac90ae857b65dbae654c183e', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303035', '\x', '\x', '\x000101a4fdeed906e0cddc8d0333776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01d086cca7d9efe6fb180008000000000000002108000000000000002116636172727920646f776e2d66697865642000ff20613301610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109d285b286ddefe6fb18000300000011646f776e2d66697865642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261273c5a74', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (6, 2454371523379611198, NULL, 1799077570834092345, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xa206ea5c71cdc15370cf35a00d5f8d1bf5854cfbf304547bda700a7cb18872a9', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303036', '\x', '\x', '\x000101a4fdeed906a7fbdc8d0333776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01c990cca7d9efe6fb180008000000000000002208000000000000002216636172727920646f776e2d66697865642000ff20623301620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209c2c5b286ddefe6fb18000300000011646f776e2d66697865642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262a5b62732', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (8, 3528785773049099282, NULL, 1799077570834163859, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x0273aa53313fa5fe82a5050b3c55808f69a5a6b6b1c034a19bbdb6abb00e0e6e', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303038', '\x', '\x', '\x000101a4fdeed906dcaae18d032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601a9dac2a7d9efe6fb180008000000000000000608000000000000000619636172727920646f776e2d74656d706c6174652000ff206231016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209cff0b686ddefe6fb18000301000014646f776e2d74656d706c6174652000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902624c8dc4a7', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (9, 3528785773049099282, NULL, 1799077570834167436, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x9edb37b20c5d7e1819f8ec1eaab83034afce64c8d211c81266e30229b69ae6f0', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303039', '\x', '\x', '\x000101a4fdeed906f0c5e18d032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b60194fdc8a7d9efe6fb180008000000000000001508000000000000001519636172727920646f776e2d74656d706c6174652000ff206132016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109db90b786ddefe6fb18000301000014646f776e2d74656d706c6174652000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902618c966db9', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (10, 3528785773049099282, NULL, 1799077570834181001, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x670a5da1ca7b59ab91a0e9a22387df87183d930355949adcbaae2bb316376775', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303061', '\x', '\x', '\x000101a4fdeed906f8afe28d032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601c887c9a7d9efe6fb180008000000000000001608000000000000001619636172727920646f776e2d74656d706c6174652000ff206232016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209e5c1b786ddefe6fb18000301000014646f776e2d74656d706c6174652000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026296bb364c', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (11, 3528785773049099282, NULL, 1799077570834185520, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x03440044fb877a40714a607cdda63e15ed7f13fef8fbe9e6ff4a3953e666266a', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303062', '\x', '\x', '\x000101a4fdeed9068ad3e28d032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b6018ce0cca7d9efe6fb180008000000000000002508000000000000002519636172727920646f776e2d74656d706c6174652000ff206133016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109f09bb886ddefe6fb18000301000014646f776e2d74656d706c6174652000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261e82d7650', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (12, 3528785773049099282, NULL, 1799077570851994885, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x95b68954f724b2d18344d3f03f24b058f248e2071d219b8d65629db682505178', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303063', '\x', '\x', '\x000101a4fdeed90691dca196032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b60184eacca7d9efe6fb180008000000000000002608000000000000002619636172727920646f776e2d74656d706c6174652000ff206233016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209b4fdf68eddefe6fb18000301000014646f776e2d74656d706c6174652000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262a3e86864', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (13, 1441291754800127042, NULL, 1799077540852041472, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xdca194f06f18e38af207bb1d0d20b6c145b75f627efb39271fe91721bf12adba', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303064', '\x', '\x', '\x00000b736c6f772d6669786564b301d2acc4a7d9efe6fb180008000000000000000908000000000000000916636172727920736c6f772d66697865642000ff20613101610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c5f7f98eddefe6fb18000b0000c6f2d7fb92e491ac5d11736c6f772d66697865642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261a6ad6c25', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (1, 2454371523379611198, NULL, 1799077570834022584, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x77a27027bb3eb017093a6879a543415e9f2f50f4d2eea17a3f2190dca23ee6f3', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303031', '\x', '\x', '\x000101a4fdeed9069df2d98d0333776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01b4c3bba7d9efe6fb180008000000000000000108000000000000000116636172727920646f776e2d66697865642000ff20613101610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109a6d8ac86ddefe6fb18000300000011646f776e2d66697865642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902611ea39e9f', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (7, 3528785773049099282, NULL, 1799077570834151957, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x9dbccef03b29b22ebad0111fac43cdb39db387e9081f9e12f91588c2c3882a84', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303037', '\x', '\x', '\x000101a4fdeed90693efe08d032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601a1aac2a7d9efe6fb180008000000000000000508000000000000000519636172727920646f776e2d74656d706c6174652000ff206131016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109cc91b686ddefe6fb18000301000014646f776e2d74656d706c6174652000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902610360eb88', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (14, 1441291754800127042, NULL, 1799077540852090925, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xd73e828b5472d666e0dfd0c6df14ce681332d520f4a255601de73d7c4a0e127b', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303065', '\x', '\x', '\x00000b736c6f772d6669786564b30180c2c4a7d9efe6fb180008000000000000000a08000000000000000a16636172727920736c6f772d66697865642000ff20623101620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209a79efc8eddefe6fb18000b0000c7f2d7fb92e491ac5d11736c6f772d66697865642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262917bb61d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (15, 1441291754800127042, NULL, 1799077540852100192, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x09eb7b8f9a28c251ff85e55944c820949df78a20b1cc12482ebc421b532bbd40', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303066', '\x', '\x', '\x00000b736c6f772d6669786564b301b3a6c9a7d9efe6fb180008000000000000001908000000000000001916636172727920736c6f772d66697865642000ff20613201610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109dfcafd8eddefe6fb18000b0000c8f2d7fb92e491ac5d11736c6f772d66697865642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026173149534', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (16, 1441291754800127042, NULL, 1799077540852104971, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xa3f1864b177d9b437e866eb9f1def85a8fee1bd27078082a47aafcef9df4b28f', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303130', '\x', '\x', '\x00000b736c6f772d6669786564b301d5b5c9a7d9efe6fb180008000000000000001a08000000000000001a16636172727920736c6f772d66697865642000ff20623201620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d8effd8eddefe6fb18000b0000c9f2d7fb92e491ac5d11736c6f772d66697865642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262d1029ed0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (17, 1441291754800127042, NULL, 1799077540852110361, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x5790749d3365d1f74a2ee4c11071bfc5aef8bcc0bfe3c11fcb13ae0cf56687f4', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303131', '\x', '\x', '\x00000b736c6f772d6669786564b301d786cda7d9efe6fb180008000000000000002908000000000000002916636172727920736c6f772d66697865642000ff20613301610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109d99cfe8eddefe6fb18000b0000caf2d7fb92e491ac5d11736c6f772d66697865642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261f76eeaae', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (18, 1441291754800127042, NULL, 1799077540852114219, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x31626c031054660c91a6a5c28775b9363ee1b3aa036c28da001bfa2cdb80c9da', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303132', '\x', '\x', '\x00000b736c6f772d6669786564b3018990cda7d9efe6fb180008000000000000002a08000000000000002a16636172727920736c6f772d66697865642000ff20623301620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d1b8fe8eddefe6fb18000b0000cbf2d7fb92e491ac5d11736c6f772d66697865642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902621b86b6a9', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (19, 3355871907320006096, NULL, 1799077540852161026, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x07393c7bad72561f7d9e4cc3cc9cbc5cf01eeba2d9719df33c03adbef2b3fea4', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303133', '\x', '\x', '\x00000e736c6f772d74656d706c617465be01f1a8c7a7d9efe6fb180008000000000000000d08000000000000000d19636172727920736c6f772d74656d706c6174652000ff206131016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109e6a2818fddefe6fb18000b0100ccf2d7fb92e491ac5d14736c6f772d74656d706c6174652000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026151b51295', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (20, 3355871907320006096, NULL, 1799077540852167869, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x7533c8fccd74b66dee3f40acbcda1408d47fef3296f791f6ee4a31e0c9e7ef27', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303134', '\x', '\x', '\x00000e736c6f772d74656d706c617465be01fdf5c7a7d9efe6fb180008000000000000000e08000000000000000e19636172727920736c6f772d74656d706c6174652000ff206231016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d8da818fddefe6fb18000b0100cdf2d7fb92e491ac5d14736c6f772d74656d706c6174652000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026226726263', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (21, 3355871907320006096, NULL, 1799077540852176175, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\xf21ee8cb900df8fa2498f43653c283df4e50536877b4fea21aa270555bd1a55a', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303135', '\x', '\x', '\x00000e736c6f772d74656d706c617465be01a7d6c9a7d9efe6fb180008000000000000001d08000000000000001d19636172727920736c6f772d74656d706c6174652000ff206132016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109cd9d828fddefe6fb18000b0100cef2d7fb92e491ac5d14736c6f772d74656d706c6174652000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026122742215', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (22, 3355871907320006096, NULL, 1799077540852186013, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x07cd20e36b6830f437b7bc6f94a0b2f23c1c93f1f264bc643167e19f994eabb4', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303136', '\x', '\x', '\x00000e736c6f772d74656d706c617465be0190e5cba7d9efe6fb180008000000000000001e08000000000000001e19636172727920736c6f772d74656d706c6174652000ff206232016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209eae8828fddefe6fb18000b0100cff2d7fb92e491ac5d14736c6f772d74656d706c6174652000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902623a3a8917', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (23, 3355871907320006096, NULL, 1799077540852191584, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\xd8820a9ccd7c262ed516e79a79c073273020ae83a39cb2617042fb688b4f630c', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303137', '\x', '\x', '\x00000e736c6f772d74656d706c617465be019fb9cda7d9efe6fb180008000000000000002d08000000000000002d19636172727920736c6f772d74656d706c6174652000ff206133016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c388838fddefe6fb18000b0100d0f2d7fb92e491ac5d14736c6f772d74656d706c6174652000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902616fb80676', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (24, 3355871907320006096, NULL, 1799077540852201111, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\xcea515e062ed2ecb5033b064eb42947510291d26f8aa56337f1d8a0959650f57', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303138', '\x', '\x', '\x00000e736c6f772d74656d706c617465be01e5c2cda7d9efe6fb180008000000000000002e08000000000000002e19636172727920736c6f772d74656d706c6174652000ff206233016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209aadf838fddefe6fb18000b0100d1f2d7fb92e491ac5d14736c6f772d74656d706c6174652000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902625facd44f', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (33, 2290493931797905610, 3512272632580229375, 1799077540853679503, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x94217bd32b4b683a7c325f99fa72ebd1653f3f2cc45d01a48dc6d93c9a048ee7', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303231', '\x61', '\x', '\x000013646f776e2d66697865642d6f72646572656440c1e9c8a7d9efe6fb18000800000000000000130800000000000000131e636172727920646f776e2d66697865642d6f7264657265642000ff2061320161000019646f776e2d66697865642d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026119b39717', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (34, 2290493931797905610, 3420651396515648079, 1799077540853696475, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xa371a782b252ecdba8e41dcce6ffc2e455375258178f6ccab28494d68419d31d', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303232', '\x62', '\x', '\x000013646f776e2d66697865642d6f7264657265644087f3c8a7d9efe6fb18000800000000000000140800000000000000141e636172727920646f776e2d66697865642d6f7264657265642000ff2062320162000019646f776e2d66697865642d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026242c2b792', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (35, 2290493931797905610, 3512272632580229375, 1799077540853701555, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xd883061f5c910e11d0a47f0cedd0194dc4f089619aed87f0a8351d0fc36ae99b', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303233', '\x61', '\x', '\x000013646f776e2d66697865642d6f72646572656440dccacca7d9efe6fb18000800000000000000230800000000000000231e636172727920646f776e2d66697865642d6f7264657265642000ff2061330161000019646f776e2d66697865642d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261a0f81fb4', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (36, 2290493931797905610, 3420651396515648079, 1799077540853711103, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x3cbfc7daa7c2ed63762afe74cca0453926828c5901bec30847387bfda77362e8', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303234', '\x62', '\x', '\x000013646f776e2d66697865642d6f72646572656440ffd5cca7d9efe6fb18000800000000000000240800000000000000241e636172727920646f776e2d66697865642d6f7264657265642000ff2062330162000019646f776e2d66697865642d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262931b565a', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (37, 4389118673236931614, 8483980493818503906, 1799077540853757179, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\xc955e978b2814b79fc382fb709692934ac39c1ec0d93630f36c3044d6025fe97', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303235', '\x61', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443eb92c9a7d9efe6fb180008000000000000001708000000000000001721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206132016100001c646f776e2d74656d706c6174652d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261eb6cbb54', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (38, 4389118673236931614, 1262129955908420599, 1799077540853773630, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x0d5cb805458dd2f831c9e3a1799fbbf76b3b6698692fe0caefab198f46a53fcc', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303236', '\x62', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443e39cc9a7d9efe6fb180008000000000000001808000000000000001821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206232016200001c646f776e2d74656d706c6174652d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026204cb684d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (39, 4389118673236931614, 8483980493818503906, 1799077540853783789, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\xb85c27f1e7be48403183d8482d5b60bf049e3b07eddd143503d62ad9b8ab1eb5', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303237', '\x61', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443caf3cca7d9efe6fb180008000000000000002708000000000000002721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206133016100001c646f776e2d74656d706c6174652d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026147e9304d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (40, 4389118673236931614, 1262129955908420599, 1799077540853795441, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\xe80e7165337657ab34e4c39ddc98e43b6e0e284ecdf3d2b17263486fbba98bf4', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303238', '\x62', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443ebfdcca7d9efe6fb180008000000000000002808000000000000002821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206233016200001c646f776e2d74656d706c6174652d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902626df71ae6', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (41, 1947224936499704625, 583500480113112280, 1799077540853909655, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xb276e6699ba7f97a4e3e1be70869e2c936a9da1656f9fc93a981f3ad719385da', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303239', '\x61', '\x', '\x000013736c6f772d66697865642d6f72646572656440d8bfc9a7d9efe6fb180008000000000000001b08000000000000001b1e636172727920736c6f772d66697865642d6f7264657265642000ff2061320161000019736c6f772d66697865642d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902618977fd6d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (42, 1947224936499704625, 8098911597753732839, 1799077540853920676, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x87654090b997822c33e10c0c9e870f8631396352ec7943b5cf26a363a01778cc', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303261', '\x62', '\x', '\x000013736c6f772d66697865642d6f72646572656440f8c9c9a7d9efe6fb180008000000000000001c08000000000000001c1e636172727920736c6f772d66697865642d6f7264657265642000ff2062320162000019736c6f772d66697865642d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262e5d016b7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (43, 1947224936499704625, 583500480113112280, 1799077540853924433, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xde013adbaa6c96b0f7de67637218aa402eca46ccfa8f9ac5ab5b97d63ada5c07', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303262', '\x61', '\x', '\x000013736c6f772d66697865642d6f7264657265644088a6cda7d9efe6fb180008000000000000002b08000000000000002b1e636172727920736c6f772d66697865642d6f7264657265642000ff2061330161000019736c6f772d66697865642d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261d1d184fb', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (44, 1947224936499704625, 8098911597753732839, 1799077540858333561, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xe67e7366d30493dca4f3611527ea24bc721c73a05b42ce2f25431c5dd98c73b5', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303263', '\x62', '\x', '\x000013736c6f772d66697865642d6f7264657265644095b0cda7d9efe6fb180008000000000000002c08000000000000002c1e636172727920736c6f772d66697865642d6f7264657265642000ff2062330162000019736c6f772d66697865642d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902622acc182c', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (45, 4194911281298818513, 1912082545718054132, 1799077540858880166, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\xbbefd931675865854e6ec075e1797ea1153ea88ad116e670c1d72a1b7b5470cf', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303264', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f7264657265644381f0cba7d9efe6fb180008000000000000001f08000000000000001f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206132016100001c736c6f772d74656d706c6174652d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261a1efee92', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (46, 4194911281298818513, 5600248285854206652, 1799077540858970665, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\xd97bd3da835d59bbdb531362cb3b60b653ec506ccae7948bdf063617b08b9023', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303265', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f7264657265644388fccba7d9efe6fb180008000000000000002008000000000000002021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206232016200001c736c6f772d74656d706c6174652d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026267ce10dc', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (47, 4194911281298818513, 1912082545718054132, 1799077540859021891, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x1b255208edbc9320ea2e16d58dbdfe849cc1b827fb4a6d1978c32254f5d3c27d', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303266', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443fccccda7d9efe6fb180008000000000000002f08000000000000002f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206133016100001c736c6f772d74656d706c6174652d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902618defca93', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (48, 4194911281298818513, 5600248285854206652, 1799077540859034044, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x5014707ecc50dee22b177bc0134b011c1927e7ab43945e30314fe66ec57a4319', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303330', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443a4d6cda7d9efe6fb180008000000000000003008000000000000003021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206233016200001c736c6f772d74656d706c6174652d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262b1ccb928', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (25, 4389118673236931614, 8483980493818503906, 1799077570852226218, NULL, 274, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x28ed7d23d2186efa2ff2906ec7509a4bb12f20cfc794b421a73b4a57dfff99d7', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303139', '\x61', '\x', '\x000101a4fdeed906e4e9af96032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c6973680116646f776e2d74656d706c6174652d6f726465726564ce01f4ccc3a7d9efe6fb180008000000000000000708000000000000000721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206131016100007b0100000404646f776e1c736974652e646f776e2d74656d706c6174652d6f7264657265642e610000001b646f776e2d74656d706c6174652d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109e3a2858fddefe6fb1800030100001c646f776e2d74656d706c6174652d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261b10604e1', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (26, 4389118673236931614, 1262129955908420599, 1799077570852292222, NULL, 274, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x856a6f64774d84a412b5da1d599c3aa3b650ed012a5eb1adf41cfa5a1cc5a72b', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303161', '\x62', '\x', '\x000101a4fdeed906abe7b396032c776169747320666f7220656e64706f696e7420646f776e20746f206163636570742061207075626c6973680116646f776e2d74656d706c6174652d6f726465726564ce01d09ec4a7d9efe6fb180008000000000000000808000000000000000821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206231016200007b0100000404646f776e1c736974652e646f776e2d74656d706c6174652d6f7264657265642e620000001b646f776e2d74656d706c6174652d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b65790001620983aa898fddefe6fb1800030100001c646f776e2d74656d706c6174652d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262763f09c8', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (27, 1947224936499704625, 583500480113112280, 1799077540852313763, NULL, 268, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xdbbad58f7615b4b65c3d70feed5f4e69c50eb76c22fa799410f369da609c4137', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303162', '\x61', '\x', '\x000013736c6f772d66697865642d6f726465726564cb01e684c7a7d9efe6fb180008000000000000000b08000000000000000b1e636172727920736c6f772d66697865642d6f7264657265642000ff20613101610000730100000404736c6f7717736974652e736c6f772d66697865642d6f72646572656400000018736c6f772d66697865642d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109abab8a8fddefe6fb18000b0000d2f2d7fb92e491ac5d19736c6f772d66697865642d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026198fe7ad1', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (28, 1947224936499704625, 8098911597753732839, 1799077540852324282, NULL, 268, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xcb8abcc51fdf4cd0cba21f72edb33625fe44cee602bef72a72820e1bf9b11a23', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303163', '\x62', '\x', '\x000013736c6f772d66697865642d6f726465726564cb01d69cc7a7d9efe6fb180008000000000000000c08000000000000000c1e636172727920736c6f772d66697865642d6f7264657265642000ff20623101620000730100000404736c6f7717736974652e736c6f772d66697865642d6f72646572656400000018736c6f772d66697865642d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209f3a08b8fddefe6fb18000b0000d3f2d7fb92e491ac5d19736c6f772d66697865642d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262817784e2', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (29, 4194911281298818513, 1912082545718054132, 1799077540852345061, NULL, 282, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x392e760dcd7cce6ac0525a35a2ba8fcb3e07f85dac3bd57822bdfe538b630456', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303164', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f726465726564d601c881c8a7d9efe6fb180008000000000000000f08000000000000000f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206131016100007b0100000404736c6f771c736974652e736c6f772d74656d706c6174652d6f7264657265642e610000001b736c6f772d74656d706c6174652d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109ecc28c8fddefe6fb18000b0100d4f2d7fb92e491ac5d1c736c6f772d74656d706c6174652d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261e8645748', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (30, 4194911281298818513, 5600248285854206652, 1799077540852466830, NULL, 282, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x98fbf7720d446f0abe6fec3ba8b2ebf86545a51ba06e0712432ef38418a7f2ba', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303165', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f726465726564d601ebc6c8a7d9efe6fb180008000000000000001008000000000000001021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206231016200007b0100000404736c6f771c736974652e736c6f772d74656d706c6174652d6f7264657265642e620000001b736c6f772d74656d706c6174652d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d2f2938fddefe6fb18000b0100d5f2d7fb92e491ac5d1c736c6f772d74656d706c6174652d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262eb8719b4', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (31, 2290493931797905610, 3512272632580229375, 1799077570852480806, NULL, 260, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xf55dbdab1dda7eae5c25164d587da7493af555a172b2f86688e106293fdd7382', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303166', '\x61', '\x', '\x000101a4fdeed906c3db8297033b776169747320666f7220736974652e646f776e2d66697865642d6f72646572656440646f776e20746f206163636570742061207075626c6973680113646f776e2d66697865642d6f726465726564c301c2b4bca7d9efe6fb18000800000000000000030800000000000000031e636172727920646f776e2d66697865642d6f7264657265642000ff20613101610000730100000404646f776e17736974652e646f776e2d66697865642d6f72646572656400000018646f776e2d66697865642d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109a8ee948fddefe6fb18000300000019646f776e2d66697865642d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902611f3dc6a8', NULL, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (32, 2290493931797905610, 3420651396515648079, 1799077570853628307, NULL, 260, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xb4d7ec87f8b2756d63ccbc3b0f73113b62053f842ede94dbcb4a6a49e3a326d5', '\x7e514c5355324b56514d584d534e4a5242303030303030303030303230', '\x62', '\x', '\x000101a4fdeed906fbb18597033b776169747320666f7220736974652e646f776e2d66697865642d6f72646572656440646f776e20746f206163636570742061207075626c6973680113646f776e2d66697865642d6f726465726564c301828ac2a7d9efe6fb18000800000000000000040800000000000000041e636172727920646f776e2d66697865642d6f7264657265642000ff20623101620000730100000404646f776e17736974652e646f776e2d66697865642d6f72646572656400000018646f776e2d66697865642d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b65790001620989e9da8fddefe6fb18000300000019646f776e2d66697865642d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262fca4d5f9', NULL, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', NULL);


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
INSERT INTO longshore.lines VALUES (5600248285854206652, 4194911281298818513, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (1912082545718054132, 4194911281298818513, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (8483980493818503906, 4389118673236931614, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (1262129955908420599, 4389118673236931614, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (3512272632580229375, 2290493931797905610, '\x61', 3, 0);


--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.migrations VALUES (1, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (2, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (3, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (4, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (5, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (6, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (7, 1, '2027-01-04 15:45:39.633601+00');
INSERT INTO longshore.migrations VALUES (8, 1, '2027-01-04 15:45:39.633601+00');


--
-- Data for Name: outbox; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: pauses; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: queues; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.queues VALUES (2454371523379611198, 'shop', true, '\x6c6f63616c', '\x646f776e2d6669786564', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (1441291754800127042, 'shop', true, '\x6c6f63616c', '\x736c6f772d6669786564', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (3528785773049099282, 'shop', true, '\x6c6f63616c', '\x646f776e2d74656d706c617465', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (3355871907320006096, 'shop', true, '\x6c6f63616c', '\x736c6f772d74656d706c617465', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (2290493931797905610, 'shop', true, '\x6c6f63616c', '\x646f776e2d66697865642d6f726465726564', 6, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (1947224936499704625, 'shop', true, '\x6c6f63616c', '\x736c6f772d66697865642d6f726465726564', 6, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (4194911281298818513, 'shop', true, '\x6c6f63616c', '\x736c6f772d74656d706c6174652d6f726465726564', 6, 0, 4, 2, NULL, 0);
INSERT INTO longshore.queues VALUES (4389118673236931614, 'shop', true, '\x6c6f63616c', '\x646f776e2d74656d706c6174652d6f726465726564', 6, 0, 4, 2, NULL, 0);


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

INSERT INTO longshore.sources VALUES ('shop', '\x7b22736f7572636573223a5b7b22656e64706f696e74223a226c6f63616c222c227472616e73706f7274223a22686f737474657374222c226964223a312c226164646564223a22323032372d30312d30345431353a34353a33392e3831383330313638335a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433303836345a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d6669786564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d6669786564222c226964223a322c226164646564223a22323032372d30312d30345431353a34353a33392e3831383330323838365a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433313335355a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343633353334365a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d66697865642d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d66697865642d6f726465726564222c226964223a332c226164646564223a22323032372d30312d30345431353a34353a33392e3831383330333434375a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433313635365a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343633383639335a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d74656d706c617465222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d74656d706c617465222c226964223a342c226164646564223a22323032372d30312d30345431353a34353a33392e3831383330333836375a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433313830365a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343634303039355a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d74656d706c6174652d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d74656d706c6174652d6f726465726564222c226964223a352c226164646564223a22323032372d30312d30345431353a34353a33392e3831383330343132385a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433313934365a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343634303636375a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d6669786564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d6669786564222c226964223a362c226164646564223a22323032372d30312d30345431353a34353a33392e3831383331343139375a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433323132375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343634323934315a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d66697865642d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d66697865642d6f726465726564222c226964223a372c226164646564223a22323032372d30312d30345431353a34353a33392e3831383331343538385a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433323236375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343634333638325a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d74656d706c617465222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d74656d706c617465222c226964223a382c226164646564223a22323032372d30312d30345431353a34353a33392e3831383331353032385a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433323431375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343634343234335a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d74656d706c6174652d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d74656d706c6174652d6f726465726564222c226964223a392c226164646564223a22323032372d30312d30345431353a34353a33392e3831383331353631395a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433323535375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30345431353a34353a34302e3933343634343537345a227d2c7b22656e64706f696e74223a22646f776e222c227472616e73706f7274223a22686f737474657374222c226964223a31302c226164646564223a22323032372d30312d30345431353a34353a33392e3831383331363633315a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433323733385a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22736c6f77222c227472616e73706f7274223a22686f737474657374222c226964223a31312c226164646564223a22323032372d30312d30345431353a34353a33392e3831383331373039325a222c227365656e223a22323032372d30312d30345431353a34353a34302e3934343433323935385a222c2277617463686564223a747275657d5d2c226c6173745f6964223a31312c226d656d62657273223a7b2231223a7b22736f7572636573223a5b312c322c332c342c352c362c372c382c392c31302c31315d2c226c656674223a747275657d7d7d');


--
-- Data for Name: waits; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.waits VALUES (2454371523379611198, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', 6);
INSERT INTO longshore.waits VALUES (4389118673236931614, 4901101943598776838, '\x646f776e', '\x', 2);
INSERT INTO longshore.waits VALUES (2290493931797905610, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', 2);
INSERT INTO longshore.waits VALUES (3528785773049099282, 4901101943598776838, '\x646f776e', '\x', 6);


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



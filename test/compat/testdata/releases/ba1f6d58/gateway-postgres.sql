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

INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (2, 2454371523379611198, NULL, 1799181341364386101, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xaf78de235a0883b9dd6b253dd3a8e725677ab21e73af8052a3499a6efe184a70', '\x7e37473543474649504655575a42575a41303030303030303030303032', '\x', '\x', '\x000101ffa7f5d906a2b1e0ad0133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01a69acdd4e8bbfefb180008000000000000000208000000000000000216636172727920646f776e2d66697865642000ff20623101620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209c88e95b3ecbbfefb18000300000011646f776e2d66697865642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262c95982ee', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (3, 2454371523379611198, NULL, 1799181341364392929, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x798ecee9bade85dcb20d9ddc58c49a89fbf552ae3c4b6d5253710fa3f1e0654d', '\x7e37473543474649504655575a42575a41303030303030303030303033', '\x', '\x', '\x000101ffa7f5d906eee4e0ad0133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab018e85dcd4e8bbfefb180008000000000000001108000000000000001116636172727920646f776e2d66697865642000ff20613201610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b65790001610984c895b3ecbbfefb18000300000011646f776e2d66697865642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261914e31ad', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (4, 2454371523379611198, NULL, 1799181341364399525, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xc8f21cef5b6aa39be42496570b6f2ccb25cb2a2d4aa5bf252ec8926563d8a646', '\x7e37473543474649504655575a42575a41303030303030303030303034', '\x', '\x', '\x000101ffa7f5d9069498e1ad0133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01c8f0e5d4e8bbfefb180008000000000000001208000000000000001216636172727920646f776e2d66697865642000ff20623201620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209d6fd95b3ecbbfefb18000300000011646f776e2d66697865642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026276fb8c1d', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (5, 2454371523379611198, NULL, 1799181341364404026, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xc1f831028ca358ac8f180ae4ca36b6debf7d3243749da1d5a5691fbb4dd31ac2', '\x7e37473543474649504655575a42575a41303030303030303030303035', '\x', '\x', '\x000101ffa7f5d906a6bbe1ad0133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01e282e9d4e8bbfefb180008000000000000002108000000000000002116636172727920646f776e2d66697865642000ff20613301610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c59f96b3ecbbfefb18000300000011646f776e2d66697865642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026183b2ed62', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (6, 2454371523379611198, NULL, 1799181341364409998, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\x8ec6655b6ba83cd9f1302fb9e1188c4689f5bf9db383b099adf6b044d2f009d6', '\x7e37473543474649504655575a42575a41303030303030303030303036', '\x', '\x', '\x000101ffa7f5d90680eae1ad0133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01f292e9d4e8bbfefb180008000000000000002208000000000000002216636172727920646f776e2d66697865642000ff20623301620000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209eccd96b3ecbbfefb18000300000011646f776e2d66697865642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262f653fe99', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (8, 3528785773049099282, NULL, 1799181341365108782, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x607496c25a1af92f7756841a683d6dd8c60f148fe6820d8be7a6f255a20c7c62', '\x7e37473543474649504655575a42575a41303030303030303030303038', '\x', '\x', '\x000101ffa7f5d906f7bd8cae0123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b60182b3d8d4e8bbfefb180008000000000000000608000000000000000619636172727920646f776e2d74656d706c6174652000ff206231016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209c19fc1b3ecbbfefb18000301000014646f776e2d74656d706c6174652000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026299250ffe', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (9, 3528785773049099282, NULL, 1799181341365113352, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x7b9910427f9cf632fe5819624879edb53dd64f3426f038ab7942bb3526e96e42', '\x7e37473543474649504655575a42575a41303030303030303030303039', '\x', '\x', '\x000101ffa7f5d906f2e08cae0123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601fcc2e6d4e8bbfefb180008000000000000001508000000000000001519636172727920646f776e2d74656d706c6174652000ff206132016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109dac5c1b3ecbbfefb18000301000014646f776e2d74656d706c6174652000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902614b10050c', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (10, 3528785773049099282, NULL, 1799181341365118560, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\xaa4e3ef226fa5f7f56b3724e97227c70866c1702404090f2bf24016bf1537e65', '\x7e37473543474649504655575a42575a41303030303030303030303061', '\x', '\x', '\x000101ffa7f5d906ca898dae0123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601c5d0e6d4e8bbfefb180008000000000000001608000000000000001619636172727920646f776e2d74656d706c6174652000ff206232016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209a0eec1b3ecbbfefb18000301000014646f776e2d74656d706c6174652000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026240d69992', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (11, 3528785773049099282, NULL, 1799181341365122091, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x770615ed640729fd776dc729afcaf95ca67dd87f20df0dcbdd10be489f5a4a0a', '\x7e37473543474649504655575a42575a41303030303030303030303062', '\x', '\x', '\x000101ffa7f5d90690a58dae0123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601bbd4f3d4e8bbfefb180008000000000000002508000000000000002519636172727920646f776e2d74656d706c6174652000ff206133016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109d48ac2b3ecbbfefb18000301000014646f776e2d74656d706c6174652000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261b6638d0c', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (12, 3528785773049099282, NULL, 1799181341365126018, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x802c37689aea13a02da4ee6ac60d5670f76674a0c8730eca9c03f2dca9f7d09b', '\x7e37473543474649504655575a42575a41303030303030303030303063', '\x', '\x', '\x000101ffa7f5d906ebc38dae0123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601a2e2f3d4e8bbfefb180008000000000000002608000000000000002619636172727920646f776e2d74656d706c6174652000ff206233016200006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6200000013646f776e2d74656d706c6174652000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b65790001620994abc2b3ecbbfefb18000301000014646f776e2d74656d706c6174652000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902627d4e9d0b', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (1, 2454371523379611198, NULL, 1799181341364353740, NULL, 228, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d6669786564', '\xe8c396ad88bdcd9434e7e6e9643eade65ffe0e1adb6dfc0973c556fc5ec87065', '\x7e37473543474649504655575a42575a41303030303030303030303031', '\x', '\x', '\x000101ffa7f5d906aecadead0133776169747320666f7220736974652e646f776e2d666978656440646f776e20746f206163636570742061207075626c697368010b646f776e2d6669786564ab01f0abccd4e8bbfefb180008000000000000000108000000000000000116636172727920646f776e2d66697865642000ff20613101610000630100000404646f776e0f736974652e646f776e2d666978656400000010646f776e2d66697865642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109978192b3ecbbfefb18000300000011646f776e2d66697865642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261f38db2a3', NULL, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (7, 3528785773049099282, NULL, 1799181341365095750, NULL, 242, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c617465', '\x7950a409042b66010eedf4ea5bab8333155aa47b464013dff7254d363157f569', '\x7e37473543474649504655575a42575a41303030303030303030303037', '\x', '\x', '\x000101ffa7f5d906bfdf8bae0123776169747320666f7220646f776e20746f206163636570742061207075626c697368010e646f776e2d74656d706c617465b601d7b0ced4e8bbfefb180008000000000000000508000000000000000519636172727920646f776e2d74656d706c6174652000ff206131016100006b0100000404646f776e14736974652e646f776e2d74656d706c6174652e6100000013646f776e2d74656d706c6174652000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109e6b5c0b3ecbbfefb18000301000014646f776e2d74656d706c6174652000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261a568ff44', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (27, 2290493931797905610, 3512272632580229375, 1799181311368523155, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x1716828a750ce41166217be7f012e5c656f6b39128c4d13bf663e7f2e38cdb1b', '\x7e37473543474649504655575a42575a41303030303030303030303162', '\x61', '\x', '\x000013646f776e2d66697865642d6f726465726564409e8ce6d4e8bbfefb18000800000000000000130800000000000000131e636172727920646f776e2d66697865642d6f7264657265642000ff2061320161000019646f776e2d66697865642d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026195c2b46c', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (28, 2290493931797905610, 3420651396515648079, 1799181311368530028, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x2fded9b86e4cdababbce2d74f3a8639c950aa4a44cca476b5d6d4df319b878cf', '\x7e37473543474649504655575a42575a41303030303030303030303163', '\x62', '\x', '\x000013646f776e2d66697865642d6f72646572656440a5b2e6d4e8bbfefb18000800000000000000140800000000000000141e636172727920646f776e2d66697865642d6f7264657265642000ff2062320162000019646f776e2d66697865642d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262d4ce3153', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (29, 2290493931797905610, 3512272632580229375, 1799181311368535862, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x3b603e90213a441f853e43dadd16c65f6268f316ce6cae6fd0b4b04428665932', '\x7e37473543474649504655575a42575a41303030303030303030303164', '\x61', '\x', '\x000013646f776e2d66697865642d6f72646572656440d7cde9d4e8bbfefb18000800000000000000230800000000000000231e636172727920646f776e2d66697865642d6f7264657265642000ff2061330161000019646f776e2d66697865642d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902614eed24a0', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (30, 2290493931797905610, 3420651396515648079, 1799181311368539440, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xd2170fa2e052cbc434a3286bf3ccd9589489f16caf7adc088ec4f96c9ef9ec89', '\x7e37473543474649504655575a42575a41303030303030303030303165', '\x62', '\x', '\x000013646f776e2d66697865642d6f72646572656440fabdf3d4e8bbfefb18000800000000000000240800000000000000241e636172727920646f776e2d66697865642d6f7264657265642000ff2062330162000019646f776e2d66697865642d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262923db5e6', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (33, 1947224936499704625, 583500480113112280, 1799181311373027476, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xce35e78fb0ce4907ef6d581f2ecac87cff91b3c08e65680a4d308b3b154b2108', '\x7e37473543474649504655575a42575a41303030303030303030303231', '\x61', '\x', '\x000013736c6f772d66697865642d6f7264657265644091a6e7d4e8bbfefb180008000000000000001b08000000000000001b1e636172727920736c6f772d66697865642d6f7264657265642000ff2061320161000019736c6f772d66697865642d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902619b68358d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (34, 1947224936499704625, 8098911597753732839, 1799181311373032754, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x3bc8c7a4fd5e460536ed07959c8913662908a21d414d8daa04ec26dbc6828366', '\x7e37473543474649504655575a42575a41303030303030303030303232', '\x62', '\x', '\x000013736c6f772d66697865642d6f7264657265644097c2e7d4e8bbfefb180008000000000000001c08000000000000001c1e636172727920736c6f772d66697865642d6f7264657265642000ff2062320162000019736c6f772d66697865642d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262d44f7d8d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (35, 1947224936499704625, 583500480113112280, 1799181311373039680, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x0c246b3ce43e5cfcac836a2aef4f4f24778543c7222bf7dd7fca379862b86edf', '\x7e37473543474649504655575a42575a41303030303030303030303233', '\x61', '\x', '\x000013736c6f772d66697865642d6f726465726564408db1f4d4e8bbfefb180008000000000000002b08000000000000002b1e636172727920736c6f772d66697865642d6f7264657265642000ff2061330161000019736c6f772d66697865642d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261364b52b6', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (36, 1947224936499704625, 8098911597753732839, 1799181311373043813, NULL, 129, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\xf02a4cf4486f40c5be8dca717519450561e2b58a8e12fe454f7c0c69a514abb7', '\x7e37473543474649504655575a42575a41303030303030303030303234', '\x62', '\x', '\x000013736c6f772d66697865642d6f72646572656440a4bef4d4e8bbfefb180008000000000000002c08000000000000002c1e636172727920736c6f772d66697865642d6f7264657265642000ff2062330162000019736c6f772d66697865642d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262a5dd8ec4', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (26, 2290493931797905610, 3420651396515648079, 1799181341368497812, NULL, 260, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\xee9fcc19a7280dc14345ff40cf1d7b27cb271d30703d7785dee26fded1263fd2', '\x7e37473543474649504655575a42575a41303030303030303030303161', '\x62', '\x', '\x000101ffa7f5d9068cacdbaf013b776169747320666f7220736974652e646f776e2d66697865642d6f72646572656440646f776e20746f206163636570742061207075626c6973680113646f776e2d66697865642d6f726465726564c301eb9cced4e8bbfefb18000800000000000000040800000000000000041e636172727920646f776e2d66697865642d6f7264657265642000ff20623101620000730100000404646f776e17736974652e646f776e2d66697865642d6f72646572656400000018646f776e2d66697865642d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209828d90b5ecbbfefb18000300000019646f776e2d66697865642d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262589d7018', NULL, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (15, 1441291754800127042, NULL, 1799181311365152987, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x170412b0e025966bc9adda7622adb33486258b088d51bc2f4c3a74db89d971e4', '\x7e37473543474649504655575a42575a41303030303030303030303066', '\x', '\x', '\x000101ffa7f5d906f58a8fae0133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b3018b87e7d4e8bbfefb180008000000000000001908000000000000001916636172727920736c6f772d66697865642000ff20613201610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109daf0c3b3ecbbfefb18000b0000a7e4bfe0a6d7ecf43311736c6f772d66697865642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261411aed51', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (20, 3355871907320006096, NULL, 1799181311365186777, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x658800bab2f73c27861710ed24a7d94a14677628d5bd5daf9f001d0e6205fc23', '\x7e37473543474649504655575a42575a41303030303030303030303134', '\x', '\x', '\x000101ffa7f5d906dc9791ae0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465be0185b6dbd4e8bbfefb180008000000000000000e08000000000000000e19636172727920736c6f772d74656d706c6174652000ff206231016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209f1fdc5b3ecbbfefb18000b0100aee4bfe0a6d7ecf43314736c6f772d74656d706c6174652000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262e699c728', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (21, 3355871907320006096, NULL, 1799181311365189329, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x5ca12867719bfd7119f6849493ff2ea5fdad64d38e5b9a41a462abd9b2b99644', '\x7e37473543474649504655575a42575a41303030303030303030303135', '\x', '\x', '\x000101ffa7f5d906faac91ae0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465be018fd0e7d4e8bbfefb180008000000000000001d08000000000000001d19636172727920736c6f772d74656d706c6174652000ff206132016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109dd94c6b3ecbbfefb18000b0100ade4bfe0a6d7ecf43314736c6f772d74656d706c6174652000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261e9deddc6', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (23, 3355871907320006096, NULL, 1799181311365194962, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x64814493966e69103e38850ee550746c5c653ca69c5f1fd81aabe877829f89f2', '\x7e37473543474649504655575a42575a41303030303030303030303137', '\x', '\x', '\x000101ffa7f5d90682d791ae0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465be01fad9f4d4e8bbfefb180008000000000000002d08000000000000002d19636172727920736c6f772d74656d706c6174652000ff206133016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109ddbec6b3ecbbfefb18000b0100abe4bfe0a6d7ecf43314736c6f772d74656d706c6174652000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902616aed6ebe', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (25, 2290493931797905610, 3512272632580229375, 1799181341368423349, NULL, 260, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d66697865642d6f726465726564', '\x733236240608a6c9a4f7fdefa72bd83779b4bb0e1e7a9628848c90137b5d4cfd', '\x7e37473543474649504655575a42575a41303030303030303030303139', '\x61', '\x', '\x000101ffa7f5d906b6fcd6af013b776169747320666f7220736974652e646f776e2d66697865642d6f72646572656440646f776e20746f206163636570742061207075626c6973680113646f776e2d66697865642d6f726465726564c301ccdecdd4e8bbfefb18000800000000000000030800000000000000031e636172727920646f776e2d66697865642d6f7264657265642000ff20613101610000730100000404646f776e17736974652e646f776e2d66697865642d6f72646572656400000018646f776e2d66697865642d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c2af8bb5ecbbfefb18000300000019646f776e2d66697865642d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902616beccae9', NULL, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (41, 4389118673236931614, 8483980493818503906, 1799181311375440502, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x29e128b246006bc7b0a382b3674d29b804295bb9e197c4b160a778ec01413a33', '\x7e37473543474649504655575a42575a41303030303030303030303239', '\x61', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443cedde6d4e8bbfefb180008000000000000001708000000000000001721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206132016100001c646f776e2d74656d706c6174652d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026162585e4a', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (42, 4389118673236931614, 1262129955908420599, 1799181311375445990, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\xa934a49d5756da9ab32197750a43b40b058e5efd206ea49f643b67b55e9eafc5', '\x7e37473543474649504655575a42575a41303030303030303030303261', '\x62', '\x', '\x000016646f776e2d74656d706c6174652d6f726465726564438ef9e6d4e8bbfefb180008000000000000001808000000000000001821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206232016200001c646f776e2d74656d706c6174652d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262c93e715e', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (43, 4389118673236931614, 8483980493818503906, 1799181311375451615, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x0a737204addd6fdbb1c06024dd83751bf781e0f335358c19eeb7e9c7723997a1', '\x7e37473543474649504655575a42575a41303030303030303030303262', '\x61', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443f4eef3d4e8bbfefb180008000000000000002708000000000000002721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206133016100001c646f776e2d74656d706c6174652d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026133801c69', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (44, 4389118673236931614, 1262129955908420599, 1799181311375454256, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x3e8e4f6d55f4032ae217a6de69bc29bdf6bf5d68baa7e7bd7030ab9094a86d6b', '\x7e37473543474649504655575a42575a41303030303030303030303263', '\x62', '\x', '\x000016646f776e2d74656d706c6174652d6f72646572656443cefbf3d4e8bbfefb180008000000000000002808000000000000002821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206233016200001c646f776e2d74656d706c6174652d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262ba52b628', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (14, 1441291754800127042, NULL, 1799181311365148786, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xe7f806c5ed47db9775d19c8a4ff9d2d4b879ce33732e9dce2611be5b1acc2ead', '\x7e37473543474649504655575a42575a41303030303030303030303065', '\x', '\x', '\x000101ffa7f5d906bfed8eae0133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b301b2a9d9d4e8bbfefb180008000000000000000a08000000000000000a16636172727920736c6f772d66697865642000ff20623101620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b6579000162098ad4c3b3ecbbfefb18000b0000a8e4bfe0a6d7ecf43311736c6f772d66697865642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262af5bf97b', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (16, 1441291754800127042, NULL, 1799181311365158355, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xacdfcf3bd2a28a888099cccbbd691dc587bc2a4b3b73b7eed833a0584d4141ef', '\x7e37473543474649504655575a42575a41303030303030303030303130', '\x', '\x', '\x000101ffa7f5d906fbb78fae0133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b301a096e7d4e8bbfefb180008000000000000001a08000000000000001a16636172727920736c6f772d66697865642000ff20623201620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209919cc4b3ecbbfefb18000b0000a6e4bfe0a6d7ecf43311736c6f772d66697865642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262abd347aa', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (17, 1441291754800127042, NULL, 1799181311365162586, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xd0a661001f6ed1340b2160a763efcba5482318f668f6a1c7d05543aaf0c30474', '\x7e37473543474649504655575a42575a41303030303030303030303131', '\x', '\x', '\x000101ffa7f5d9069ed88fae0133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b301e897f4d4e8bbfefb180008000000000000002908000000000000002916636172727920736c6f772d66697865642000ff20613301610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109adbfc4b3ecbbfefb18000b0000a5e4bfe0a6d7ecf43311736c6f772d66697865642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261fcda3248', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (18, 1441291754800127042, NULL, 1799181311365167155, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\xe8975b077eb05efa7febb9ef5d4cd06d8a3cd5c7efddfad69bc818232d8e5e1e', '\x7e37473543474649504655575a42575a41303030303030303030303132', '\x', '\x', '\x000101ffa7f5d906b2fc8fae0133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b301c8a4f4d4e8bbfefb180008000000000000002a08000000000000002a16636172727920736c6f772d66697865642000ff20623301620000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209c2e3c4b3ecbbfefb18000b0000a4e4bfe0a6d7ecf43311736c6f772d66697865642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262e14814c6', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (45, 4194911281298818513, 1912082545718054132, 1799181311375471898, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x4d1863e9c846503cdd10a45978533c98821489cc24242d75d2f608b5d3ceccf5', '\x7e37473543474649504655575a42575a41303030303030303030303264', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443c2cee8d4e8bbfefb180008000000000000001f08000000000000001f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206132016100001c736c6f772d74656d706c6174652d6f7264657265642000ff206132047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261a21bc9a4', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (46, 4194911281298818513, 5600248285854206652, 1799181311375477310, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x69cb49fff228c1a6cea3fcf6f02be4f2eed92fb95e896145534b426f2342377d', '\x7e37473543474649504655575a42575a41303030303030303030303265', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443ddf0e8d4e8bbfefb180008000000000000002008000000000000002021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206232016200001c736c6f772d74656d706c6174652d6f7264657265642000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902629696e0d8', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (47, 4194911281298818513, 1912082545718054132, 1799181311375482134, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x40d37ec9c3e97003b8d6c17c50637aec5f5a815049aadadea875fbc620f767ef', '\x7e37473543474649504655575a42575a41303030303030303030303266', '\x61', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443faf3f4d4e8bbfefb180008000000000000002f08000000000000002f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206133016100001c736c6f772d74656d706c6174652d6f7264657265642000ff206133047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026140eb17f2', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (48, 4194911281298818513, 5600248285854206652, 1799181311375484663, NULL, 135, 0, 0, NULL, true, true, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x3062c3d0e21af0575ce769334ccd75e14952b36ec9d123f8e695f933cbcccd07', '\x7e37473543474649504655575a42575a41303030303030303030303330', '\x62', '\x', '\x000016736c6f772d74656d706c6174652d6f72646572656443e4fff4d4e8bbfefb180008000000000000003008000000000000003021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206233016200001c736c6f772d74656d706c6174652d6f7264657265642000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902625a73042f', NULL, NULL, NULL, NULL, NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (39, 4389118673236931614, 8483980493818503906, 1799181341375369554, NULL, 274, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x432f070af0ad1d9c5ccee13f3e98c8400b45ae5455f68fff4279aa37df728a20', '\x7e37473543474649504655575a42575a41303030303030303030303237', '\x61', '\x', '\x000101ffa7f5d906d1e9feb20123776169747320666f7220646f776e20746f206163636570742061207075626c6973680116646f776e2d74656d706c6174652d6f726465726564ce01d9c7d8d4e8bbfefb180008000000000000000708000000000000000721636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206131016100007b0100000404646f776e1c736974652e646f776e2d74656d706c6174652d6f7264657265642e610000001b646f776e2d74656d706c6174652d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109b4c4b3b8ecbbfefb1800030100001c646f776e2d74656d706c6174652d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579026138bbb9ac', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (40, 4389118673236931614, 1262129955908420599, 1799181341375429133, NULL, 274, 0, 0, NULL, true, false, false, false, 'shop', '\x646f776e2d74656d706c6174652d6f726465726564', '\x6c2d236ff5165f3ec353cd4d7d3ae13c22045b5dc229fe574166da3e0e8adfbc', '\x7e37473543474649504655575a42575a41303030303030303030303238', '\x62', '\x', '\x000101ffa7f5d906e1b182b30123776169747320666f7220646f776e20746f206163636570742061207075626c6973680116646f776e2d74656d706c6174652d6f726465726564ce0187ead8d4e8bbfefb180008000000000000000808000000000000000821636172727920646f776e2d74656d706c6174652d6f7264657265642000ff206231016200007b0100000404646f776e1c736974652e646f776e2d74656d706c6174652d6f7264657265642e620000001b646f776e2d74656d706c6174652d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209dd95b7b8ecbbfefb1800030100001c646f776e2d74656d706c6174652d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902623e684363', NULL, 4901101943598776838, '\x646f776e', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (13, 1441291754800127042, NULL, 1799181311365144320, NULL, 236, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d6669786564', '\x877d7ae40eb049b7cc5dce6200f72054e691dafec2f3e059cebab7c4402af48b', '\x7e37473543474649504655575a42575a41303030303030303030303064', '\x', '\x', '\x000101ffa7f5d906a2c78eae0133776169747320666f7220736974652e736c6f772d666978656440736c6f7720746f206163636570742061207075626c697368010b736c6f772d6669786564b301f9fdd8d4e8bbfefb180008000000000000000908000000000000000916636172727920736c6f772d66697865642000ff20613101610000630100000404736c6f770f736974652e736c6f772d666978656400000010736c6f772d66697865642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c9abc3b3ecbbfefb18000b0000a9e4bfe0a6d7ecf43311736c6f772d66697865642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790261f9b42c90', NULL, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (19, 3355871907320006096, NULL, 1799181311365183296, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x929b1e748b094431eb92ab6189ead5ed146b96d7851cd5e66eeaf6762b283f3a', '\x7e37473543474649504655575a42575a41303030303030303030303133', '\x', '\x', '\x000101ffa7f5d90689f990ae0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465be018a9bdbd4e8bbfefb180008000000000000000d08000000000000000d19636172727920736c6f772d74656d706c6174652000ff206131016100006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6100000013736c6f772d74656d706c6174652000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109c0ddc5b3ecbbfefb18000b0100afe4bfe0a6d7ecf43314736c6f772d74656d706c6174652000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902617afaa867', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (22, 3355871907320006096, NULL, 1799181311365192047, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\x7e8e069f7d7a5188d78f5019def0807ef7d888b18c096d2eff1cf9e5bee78dc5', '\x7e37473543474649504655575a42575a41303030303030303030303136', '\x', '\x', '\x000101ffa7f5d906e3c091ae0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465be0184dfe7d4e8bbfefb180008000000000000001e08000000000000001e19636172727920736c6f772d74656d706c6174652000ff206232016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062320374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209e6a8c6b3ecbbfefb18000b0100ace4bfe0a6d7ecf43314736c6f772d74656d706c6174652000ff206232047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902625d70ef6e', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (24, 3355871907320006096, NULL, 1799181311365201140, NULL, 250, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c617465', '\xa4e0e5afa1d6640b7adb48ad1a99bc8d78996fdd1f1f1051244aca8d0d87b44b', '\x7e37473543474649504655575a42575a41303030303030303030303138', '\x', '\x', '\x000101ffa7f5d906c58692ae0123776169747320666f7220736c6f7720746f206163636570742061207075626c697368010e736c6f772d74656d706c617465be019ee7f4d4e8bbfefb180008000000000000002e08000000000000002e19636172727920736c6f772d74656d706c6174652000ff206233016200006b0100000404736c6f7714736974652e736c6f772d74656d706c6174652e6200000013736c6f772d74656d706c6174652000ff2062330374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209a0edc6b3ecbbfefb18000b0100aae4bfe0a6d7ecf43314736c6f772d74656d706c6174652000ff206233047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262c2ef0633', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (31, 1947224936499704625, 583500480113112280, 1799181311372934260, NULL, 268, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x5558138613ed6b0e46458c60c23d03df9ad9969a543da05e65311f630a3cf497', '\x7e37473543474649504655575a42575a41303030303030303030303166', '\x61', '\x', '\x000101ffa7f5d90697e2e9b1013b776169747320666f7220736974652e736c6f772d66697865642d6f72646572656440736c6f7720746f206163636570742061207075626c6973680113736c6f772d66697865642d6f726465726564cb0197bbd9d4e8bbfefb180008000000000000000b08000000000000000b1e636172727920736c6f772d66697865642d6f7264657265642000ff20613101610000730100000404736c6f7717736974652e736c6f772d66697865642d6f72646572656400000018736c6f772d66697865642d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109f5b89eb7ecbbfefb18000b0000b1e4bfe0a6d7ecf43319736c6f772d66697865642d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902613d6518f0', NULL, 843352362634200943, '\x736c6f77', '\x736974652e736c6f772d66697865642d6f726465726564', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (37, 4194911281298818513, 1912082545718054132, 1799181311375288926, NULL, 282, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\x5e6eb43e6576701c1cfce4a1d774c62843bea7b4309568a6cb19447e3a4c6ac9', '\x7e37473543474649504655575a42575a41303030303030303030303235', '\x61', '\x', '\x000101ffa7f5d90696caf9b20123776169747320666f7220736c6f7720746f206163636570742061207075626c6973680116736c6f772d74656d706c6174652d6f726465726564d601b4c9dbd4e8bbfefb180008000000000000000f08000000000000000f21636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206131016100007b0100000404736c6f771c736974652e736c6f772d74656d706c6174652d6f7264657265642e610000001b736c6f772d74656d706c6174652d6f7264657265642000ff2061310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016109b5a4aeb8ecbbfefb18000b0100b3e4bfe0a6d7ecf4331c736c6f772d74656d706c6174652d6f7264657265642000ff206131047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b657902616e851c52', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (38, 4194911281298818513, 5600248285854206652, 1799181311375359653, NULL, 282, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d74656d706c6174652d6f726465726564', '\xfc85f141ae5770da1576d5130c60881426bf6deb94ad6d2405325cdffa5dedbc', '\x7e37473543474649504655575a42575a41303030303030303030303236', '\x62', '\x', '\x000101ffa7f5d9068080feb20123776169747320666f7220736c6f7720746f206163636570742061207075626c6973680116736c6f772d74656d706c6174652d6f726465726564d6019af2dbd4e8bbfefb180008000000000000001008000000000000001021636172727920736c6f772d74656d706c6174652d6f7264657265642000ff206231016200007b0100000404736c6f771c736974652e736c6f772d74656d706c6174652d6f7264657265642e620000001b736c6f772d74656d706c6174652d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209dde2b2b8ecbbfefb18000b0100b2e4bfe0a6d7ecf4331c736c6f772d74656d706c6174652d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262ffa79dae', NULL, 3827966630071022946, '\x736c6f77', '\x', NULL);
INSERT INTO longshore.entries OVERRIDING SYSTEM VALUE VALUES (32, 1947224936499704625, 8098911597753732839, 1799181311373012338, NULL, 268, 0, 0, NULL, true, false, false, false, 'shop', '\x736c6f772d66697865642d6f726465726564', '\x6c6987826de1378bb5676837edd511635cbf39209ec8ae92659e544eeda2d190', '\x7e37473543474649504655575a42575a41303030303030303030303230', '\x62', '\x', '\x000101ffa7f5d906d3e2eeb1013b776169747320666f7220736974652e736c6f772d66697865642d6f72646572656440736c6f7720746f206163636570742061207075626c6973680113736c6f772d66697865642d6f726465726564cb018bf5dad4e8bbfefb180008000000000000000c08000000000000000c1e636172727920736c6f772d66697865642d6f7264657265642000ff20623101620000730100000404736c6f7717736974652e736c6f772d66697865642d6f72646572656400000018736c6f772d66697865642d6f7264657265642000ff2062310374616700046769667403746167000766726167696c65095369676e6174757265000200ff0d706172746974696f6e2d6b657900016209c8c5a3b7ecbbfefb18000b0000b0e4bfe0a6d7ecf43319736c6f772d66697865642d6f7264657265642000ff206231047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b65790262ff4ea967', NULL, 843352362634200943, '\x736c6f77', '\x736974652e736c6f772d66697865642d6f726465726564', NULL);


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
INSERT INTO longshore.lines VALUES (3512272632580229375, 2290493931797905610, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (1262129955908420599, 4389118673236931614, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (8483980493818503906, 4389118673236931614, '\x61', 3, 0);
INSERT INTO longshore.lines VALUES (5600248285854206652, 4194911281298818513, '\x62', 3, 0);
INSERT INTO longshore.lines VALUES (1912082545718054132, 4194911281298818513, '\x61', 3, 0);


--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.migrations VALUES (1, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (2, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (3, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (4, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (5, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (6, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (7, 1, '2027-01-05 20:35:10.293157+00');
INSERT INTO longshore.migrations VALUES (8, 1, '2027-01-05 20:35:10.293157+00');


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
INSERT INTO longshore.queues VALUES (3355871907320006096, 'shop', true, '\x6c6f63616c', '\x736c6f772d74656d706c617465', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (1441291754800127042, 'shop', true, '\x6c6f63616c', '\x736c6f772d6669786564', 6, 0, 0, 0, NULL, 0);
INSERT INTO longshore.queues VALUES (3528785773049099282, 'shop', true, '\x6c6f63616c', '\x646f776e2d74656d706c617465', 6, 0, 0, 0, NULL, 0);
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

INSERT INTO longshore.sources VALUES ('shop', '\x7b22736f7572636573223a5b7b22656e64706f696e74223a226c6f63616c222c227472616e73706f7274223a22686f737474657374222c226964223a312c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433333537335a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313639393633325a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d6669786564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d6669786564222c226964223a322c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433353437345a222c227365656e223a22323032372d30312d30355432303a33353a31312e33393137303031345a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e3339313039383636335a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d66697865642d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d66697865642d6f726465726564222c226964223a332c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433363132375a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730303531375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e3339313130313738345a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d74656d706c617465222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d74656d706c617465222c226964223a342c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433363636375a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730303735345a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e3339313130333834365a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22646f776e2d74656d706c6174652d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22646f776e2d74656d706c6174652d6f726465726564222c226964223a352c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433363939365a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730303935365a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e3339313130343530365a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d6669786564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d6669786564222c226964223a362c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433373931325a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730313137345a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e3339313130353839315a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d66697865642d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d66697865642d6f726465726564222c226964223a372c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433383531385a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730313337325a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e33393131303635335a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d74656d706c617465222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d74656d706c617465222c226964223a382c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433383938395a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730313532375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e3339313130373032365a227d2c7b22656e64706f696e74223a226c6f63616c222c22737562736372697074696f6e223a22736c6f772d74656d706c6174652d6f726465726564222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22736c6f772d74656d706c6174652d6f726465726564222c226964223a392c226164646564223a22323032372d30312d30355432303a33353a31302e3335313433393533325a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730313731335a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d30355432303a33353a31312e33393131303736325a227d2c7b22656e64706f696e74223a22646f776e222c227472616e73706f7274223a22686f737474657374222c226964223a31302c226164646564223a22323032372d30312d30355432303a33353a31302e3335313434303335325a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730313930355a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22736c6f77222c227472616e73706f7274223a22686f737474657374222c226964223a31312c226164646564223a22323032372d30312d30355432303a33353a31302e3335313434303934365a222c227365656e223a22323032372d30312d30355432303a33353a31312e3339313730323133325a222c2277617463686564223a747275657d5d2c226c6173745f6964223a31312c226d656d62657273223a7b2231223a7b22736f7572636573223a5b312c322c332c342c352c362c372c382c392c31302c31315d2c226c656674223a747275657d7d7d');


--
-- Data for Name: waits; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.waits VALUES (2454371523379611198, 7613658486995762213, '\x646f776e', '\x736974652e646f776e2d6669786564', 6);
INSERT INTO longshore.waits VALUES (2290493931797905610, 791442860033016100, '\x646f776e', '\x736974652e646f776e2d66697865642d6f726465726564', 2);
INSERT INTO longshore.waits VALUES (1947224936499704625, 843352362634200943, '\x736c6f77', '\x736974652e736c6f772d66697865642d6f726465726564', 2);
INSERT INTO longshore.waits VALUES (3355871907320006096, 3827966630071022946, '\x736c6f77', '\x', 6);
INSERT INTO longshore.waits VALUES (3528785773049099282, 4901101943598776838, '\x646f776e', '\x', 6);
INSERT INTO longshore.waits VALUES (1441291754800127042, 8004285274004775271, '\x736c6f77', '\x736974652e736c6f772d6669786564', 6);
INSERT INTO longshore.waits VALUES (4389118673236931614, 4901101943598776838, '\x646f776e', '\x', 2);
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



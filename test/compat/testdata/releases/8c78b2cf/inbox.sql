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



--
-- Data for Name: holds; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: imports; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: inbox; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.inbox VALUES ('\xb8a07d04704b7ffea7088f5f030e94680fd3e29e', 'shop', '2126-12-17 07:50:30.9063+00');
INSERT INTO longshore.inbox VALUES ('\x538a4b2c91a7b403551c1d28f6603fbfd89b6e8f', 'shop', '2126-12-17 07:50:30.910479+00');
INSERT INTO longshore.inbox VALUES ('\x2fcf99611416a016cd28914fd47cd8d01d0cd5b7', 'shop', '2126-12-17 07:50:30.92169+00');
INSERT INTO longshore.inbox VALUES ('\x770a116c370ec3a8f6d039313f9b9094f630a32c', 'shop', '2126-12-17 07:50:30.92169+00');
INSERT INTO longshore.inbox VALUES ('\x7c2fca2fe3c5357453c5759efa2288e906bca9ed', 'shop', '2126-12-17 07:50:30.934602+00');
INSERT INTO longshore.inbox VALUES ('\x5360681588513814336985dc9184e0af72f9ccb7', 'shop', '2126-12-17 07:50:30.934602+00');
INSERT INTO longshore.inbox VALUES ('\x8494386fd5457e65302e5029ae2a8e5073ad6298', 'shop', '2126-12-17 07:50:30.940324+00');
INSERT INTO longshore.inbox VALUES ('\x600f1f3752a24288a7fedc16f6766fd7ccc86f87', 'shop', '2126-12-17 07:50:30.946899+00');
INSERT INTO longshore.inbox VALUES ('\x8741e05ac52e9d3def5ce64a4135ab4503b61aec', 'shop', '2126-12-17 07:50:30.948114+00');
INSERT INTO longshore.inbox VALUES ('\xc71418cfbe0dc8e97d3095b502f2e96b320ef91c', 'shop', '2126-12-17 07:50:30.948114+00');


--
-- Data for Name: letter_groups; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.letter_groups OVERRIDING SYSTEM VALUE VALUES (1, 5579360778103981500, 1, 1799567430910838511, '\x6974656d202a206973206f7574206f662073746f636b');


--
-- Data for Name: letters; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.letters OVERRIDING SYSTEM VALUE VALUES (1, 5579360778103981500, 1, 1799567430910838511, 53, NULL, 'shop', '\xe7788769973a90c89d706cfec019182ac63b4ecdcdee9acb761a52f52d7cc276', '\x303030303030303030303030303030322d346165646430356634376230333530363661336138643530', '\x63363561353838313163356135343338', '\x6974656d2037206973206f7574206f662073746f636b', '\x7b226572726f725f74797065223a222a6572726f72732e6572726f72537472696e67222c22617474656d707473223a312c227265706c617973223a302c22686973746f7279223a5b7b226e756d626572223a312c2274696d65223a22323032372d30312d31305430373a35303a33302e3931303833383531315a222c226572726f72223a226974656d2037206973206f7574206f662073746f636b227d5d2c226964656e74697479223a2241414141414141414141493d227d', '\x000108676176652d757001010e63617272792072656675736564000872656675736564047461670567696674047461670866726167696c650a5369676e61747572650300ff0e706172746974696f6e2d6b6579066361726f6c88f99745', NULL, NULL);


--
-- Data for Name: lines; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: migrations; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.migrations VALUES (1, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (2, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (3, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (4, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (5, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (6, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (7, 1, '2027-01-10 07:50:30.748319+00');
INSERT INTO longshore.migrations VALUES (8, 1, '2027-01-10 07:50:30.748319+00');


--
-- Data for Name: outbox; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: pauses; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Data for Name: queues; Type: TABLE DATA; Schema: longshore; Owner: -
--

INSERT INTO longshore.queues VALUES (5579360778103981500, 'shop', true, '\x627573', '\x676176652d7570', 0, 0, 0, 0, NULL, 0);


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

INSERT INTO longshore.sources VALUES ('shop', '\x7b22736f7572636573223a5b7b22656e64706f696e74223a22627573222c227472616e73706f7274223a22686f737474657374222c226964223a312c226164646564223a22323032372d30312d31305430373a35303a33302e3838353435363036355a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034333330315a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22656d61696c73222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22656d61696c73222c226964223a322c226164646564223a22323032372d30312d31305430373a35303a33302e3838353436373737375a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034343239335a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22617564697473222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22617564697473222c226964223a332c226164646564223a22323032372d30312d31305430373a35303a33302e38383534363933395a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034343830345a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22696e766f69636573222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22696e766f69636573222c226964223a342c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437313334345a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034353039345a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226163636f756e7473222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a226163636f756e7473222c226964223a352c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437323337365a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034353335355a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226f7264657273222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a226f7264657273222c226964223a362c226164646564223a22323032372d30312d31305430373a35303a33302e38383534373437385a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034353636365a222c2277617463686564223a747275657d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226964222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a226964222c22696e626f78223a747275652c226964223a372c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437353437325a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034353839365a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33302e39353530363935365a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22696e626f782d6964222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22696e626f782d6964222c22696e626f78223a747275652c226964223a382c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437363232335a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034363235375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33302e3935353037303830325a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a226576656e74222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a226576656e74222c22696e626f78223a747275652c226964223a392c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437363833345a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034363532375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33302e3935353037313931345a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a227472616e73706f7274222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a227472616e73706f7274222c22696e626f78223a747275652c226964223a31302c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437383634385a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034363733375a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33302e3935353037333032365a227d2c7b22656e64706f696e74223a22627573222c22737562736372697074696f6e223a22676176652d7570222c227472616e73706f7274223a22686f737474657374222c2261646472657373223a22676176652d7570222c22696e626f78223a747275652c226964223a31312c226164646564223a22323032372d30312d31305430373a35303a33302e3838353437393434395a222c227365656e223a22323032372d30312d31305430373a35303a33302e3935393034363935385a222c2277617463686564223a747275652c226163746976655f6174223a22323032372d30312d31305430373a35303a33302e3935353038303537315a227d5d2c226c6173745f6964223a31312c226d656d62657273223a7b2231223a7b22736f7572636573223a5b312c322c332c342c352c362c372c382c392c31302c31315d2c226c656674223a747275657d7d7d');


--
-- Data for Name: waits; Type: TABLE DATA; Schema: longshore; Owner: -
--



--
-- Name: entries_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.entries_id_seq', 1, false);


--
-- Name: letter_groups_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.letter_groups_id_seq', 1, true);


--
-- Name: letters_id_seq; Type: SEQUENCE SET; Schema: longshore; Owner: -
--

SELECT pg_catalog.setval('longshore.letters_id_seq', 1, true);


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



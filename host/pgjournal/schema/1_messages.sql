-- SPDX-License-Identifier: Apache-2.0

-- Every change to these tables holds its service's advisory lock. Times are Unix nanoseconds.
--
-- "id + 0" keeps the planner from confusing an index with the primary key, which it does when
-- the statistics are from an empty table.

-- A queue is the copies for one endpoint, or the local retries and dead letters of one
-- subscription. Its row is never deleted. Triggers keep the counts.
CREATE TABLE longshore.queues (
	id           bigint PRIMARY KEY, -- a hash of the names
	service      text NOT NULL,
	local        boolean NOT NULL,
	endpoint     bytea NOT NULL,
	subscription bytea NOT NULL,
	entries      bigint NOT NULL DEFAULT 0,
	parked       bigint NOT NULL DEFAULT 0,
	held         bigint NOT NULL DEFAULT 0,
	lines        bigint NOT NULL DEFAULT 0,
	replayer     integer -- the replica that runs its replays; 0 if that one has crashed
) WITH (fillfactor = 20);
CREATE INDEX queues_service ON longshore.queues (service);

-- Copies and local retries.
CREATE TABLE longshore.entries (
	id           bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	queue        bigint NOT NULL,
	line         bigint,
	due          bigint NOT NULL,
	lease        bigint,          -- when the claim of a copy expires
	size         bigint NOT NULL, -- of the message
	attempt      bigint NOT NULL DEFAULT 0,
	failures     bigint NOT NULL DEFAULT 0,
	owner        integer,         -- the replica that has claimed it
	local        boolean NOT NULL,
	held         boolean NOT NULL DEFAULT false,
	damaged      boolean NOT NULL DEFAULT false,
	recovered    boolean NOT NULL DEFAULT false,
	service      text NOT NULL,
	subscription bytea NOT NULL,
	dedup        bytea,           -- a hash of the key
	key          bytea NOT NULL,
	order_key    bytea NOT NULL DEFAULT '',
	reason       bytea NOT NULL DEFAULT '',
	body         bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 1,
	vacuum_index_cleanup = on, vacuum_truncate = false);
CREATE INDEX entries_due ON longshore.entries (queue, due, (id + 0)) WHERE owner IS NULL AND NOT held AND NOT damaged;
CREATE INDEX entries_claimed ON longshore.entries (queue, lease) WHERE owner IS NOT NULL;
CREATE INDEX entries_line ON longshore.entries (line, (id + 0)) WHERE line IS NOT NULL;
CREATE UNIQUE INDEX entries_dedup ON longshore.entries (dedup) WHERE dedup IS NOT NULL;

-- A line is the entries and dead letters of one order key. Only change_lines writes here.
CREATE TABLE longshore.lines (
	id      bigint PRIMARY KEY, -- a hash of the queue's names and the key
	queue   bigint NOT NULL,
	key     bytea NOT NULL,
	entries bigint NOT NULL,
	letters bigint NOT NULL
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.01, vacuum_truncate = false);
CREATE INDEX lines_key ON longshore.lines (queue, sha256(key));

CREATE TABLE longshore.letter_groups (
	id      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	queue   bigint NOT NULL,
	size    bigint NOT NULL DEFAULT 0,
	last    bigint NOT NULL DEFAULT 0, -- the latest time of any letter that it has held
	pattern bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.05);
CREATE UNIQUE INDEX letter_groups_pattern ON longshore.letter_groups (queue, sha256(pattern));
CREATE INDEX letter_groups_empty ON longshore.letter_groups (size) WHERE size = 0;

CREATE TABLE longshore.letters (
	id         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	queue      bigint NOT NULL,
	group_id   bigint NOT NULL,
	time       bigint NOT NULL,
	size       bigint NOT NULL, -- of the message
	replay     bigint,          -- stays after that replay has ended, so that ending one is cheap
	service    text NOT NULL,
	dedup      bytea NOT NULL UNIQUE, -- a hash of the key, or random
	key        bytea NOT NULL,
	message_id bytea NOT NULL,
	error      bytea NOT NULL,
	details    bytea NOT NULL,  -- dlq.Details as JSON
	message    bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.05);
CREATE INDEX letters_group ON longshore.letters (group_id, (id + 0));
CREATE INDEX letters_time ON longshore.letters (queue, time);
CREATE INDEX letters_replay ON longshore.letters (replay, (id + 0)) WHERE replay IS NOT NULL;

-- The dead letters that are first in a line.
CREATE TABLE longshore.holds (
	letter bigint NOT NULL,
	line   bigint NOT NULL,
	queue  bigint NOT NULL,
	key    bytea NOT NULL
);
CREATE UNIQUE INDEX holds_letter ON longshore.holds (letter, (line + 0));
CREATE INDEX holds_line ON longshore.holds (line);

CREATE TABLE longshore.replays (
	id              bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	queue           bigint NOT NULL,
	service         text NOT NULL,
	requested       bigint NOT NULL,
	rate            double precision NOT NULL,
	trial           bigint NOT NULL,
	keep_going      boolean NOT NULL,
	total           bigint NOT NULL,
	succeeded       bigint NOT NULL,
	failed          bigint NOT NULL,
	pending         bigint NOT NULL,
	starts          bigint NOT NULL,
	failed_in_a_row bigint NOT NULL,
	ended           text, -- 'stopped' or 'cancelled'
	reason          bytea NOT NULL DEFAULT '',
	state           text GENERATED ALWAYS AS (coalesce(ended, CASE WHEN pending > 0 THEN 'running' ELSE 'done' END)) STORED
);
CREATE INDEX replays_running ON longshore.replays (service) WHERE state = 'running';

-- The fingerprints of everything that was imported from SQLite.
CREATE TABLE longshore.imports (fingerprint bytea PRIMARY KEY);

-- held_in returns how many entries of a line have to wait.
CREATE FUNCTION longshore.held_in(entries bigint, letters bigint) RETURNS bigint LANGUAGE sql IMMUTABLE
RETURN entries - (entries > 0 AND letters = 0)::int;

-- change_lines adds to the counts of lines. Entries join a line as held, and only this function
-- decides whether the oldest one is.
CREATE FUNCTION longshore.change_lines(changes longshore.lines[]) RETURNS void LANGUAGE plpgsql STRICT
SET plan_cache_mode = force_generic_plan AS $$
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

CREATE FUNCTION longshore.count_entries() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
	sign int := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
	change record;
BEGIN
	FOR change IN SELECT queue, count(*) AS entries, count(*) FILTER (WHERE failures > 0) AS parked FROM changed GROUP BY 1 LOOP
		UPDATE longshore.queues SET entries = entries + sign * change.entries, parked = parked + sign * change.parked WHERE id = change.queue;
	END LOOP;
	PERFORM longshore.change_lines(array_agg((line, queue, key, sign * n, 0)::longshore.lines))
	FROM (SELECT line, min(queue) AS queue, (array_agg(order_key))[1] AS key, count(*) AS n FROM changed WHERE line IS NOT NULL GROUP BY 1) c;
	RETURN NULL;
END $$;
CREATE TRIGGER count_inserts AFTER INSERT ON longshore.entries REFERENCING NEW TABLE AS changed EXECUTE FUNCTION longshore.count_entries();
CREATE TRIGGER count_deletes AFTER DELETE ON longshore.entries REFERENCING OLD TABLE AS changed EXECUTE FUNCTION longshore.count_entries();

CREATE FUNCTION longshore.count_parked() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	UPDATE longshore.queues SET parked = parked + CASE WHEN new.failures > 0 THEN 1 ELSE -1 END WHERE id = new.queue;
	RETURN NULL;
END $$;
CREATE TRIGGER count_parked AFTER UPDATE OF failures ON longshore.entries
FOR EACH ROW WHEN ((old.failures > 0) <> (new.failures > 0)) EXECUTE FUNCTION longshore.count_parked();

CREATE FUNCTION longshore.count_holds() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	PERFORM longshore.change_lines(array_agg((line, queue, key, 0, CASE TG_OP WHEN 'INSERT' THEN n ELSE -n END)::longshore.lines))
	FROM (SELECT line, min(queue) AS queue, (array_agg(key))[1] AS key, count(*) AS n FROM changed GROUP BY 1) c;
	RETURN NULL;
END $$;
CREATE TRIGGER count_inserts AFTER INSERT ON longshore.holds REFERENCING NEW TABLE AS changed EXECUTE FUNCTION longshore.count_holds();
CREATE TRIGGER count_deletes AFTER DELETE ON longshore.holds REFERENCING OLD TABLE AS changed EXECUTE FUNCTION longshore.count_holds();

-- group_of finds or creates a group. Once the queue has the most groups, it uses the pattern other.
CREATE FUNCTION longshore.group_of(of_queue bigint, wanted bytea, most int, other bytea) RETURNS bigint LANGUAGE plpgsql AS $$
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

CREATE FUNCTION longshore.count_letters() RETURNS trigger LANGUAGE plpgsql AS $$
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
CREATE TRIGGER count_inserts AFTER INSERT ON longshore.letters REFERENCING NEW TABLE AS added EXECUTE FUNCTION longshore.count_letters();
CREATE TRIGGER count_updates AFTER UPDATE ON longshore.letters REFERENCING NEW TABLE AS added OLD TABLE AS removed EXECUTE FUNCTION longshore.count_letters();
CREATE TRIGGER count_deletes AFTER DELETE ON longshore.letters REFERENCING OLD TABLE AS removed EXECUTE FUNCTION longshore.count_letters();

-- claim takes the due entries of a queue, except those in skip, and then followers. Each line
-- gets an equal share of the followers, and what it leaves goes to the later ones.
CREATE FUNCTION longshore.claim(of_queue bigint, replica int, due_by bigint, until bigint, messages bigint, followers bigint, bytes bigint, skip bigint[])
RETURNS bigint[] LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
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

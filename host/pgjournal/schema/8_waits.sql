-- SPDX-License-Identifier: Apache-2.0

-- Replicas would queue behind a wait for this lock, so wait only briefly at a time. The last wait is
-- long enough to interrupt autovacuum.
DO $$ DECLARE
	previous text := current_setting('lock_timeout');
	timeout text;
BEGIN
	FOREACH timeout IN ARRAY ARRAY['100ms', '100ms', '400ms', '2s'] LOOP
		PERFORM set_config('lock_timeout', timeout, true);
		BEGIN
			LOCK longshore.entries;
			PERFORM set_config('lock_timeout', previous, true);
			RETURN;
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			PERFORM pg_sleep(0.4);
		END;
	END LOOP;
	RAISE lock_not_available USING MESSAGE = 'an open transaction has used longshore.entries, or a backup is running: let it end, and migrate again';
END $$;

-- A local retry can await a destination.
ALTER TABLE longshore.entries
	ADD awaits          bigint, -- a hash of the two names; all three are NULL for an ordinary entry
	ADD awaits_endpoint bytea,
	ADD awaits_name     bytea,
	ADD awaits_updates  bigint; -- see clear_awaits

-- Copies use entries_due. "due + 0" keeps the planner from choosing it instead.
CREATE INDEX entries_ordinary ON longshore.entries (queue, (due + 0), (id + 0))
WHERE local AND awaits IS NULL AND owner IS NULL AND NOT held AND NOT damaged;
CREATE INDEX entries_awaiting ON longshore.entries (queue, awaits, (id + 0))
WHERE awaits IS NOT NULL AND owner IS NULL AND NOT held AND NOT damaged;

-- An entry becomes ordinary when it is parked, or when a statement assigns its due time or body without
-- incrementing awaits_updates. That covers "retries run-now", an erasure and an ordinary backoff.
CREATE FUNCTION longshore.clear_awaits() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	new.awaits := NULL;
	new.awaits_endpoint := NULL;
	new.awaits_name := NULL;
	RETURN new;
END $$;
CREATE TRIGGER clear_awaits_of_changed BEFORE UPDATE OF due, body ON longshore.entries
FOR EACH ROW WHEN (new.awaits IS NOT NULL AND new.awaits_updates IS NOT DISTINCT FROM old.awaits_updates) EXECUTE FUNCTION longshore.clear_awaits();
CREATE TRIGGER clear_awaits_of_parked BEFORE UPDATE OF damaged ON longshore.entries
FOR EACH ROW WHEN (new.awaits IS NOT NULL AND new.damaged) EXECUTE FUNCTION longshore.clear_awaits();

-- A wait is the entries of one queue that await the same destination. Only count_waits writes here.
CREATE TABLE longshore.waits (
	queue    bigint NOT NULL,
	awaits   bigint NOT NULL,
	endpoint bytea NOT NULL,
	name     bytea NOT NULL,
	entries  bigint NOT NULL,
	PRIMARY KEY (queue, awaits)
) WITH (fillfactor = 20, vacuum_truncate = false);

-- count_waits runs once for each statement, because a move can change millions of entries.
CREATE FUNCTION longshore.count_waits() RETURNS trigger LANGUAGE plpgsql AS $$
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
CREATE TRIGGER count_wait_inserts AFTER INSERT ON longshore.entries REFERENCING NEW TABLE AS added EXECUTE FUNCTION longshore.count_waits();
CREATE TRIGGER count_wait_updates AFTER UPDATE ON longshore.entries REFERENCING NEW TABLE AS added OLD TABLE AS removed EXECUTE FUNCTION longshore.count_waits();
CREATE TRIGGER count_wait_deletes AFTER DELETE ON longshore.entries REFERENCING OLD TABLE AS removed EXECUTE FUNCTION longshore.count_waits();

-- claim_local is like claim, for local retries. It takes the oldest entries of a wait, or the ordinary
-- due entries if awaited is NULL. A line's followers end before an entry of another wait.
CREATE FUNCTION longshore.claim_local(of_queue bigint, replica int, due_by bigint, awaited bigint, messages bigint, followers bigint, bytes bigint, skip bigint[])
RETURNS bigint[] LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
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

-- The new table and function get the grants of their siblings.
DO $$ DECLARE
	granted record;
BEGIN
	FOR granted IN
		SELECT 'TABLE longshore.waits' AS object, privilege_type, grantee
		FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) WHERE oid = 'longshore.lines'::regclass
		UNION ALL
		SELECT 'FUNCTION longshore.claim_local', privilege_type, grantee
		FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = 'longshore.claim'::regproc
	LOOP
		EXECUTE format('GRANT %s ON %s TO %s', granted.privilege_type, granted.object,
			CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
	END LOOP;
END $$;

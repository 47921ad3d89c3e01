-- Stores the last errors of messages that are about to be requeued. It skips a message whose lease
-- is no longer held, and does not take the group's lock.
--
-- The error is the last element of the message's headers, after the pairs of names and values. Plugins
-- of all versions ignore that element, and delete it with the message. A new column would make the
-- upgrade wait for every open transaction, and old plugins would leave the rows of a new table behind.
CREATE FUNCTION store_errors(ids bigint[], tokens bigint[], errors bytea[]) RETURNS void LANGUAGE plpgsql
-- Version 1 has the reasons for these settings.
SET search_path = longshore_queue, pg_temp SET plan_cache_mode = force_generic_plan
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET enable_tidscan = on
SET jit = off SET max_parallel_workers_per_gather = 0 SET lock_timeout = '1s' AS $$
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

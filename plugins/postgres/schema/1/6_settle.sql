-- Makes the next message of each acked key due, unless it is leased or due already.
--
-- admit asks whether a key has deliveries by scanning it backward. While a snapshot is held, that
-- would visit all of the key's dead rows. A key that runs empty therefore sometimes gets a marker,
-- at which the scan ends.
CREATE FUNCTION release_keys(g groups, acked deliveries[], at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	marker_share CONSTANT float := 0.125;
	marker_lifetime CONSTANT interval := '10 minutes';
BEGIN
	WITH keys AS MATERIALIZED (
		SELECT k.*, next.message_id AS next_id, next.due AS next_due FROM (
			SELECT key, min(run_start) AS first, max(place) AS last, max(message_id) AS id FROM unnest(acked) GROUP BY key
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

-- Applies verdicts to a group's messages, and returns the indexes of those whose leases were still
-- held. A verdict is (a)ck, (e)xtend, (r)equeue or (u)ndo, which also refunds the attempt. If a
-- message has several, the last one counts.
CREATE FUNCTION settle(group_id integer, ids bigint[], tokens bigint[], verdicts "char"[], microseconds bigint[])
RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
	locked record := lock_group(group_id);
	g groups := locked.g;
	c cursors := locked.c;
	at timestamptz := greatest(clock_timestamp(), c.due_from);
	applied bigint[];
	to_ack bigint[];
	to_move bigint[];
	moves bigint[]; -- the indexes of to_move's verdicts
	keyed deliveries[];
BEGIN
	SELECT array_agg(i), array_agg(id) FILTER (WHERE verdicts[i] = 'a'),
		array_agg(id) FILTER (WHERE verdicts[i] <> 'a'), array_agg(i) FILTER (WHERE verdicts[i] <> 'a')
	INTO applied, to_ack, to_move, moves FROM (
		SELECT u.id, max(u.i) AS i FROM unnest(ids, tokens) WITH ORDINALITY u (id, token, i)
		WHERE u.token = (SELECT lease FROM deliveries WHERE message_id = u.id) GROUP BY u.id
	) held;
	IF to_move IS NOT NULL THEN
		UPDATE deliveries SET (due, lease, attempt) = (
			SELECT at + microseconds[i] * interval '1 microsecond', CASE verdicts[i] WHEN 'e' THEN lease END,
				attempt - (verdicts[i] = 'u')::integer
			FROM (SELECT moves[array_position(to_move, message_id)] AS i OFFSET 0) move)
		WHERE message_id = ANY (to_move);
	END IF;
	IF to_ack IS NOT NULL THEN
		WITH gone AS (DELETE FROM deliveries d WHERE message_id = ANY (to_ack) RETURNING d)
		SELECT array_agg(d) INTO keyed FROM gone WHERE (d).key IS NOT NULL;
		DELETE FROM messages WHERE ctid = ANY (ARRAY(
			SELECT (SELECT ctid FROM messages WHERE topic = g.topic AND slot = g.slot AND id = u.id) FROM unnest(to_ack) u (id)));
		c.admitted := c.admitted - cardinality(to_ack);
	END IF;
	IF keyed IS NOT NULL THEN
		PERFORM release_keys(g, keyed, at);
	END IF;
	PERFORM save_cursor(c);
	RETURN applied;
END $$;

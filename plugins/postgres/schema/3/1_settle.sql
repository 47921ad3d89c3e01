-- Applies verdicts to a group's messages, and returns the indexes of those whose leases were still
-- held. A verdict is (a)ck, (e)xtend, (r)equeue or (u)ndo, which also refunds the attempt. If a
-- message has several, the last one counts.
--
-- An undo without a delay keeps the message's place. Claims take deliveries in order of due time and
-- then place, and none is due before the cursor's due_from.
CREATE OR REPLACE FUNCTION settle(group_id integer, ids bigint[], tokens bigint[], verdicts "char"[], microseconds bigint[])
RETURNS bigint[] LANGUAGE plpgsql AS $$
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

-- Returns the number of messages that a group has not reached, and of the others that it has not
-- acked. A large first number is estimated from the IDs, because counting would take too long.
CREATE FUNCTION backlog(group_id integer, OUT unread bigint, OUT admitted bigint) LANGUAGE plpgsql STABLE AS $$
DECLARE
	max_counted CONSTANT integer := 100000;
	g groups := (SELECT x FROM groups x WHERE x.id = group_id);
	c cursors := cursor_of(group_id);
	first bigint;
	last bigint;
BEGIN
	SELECT count(*), min(id), max(id) INTO unread, first, last FROM (
		SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > c.last_id ORDER BY id LIMIT max_counted
	) m;
	IF unread = max_counted THEN
		SELECT max_counted * (id - first + 1.0) / (last - first + 1) INTO unread
		FROM messages WHERE topic = g.topic AND slot = g.slot ORDER BY id DESC LIMIT 1;
	END IF;
	admitted := c.admitted;
END $$;

-- Removes some deduplication IDs that have expired since a time, and expired temporary groups.
-- It returns the time for the next call, and whether that should follow at once.
CREATE FUNCTION sweep(since timestamptz, OUT swept_to timestamptz, OUT more boolean) LANGUAGE plpgsql AS $$
DECLARE
	batch CONSTANT integer := 10000;
	g groups;
BEGIN
	WITH gone AS (
		DELETE FROM dedup_ids WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM dedup_ids WHERE expires_at BETWEEN since AND now() ORDER BY expires_at LIMIT batch FOR UPDATE SKIP LOCKED))
		RETURNING expires_at
	)
	SELECT coalesce(max(expires_at), since), count(*) = batch INTO swept_to, more FROM gone;
	FOR g IN SELECT * FROM groups x WHERE has_expired(x) LIMIT 1 LOOP
		BEGIN
			PERFORM remove_group(g.topic, g.name);
		EXCEPTION WHEN no_data_found THEN -- another replica was faster
		END;
		more := true;
	END LOOP;
END $$;

-- The unacked messages of each group. Messages that wait for a group have no group_name.
CREATE VIEW status AS
SELECT topic, g.name AS group_name, coalesce(m.messages, 0) AS messages, m.oldest, g.seen_at
FROM groups g FULL JOIN (
	SELECT topic, slot, count(*) AS messages, min(published_at) AS oldest FROM messages GROUP BY topic, slot
) m USING (topic, slot);

-- The slots that have messages but no group. It reads only the first message of each slot.
CREATE VIEW unread_slots AS
WITH RECURSIVE firsts AS (
	(SELECT topic, slot, published_at FROM messages ORDER BY topic, slot, id LIMIT 1)
	UNION ALL
	SELECT next.* FROM firsts f, LATERAL (
		SELECT topic, slot, published_at FROM messages WHERE (topic, slot) > (f.topic, f.slot) ORDER BY topic, slot, id LIMIT 1
	) next
)
SELECT * FROM firsts f WHERE NOT EXISTS (SELECT FROM groups g WHERE g.topic = f.topic AND g.slot = f.slot);

-- The groups that no replica has read for a day, and the topics that have waited that long for a group.
CREATE VIEW abandoned AS
SELECT * FROM (
	SELECT topic, name AS group_name, seen_at AS since FROM groups WHERE slot >= 0
	UNION ALL
	SELECT topic, NULL, published_at FROM unread_slots WHERE slot = 0
) unused WHERE since < now() - interval '1 day';

-- Deletes the messages that were committed for a group after its removal.
CREATE FUNCTION remove_leftovers() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	s record;
BEGIN
	FOR s IN SELECT topic, slot FROM unread_slots WHERE slot <> 0 LOOP
		DELETE FROM messages WHERE topic = s.topic AND slot = s.slot;
	END LOOP;
END $$;

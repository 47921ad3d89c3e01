-- Returns the number of messages that a group has not reached, and of the others that it has not
-- acked. A large first number is estimated from the IDs, because counting would take too long.
CREATE OR REPLACE FUNCTION backlog(group_id integer, OUT unread bigint, OUT admitted bigint) LANGUAGE plpgsql STABLE AS $$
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
	-- Claims admit messages beyond the cursor too.
	SELECT unread - count((SELECT true FROM deliveries WHERE message_id = m.id)) INTO unread FROM (
		SELECT id FROM messages WHERE topic = g.topic AND slot = g.slot AND id > c.last_id ORDER BY id LIMIT max_examined()
	) m;
	admitted := c.admitted;
END $$;

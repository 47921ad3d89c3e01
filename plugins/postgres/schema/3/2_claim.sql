-- Leases up to room messages of a group, and returns them in order. more means that another claim
-- may find messages at once. It must be the first write of a READ COMMITTED transaction.
CREATE OR REPLACE FUNCTION claim(
	group_id integer, ordered boolean, room integer, token bigint, hold interval,
	OUT ids bigint[], OUT locations tid[], OUT attempts integer[], OUT more boolean
) LANGUAGE plpgsql AS $$
DECLARE
	locked record := lock_group(group_id);
	g groups := locked.g;
	c cursors := locked.c;
	at timestamptz := greatest(clock_timestamp(), c.due_from);
	due_now deliveries[] := due_deliveries(c, at, room);
	-- Due deliveries are older, so they come first. Reading at least one keeps new messages moving.
	fresh record := next_arrivals(g, c, ordered, at, greatest(room - cardinality(due_now), 1), cardinality(due_now) > 0);
	arrivals arrival[] := fresh.arrivals;
	leased deliveries[] := '{}';
	scheduled_count integer;
BEGIN
	more := fresh.more;
	IF cardinality(due_now) = 0 AND cardinality(arrivals) = 0 AND fresh.last_id = c.last_id AND is_recent(c, at) THEN
		RETURN;
	END IF;
	c.last_id := fresh.last_id;
	c.snapshot := fresh.snapshot;
	c.horizon := pg_current_xact_id();
	c.server_start := pg_postmaster_start_time();
	c.due_from := at;
	IF cardinality(due_now) = room THEN
		c.due_from := (due_now[room]).due;
		more := true;
	END IF;
	IF cardinality(due_now) > 0 THEN
		scheduled_count := (SELECT count(*) FROM unnest(due_now) WHERE scheduled);
		c.admitted := c.admitted - scheduled_count;
		arrivals := end_waits(g, due_now) || arrivals;
		leased := lease_due(g, due_now, at, room, token, at + hold);
		-- Further deliveries may be due. A new message would overtake them if it got the room that the keys have left.
		IF cardinality(due_now) = room THEN
			room := least(room, cardinality(leased) + scheduled_count);
		END IF;
	END IF;
	IF cardinality(arrivals) > 0 THEN
		leased := leased || admit(g, arrivals, c.last_place, ordered, at, room - cardinality(leased), token, at + hold);
		c.last_place := c.last_place + cardinality(arrivals);
		c.admitted := c.admitted + cardinality(arrivals);
	END IF;
	PERFORM save_cursor(c);
	SELECT array_agg(message_id), array_agg(location), array_agg(attempt) INTO ids, locations, attempts
	FROM (SELECT * FROM unnest(leased) ORDER BY place) d;
END $$;

-- Reports whether g is a temporary group whose replica has gone. It gets no more messages.
CREATE FUNCTION has_expired(g groups) RETURNS boolean LANGUAGE sql STABLE AS $$
	SELECT g.slot < 0 AND g.seen_at < now() - interval '5 minutes'
$$;

-- Keeps other transactions from adding or removing groups of a topic. Publishers do not take this lock.
CREATE FUNCTION lock_topic(topic text) RETURNS void LANGUAGE sql AS $$
	SELECT pg_advisory_xact_lock('groups'::regclass::integer, hashtext(topic))
$$;

-- Keeps other transactions from changing a group's deliveries, and returns the group with its cursor.
CREATE FUNCTION lock_group(group_id integer, OUT g groups, OUT c cursors) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM pg_advisory_xact_lock('cursors'::regclass::integer, group_id);
	SELECT * INTO g FROM groups WHERE id = group_id;
	IF NOT FOUND THEN
		RAISE no_data_found USING MESSAGE = 'the group has been removed';
	END IF;
	c := cursor_of(group_id);
	c.due_from := least(c.due_from, clock_timestamp()); -- in case the clock was set back
END $$;

CREATE FUNCTION cursor_of(id integer) RETURNS cursors LANGUAGE plpgsql STABLE AS $$
BEGIN
	RETURN (SELECT c FROM cursors c WHERE c.group_id = id ORDER BY c.version DESC LIMIT 1);
END $$;

CREATE FUNCTION save_cursor(c cursors) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	UPDATE cursors SET version = c.version + 1, last_id = c.last_id, snapshot = c.snapshot, horizon = c.horizon,
		server_start = c.server_start, due_from = c.due_from, last_place = c.last_place, admitted = c.admitted
	WHERE group_id = c.group_id AND version = c.version;
END $$;

-- Creates a group unless it exists, and returns whether it did.
CREATE FUNCTION create_group(topic text, name text, temporary boolean DEFAULT false) RETURNS boolean
LANGUAGE plpgsql SET search_path = longshore_queue, pg_temp AS $$
DECLARE
	is_first boolean;
	new_id integer;
BEGIN
	PERFORM check_name('topic', topic), check_name('group', name);
	PERFORM lock_topic(topic);
	IF EXISTS (SELECT FROM groups g WHERE g.topic = create_group.topic AND g.name = create_group.name) THEN
		RETURN false;
	END IF;
	is_first := NOT temporary AND NOT EXISTS (SELECT FROM groups g WHERE g.topic = create_group.topic AND g.slot >= 0);
	INSERT INTO groups (topic, name, slot) VALUES (topic, name, CASE WHEN is_first THEN 0 ELSE -1 END) RETURNING id INTO new_id;
	UPDATE groups SET slot = CASE WHEN temporary THEN -1 - id ELSE id END WHERE id = new_id AND NOT is_first;
	INSERT INTO cursors (group_id) VALUES (new_id);
	RETURN true;
END $$;

-- Returns the ID of a subscription's group, which it creates if necessary, and records that it is in use.
CREATE FUNCTION join_group(topic text, name text, temporary boolean, OUT group_id integer, OUT created boolean, OUT is_first boolean)
LANGUAGE plpgsql SET search_path = longshore_queue, pg_temp AS $$
DECLARE
	g groups;
BEGIN
	created := false;
	LOOP
		SELECT * INTO g FROM groups WHERE groups.topic = join_group.topic AND groups.name = join_group.name;
		IF FOUND AND has_expired(g) THEN -- it has missed messages, which its replica must learn
			PERFORM remove_group(topic, name);
		ELSIF FOUND THEN
			EXIT;
		END IF;
		created := create_group(topic, name, temporary);
	END LOOP;
	group_id := g.id;
	is_first := g.slot = 0;
	UPDATE groups SET seen_at = now() WHERE id IN (
		SELECT id FROM groups WHERE id = g.id AND seen_at < now() - interval '50 seconds' FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- Removes a group with its unacked messages, and returns their number. With a NULL name, it removes
-- the topic's messages that have no group.
CREATE FUNCTION remove_group(topic text, name text) RETURNS bigint
LANGUAGE plpgsql SET search_path = longshore_queue, pg_temp AS $$
DECLARE
	g groups;
	removed bigint;
BEGIN
	PERFORM lock_topic(topic);
	IF name IS NULL THEN
		DELETE FROM messages m WHERE m.topic = remove_group.topic
			AND m.slot NOT IN (SELECT slot FROM groups WHERE groups.topic = remove_group.topic);
		GET DIAGNOSTICS removed = ROW_COUNT;
		RETURN removed;
	END IF;
	SELECT * INTO g FROM groups WHERE groups.topic = remove_group.topic AND groups.name = remove_group.name;
	IF NOT FOUND THEN
		RAISE no_data_found USING MESSAGE =
			format('the topic %s has no group %s: see the view longshore_queue.status', to_json(topic), to_json(name));
	END IF;
	PERFORM lock_group(g.id);
	DELETE FROM groups WHERE id = g.id;
	DELETE FROM cursors WHERE group_id = g.id;
	DELETE FROM deliveries WHERE group_id = g.id;
	DELETE FROM messages m WHERE m.topic = g.topic AND m.slot = g.slot;
	GET DIAGNOSTICS removed = ROW_COUNT;
	RETURN removed;
END $$;

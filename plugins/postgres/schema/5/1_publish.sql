-- Stores messages in order for each group of a topic, and returns whether any was not a duplicate.
-- The arrays have one element for each message. Those of headers are literals of bytea[].
--
-- A delay of zero leaves not_before NULL. A claim that began before this_time would otherwise take the
-- message for a delayed one, which has no order.
CREATE OR REPLACE FUNCTION store(
	topic text, payloads bytea[], headers text[], keys bytea[], delays interval[], dedup_ids bytea[], notify boolean
) RETURNS boolean LANGUAGE plpgsql
SET search_path = longshore_queue, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
	this_xid xid8 := pg_current_xact_id(); -- before any message ID, which late_arrivals relies on
	this_time timestamptz := clock_timestamp();
	slots integer[];
	fresh bigint[];
	stored boolean;
BEGIN
	PERFORM check_name('topic', topic);
	slots := ARRAY(SELECT g.slot FROM groups g WHERE g.topic = store.topic AND NOT has_expired(g));
	IF NOT 0 <= ANY (slots) THEN
		slots := slots || 0;
	END IF;
	IF cardinality(array_remove(dedup_ids, NULL)) > 0 THEN
		fresh := first_uses(topic, dedup_ids);
	END IF;
	INSERT INTO messages (xid, published_at, not_before, key, slot, topic, headers, payload)
	SELECT this_xid, this_time, CASE WHEN this_time + m.delay > this_time THEN this_time + m.delay END,
		hashtextextended(encode(nullif(m.key, ''), 'hex'), 0), unnest(slots), store.topic, m.headers::bytea[], m.payload
	FROM unnest(payloads, headers, keys, delays, dedup_ids) WITH ORDINALITY m (payload, headers, key, delay, dedup_id, i)
	WHERE m.dedup_id IS NULL OR m.i = ANY (fresh)
	ORDER BY m.i;
	stored := FOUND;
	IF stored AND notify THEN
		PERFORM notify_readers(topic);
	END IF;
	RETURN stored;
END $$;

CREATE FUNCTION check_name(kind text, name text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF name IS NULL OR octet_length(name) NOT BETWEEN 1 AND 255 OR name ~ '[\x01-\x1f\x7f]' THEN
		RAISE invalid_parameter_value USING MESSAGE =
			format('invalid %s name %s: use 1 to 255 bytes, without control characters', kind, to_json(left(name, 300)));
	END IF;
END $$;

-- Records deduplication IDs, and returns the indexes of those that are not duplicates.
CREATE FUNCTION first_uses(topic text, ids bytea[]) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
	prefix bytea := convert_to(topic, 'UTF8') || '\x00'::bytea;
	indexes bigint[];
BEGIN
	WITH given AS (
		SELECT substr(sha256(prefix || u.id), 1, 16) AS digest, min(u.i) AS i
		FROM unnest(ids) WITH ORDINALITY u (id, i) WHERE u.id IS NOT NULL GROUP BY 1
	), added AS (
		-- The order prevents deadlocks. A duplicate locks its row, which is a write, so its commit
		-- also waits until a synchronous standby has the original.
		INSERT INTO dedup_ids AS d
		SELECT digest, clock_timestamp() + interval '10 minutes' FROM given ORDER BY digest
		ON CONFLICT (digest) DO UPDATE SET expires_at = excluded.expires_at WHERE d.expires_at < clock_timestamp()
		RETURNING d.digest
	)
	SELECT array_agg(first) INTO indexes FROM (
		SELECT min(i) AS first FROM (SELECT digest, i FROM given UNION ALL SELECT digest, NULL FROM added) either
		GROUP BY digest HAVING count(*) = 2
	) both_sides;
	RETURN indexes;
END $$;

-- Wakes the replicas that wait for a topic. PostgreSQL commits notifying transactions one at a
-- time, so only one of a topic's concurrent publishers notifies. Polling finds the other messages.
-- The lock changes each second, so that a long transaction does not keep it from the others.
CREATE FUNCTION notify_readers(topic text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF pg_try_advisory_xact_lock('messages'::regclass::integer, hashtext(topic || date_trunc('second', clock_timestamp())) & 1023) THEN
		IF pg_notification_queue_usage() < 0.5 THEN -- a full queue would fail the commit
			PERFORM pg_notify('longshore_queue', topic);
		END IF;
	END IF;
END $$;

-- Stores messages in order for each group of a topic, and returns whether any was not a duplicate.
-- The arrays have one element for each message. Those of headers are literals of bytea[].
CREATE FUNCTION store(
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
	SELECT this_xid, this_time, this_time + m.delay, hashtextextended(encode(nullif(m.key, ''), 'hex'), 0),
		unnest(slots), store.topic, m.headers::bytea[], m.payload
	FROM unnest(payloads, headers, keys, delays, dedup_ids) WITH ORDINALITY m (payload, headers, key, delay, dedup_id, i)
	WHERE m.dedup_id IS NULL OR m.i = ANY (fresh)
	ORDER BY m.i;
	stored := FOUND;
	IF stored AND notify THEN
		PERFORM notify_readers(topic);
	END IF;
	RETURN stored;
END $$;

-- Publishes a message when the caller's transaction commits. A bytea payload is stored as it is,
-- and any other as UTF-8 text. It returns false for a duplicate.
CREATE FUNCTION publish(
	topic text, payload anycompatible, key text DEFAULT NULL, headers jsonb DEFAULT NULL,
	delay interval DEFAULT NULL, dedup_id text DEFAULT NULL, notify boolean DEFAULT true
) RETURNS boolean LANGUAGE plpgsql SET search_path = longshore_queue, pg_temp AS $$
DECLARE
	max_bytes CONSTANT integer := 16 << 20;
	max_headers CONSTANT integer := 1000; -- the time to build the list is quadratic
	body bytea;
	list bytea[] := '{}';
	size bigint;
	header record;
BEGIN
	IF pg_typeof(payload) = 'bytea'::regtype THEN
		body := payload;
	ELSE
		body := convert_to(payload::text, 'UTF8');
	END IF;
	IF body IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the payload is NULL: pass '''' for an empty one';
	ELSIF jsonb_typeof(headers) <> 'object' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'the headers are not a JSON object: pass one such as {"type": "order.paid"}';
	END IF;
	IF key IS NOT NULL THEN
		headers := coalesce(headers, '{}') || jsonb_build_object('partition-key', key);
	END IF;
	size := octet_length(body);
	FOR header IN SELECT * FROM jsonb_each_text(headers) h (name, value) LOOP
		IF header.name = '' OR header.value IS NULL THEN
			RAISE invalid_parameter_value USING MESSAGE =
				format('the header %s has no name or a null value: remove it', to_json(header.name));
		ELSIF cardinality(list) = 2 * max_headers THEN
			RAISE program_limit_exceeded USING MESSAGE = format('the message has over %s headers: move them to the payload', max_headers);
		ELSIF lower(header.name) = 'partition-key' THEN
			key := header.value;
		END IF;
		list := list || convert_to(header.name, 'UTF8') || convert_to(header.value, 'UTF8');
		size := size + octet_length(header.name) + octet_length(header.value);
	END LOOP;
	IF size > max_bytes THEN
		RAISE program_limit_exceeded USING MESSAGE =
			format('the message has %s bytes, above the limit of %s: publish a reference to the data instead', size, max_bytes);
	END IF;
	RETURN store(topic, ARRAY[body], ARRAY[list::text], ARRAY[convert_to(key, 'UTF8')], ARRAY[delay],
		ARRAY[convert_to(nullif(dedup_id, ''), 'UTF8')], notify);
END $$;

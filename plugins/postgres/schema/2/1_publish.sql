-- Wakes the replicas that wait for a topic. PostgreSQL commits notifying transactions one at a
-- time, so only one of the schema's concurrent publishers notifies. Replicas poll soon after any
-- notification, which finds the other messages.
-- The lock changes each second, so that a long transaction does not keep it from the others.
CREATE OR REPLACE FUNCTION notify_readers(topic text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF pg_try_advisory_xact_lock('messages'::regclass::integer, (extract(epoch FROM clock_timestamp())::bigint & 1023)::integer) THEN
		IF pg_notification_queue_usage() < 0.5 THEN -- a full queue would fail the commit
			PERFORM pg_notify('longshore_queue', topic);
		END IF;
	END IF;
END $$;

-- Adds the forms of publish that take a key of any type, or headers of type json. publish_bytes makes
-- a driver bind its payload as bytea, where publish would get text.
--
-- A call without typed headers fits both json and jsonb. PostgreSQL prefers text to varchar, so the
-- type of the topic keeps such a call from being ambiguous.
DO $$
DECLARE
	form record;
BEGIN
	FOR form IN SELECT * FROM (VALUES
		('publish', 'text', 'anycompatible', 'anyelement', 'jsonb'),
		('publish', 'varchar', 'anycompatible', 'anyelement', 'json'),
		('publish', 'varchar', 'anycompatible', 'text DEFAULT NULL', 'json'),
		('publish_bytes', 'text', 'bytea', 'anycompatible DEFAULT NULL::text', 'jsonb'),
		('publish_bytes', 'varchar', 'bytea', 'anycompatible DEFAULT NULL::text', 'json')
	) forms (name, topic, payload, key, headers) LOOP
		EXECUTE format($function$
			CREATE FUNCTION %s(
				topic %s, payload %s, key %s, headers %s DEFAULT NULL,
				delay interval DEFAULT NULL, dedup_id text DEFAULT NULL, notify boolean DEFAULT true
			) RETURNS boolean LANGUAGE plpgsql AS $body$
			BEGIN
				RETURN longshore_queue.publish(topic::text, payload, key::text, headers::jsonb, delay, dedup_id, notify);
			END $body$
		$function$, form.name, form.topic, form.payload, form.key, form.headers);
	END LOOP;
END $$;

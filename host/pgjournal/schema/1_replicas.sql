-- SPDX-License-Identifier: Apache-2.0

-- IF NOT EXISTS would need the CREATE privilege on the database even for an existing schema.
DO $$ BEGIN
	IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'longshore') THEN
		CREATE SCHEMA longshore;
	END IF;
END $$;

CREATE TABLE longshore.migrations (
	version integer PRIMARY KEY,
	oldest  integer NOT NULL, -- the lowest version whose programs work with this one
	applied timestamptz NOT NULL DEFAULT now()
);

-- A replica's ID is the owner of its claims, and the key of an advisory lock.
CREATE TABLE longshore.replicas (
	id      integer GENERATED ALWAYS AS IDENTITY (CYCLE) PRIMARY KEY,
	service text NOT NULL,
	member  bytea NOT NULL, -- its name, endpoints and subscriptions, as JSON
	started timestamptz NOT NULL,
	seen    timestamptz NOT NULL DEFAULT now(),
	dead    boolean NOT NULL DEFAULT false -- its work is being taken over
) WITH (fillfactor = 50);

CREATE TABLE longshore.pauses (
	service      text NOT NULL,
	hash         bigint NOT NULL, -- of the names, which may be too long for an index
	endpoint     bytea NOT NULL,
	subscription bytea NOT NULL,
	paused       boolean NOT NULL,
	version      bigint NOT NULL DEFAULT 1,
	PRIMARY KEY (service, hash)
);

-- A mark whose replica is gone counts as a crash.
CREATE TABLE longshore.crash_marks (
	service text NOT NULL,
	hash    bigint NOT NULL, -- of key
	replica integer NOT NULL,
	key     bytea NOT NULL,
	count   integer NOT NULL,
	crashed timestamptz,
	PRIMARY KEY (service, hash, replica)
);

-- Applications insert here, so it has one index and no counters.
CREATE TABLE longshore.outbox (
	id       bigint GENERATED ALWAYS AS IDENTITY,
	lane     bigint NOT NULL, -- a hash of the destination's name
	due      bigint,          -- Unix nanoseconds; NULL unless it is delayed
	service  text COLLATE "C" NOT NULL,
	endpoint bytea NOT NULL,
	message  bytea NOT NULL,
	PRIMARY KEY (service, endpoint, lane, id)
) WITH (autovacuum_vacuum_scale_factor = 0.01, vacuum_truncate = false);

-- The one replica that publishes an endpoint's outbox. An endpoint gets its row with its first
-- message, so that a service without an outbox does not poll.
CREATE TABLE longshore.relays (
	service  text NOT NULL,
	endpoint bytea NOT NULL,
	owner    integer REFERENCES longshore.replicas ON DELETE SET NULL,
	PRIMARY KEY (service, endpoint)
);

CREATE TABLE longshore.inbox (
	mark    bytea PRIMARY KEY, -- a hash of the service, the subscription and the message's ID
	service text COLLATE "C" NOT NULL,
	expires timestamptz NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0.02);
CREATE INDEX inbox_expires ON longshore.inbox (service, expires);

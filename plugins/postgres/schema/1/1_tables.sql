-- The version of the schema. A plugin that knows "oldest" or a later version can use it.
CREATE TABLE migrations (
	version integer PRIMARY KEY,
	oldest  integer NOT NULL
);

-- A group reads the messages in its slot of a topic. A topic without groups keeps its messages in
-- slot 0, which its first group takes. Other slots are never used twice. Those of temporary
-- groups are negative.
CREATE TABLE groups (
	id      integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	topic   text COLLATE "C" NOT NULL,
	name    text COLLATE "C" NOT NULL,
	slot    integer NOT NULL,
	seen_at timestamptz NOT NULL DEFAULT now(), -- when a replica last ran, to within two minutes
	UNIQUE (topic, name),
	UNIQUE (topic, slot)
);

-- One row for each message and group, until the group acks it. Rows are never updated.
CREATE TABLE messages (
	id           bigint GENERATED ALWAYS AS IDENTITY,
	xid          xid8 NOT NULL, -- the transaction that published it
	published_at timestamptz NOT NULL,
	not_before   timestamptz,
	key          bigint, -- a hash of the partition-key header
	slot         integer NOT NULL,
	topic        text COLLATE "C" NOT NULL,
	headers      bytea[] NOT NULL, -- names and values, alternating
	payload      bytea NOT NULL,
	PRIMARY KEY (topic, slot, id)
);
-- The expression keeps the planner from confusing this index with the primary key.
CREATE INDEX messages_by_xid ON messages (hashtextextended(topic, slot), xid, id);

-- The state of each message that a group has reached. A row with a negative message_id is a
-- marker; see release_keys.
CREATE TABLE deliveries (
	message_id bigint PRIMARY KEY,
	-- When claim should look at the row: at once, after a delay, or when its lease expires.
	-- NULL while it waits behind its key. Each key that has rows has one with a due time.
	due        timestamptz,
	lease      bigint, -- the token of the claim that holds it
	key        bigint, -- NULL if the message is not ordered
	place      bigint NOT NULL, -- the order in which the group reached its messages
	-- The places of the key's messages that were last leased together with this one.
	run_start  bigint NOT NULL,
	run_end    bigint NOT NULL,
	group_id   integer NOT NULL,
	attempt    integer NOT NULL DEFAULT 0,
	location   tid, -- where its message was; see find_message
	scheduled  boolean NOT NULL DEFAULT false -- it joins its key only when it is due
);
CREATE INDEX deliveries_by_due ON deliveries (group_id, due, place) WHERE due IS NOT NULL;
CREATE INDEX deliveries_by_key ON deliveries (group_id, key, place) WHERE key IS NOT NULL;

-- One row for each group. While a snapshot is held, vacuum removes nothing, so every scan starts
-- at a bound from this row instead of at the start of an index. Each update raises the version,
-- so that a backward scan finds the row before its dead predecessors.
CREATE TABLE cursors (
	group_id     integer,
	version      bigint DEFAULT 0,
	-- Each message up to last_id that was visible in the snapshot has been admitted to deliveries.
	-- The others belong to transactions below the horizon.
	last_id      bigint NOT NULL DEFAULT 0,
	snapshot     pg_snapshot,
	horizon      xid8,
	server_start timestamptz, -- of the server that issued those transaction IDs
	due_from     timestamptz NOT NULL DEFAULT '-infinity', -- no delivery is due earlier
	last_place   bigint NOT NULL DEFAULT 0,
	admitted     bigint NOT NULL DEFAULT 0, -- the number of deliveries, without markers
	PRIMARY KEY (group_id, version)
);

CREATE TABLE dedup_ids (
	digest     bytea PRIMARY KEY, -- of the topic and the ID
	expires_at timestamptz NOT NULL
);
CREATE INDEX dedup_ids_by_expiry ON dedup_ids (expires_at);

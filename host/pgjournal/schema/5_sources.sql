-- SPDX-License-Identifier: Apache-2.0

-- The endpoints and subscriptions of each service, which tell the tools where else its messages wait.
CREATE TABLE longshore.sources (
	service      text NOT NULL,
	hash         bigint NOT NULL, -- of the three names, which may be too long for an index
	endpoint     bytea NOT NULL,
	subscription bytea NOT NULL,  -- empty for the endpoint itself
	transport    bytea NOT NULL,  -- an earlier one keeps its rows, because it may still have messages
	recorded     timestamptz NOT NULL DEFAULT now(),
	details      bytea NOT NULL,  -- stored.Source as JSON
	PRIMARY KEY (service, hash)
);

-- Replicas refuse to start without privileges on every table, so the new one gets those of another.
DO $$ DECLARE
	granted record;
BEGIN
	FOR granted IN SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
		FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) WHERE oid = 'longshore.pauses'::regclass
	LOOP
		EXECUTE format('GRANT %s ON longshore.sources TO %s', granted.privilege_type, granted.role);
	END LOOP;
END $$;

-- SPDX-License-Identifier: Apache-2.0

-- The brokers and groups of each service, which tell the tools where else its messages wait, and its moves.
CREATE TABLE longshore.sources (
	service text PRIMARY KEY,
	record  bytea NOT NULL -- sources.Record as JSON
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

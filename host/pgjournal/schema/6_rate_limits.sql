-- SPDX-License-Identifier: Apache-2.0

-- The token buckets of shared rate limits. A missing row is a full bucket.
CREATE TABLE longshore.rate_limits (
	service text,
	name    text,
	tokens  double precision NOT NULL, -- negative if replicas have reserved future tokens
	updated timestamptz NOT NULL,
	PRIMARY KEY (service, name)
);

-- Replicas refuse to start without privileges on every table, so the new one gets those of another.
DO $$ DECLARE
	granted record;
BEGIN
	FOR granted IN SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
		FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) WHERE oid = 'longshore.pauses'::regclass
	LOOP
		EXECUTE format('GRANT %s ON longshore.rate_limits TO %s', granted.privilege_type, granted.role);
	END LOOP;
END $$;

-- SPDX-License-Identifier: Apache-2.0

-- A database may revoke EXECUTE from PUBLIC, so the function that version 4 added gets the grants of another.
DO $$ DECLARE
	role_id oid;
BEGIN
	FOR role_id IN
		SELECT grantee FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = 'longshore.claim'::regproc
		EXCEPT
		SELECT grantee FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = 'longshore.cancel_scheduled'::regproc
	LOOP
		EXECUTE format('GRANT EXECUTE ON FUNCTION longshore.cancel_scheduled TO %s', CASE role_id WHEN 0 THEN 'PUBLIC' ELSE role_id::regrole::text END);
	END LOOP;
END $$;

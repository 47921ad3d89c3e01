-- Gives each function that an upgrade has added the grants of a sibling, because a database may revoke
-- EXECUTE from PUBLIC. A function whose name starts with publish follows publish, and any other follows
-- claim. A new function that publishers need must therefore have such a name.
DECLARE
	first_publish CONSTANT regprocedure := 'publish(text, anycompatible, text, jsonb, interval, text, boolean)';
	added record;
	role_id oid;
BEGIN
	FOR added IN
		SELECT oid::regprocedure AS id, CASE WHEN starts_with(proname, 'publish') THEN first_publish::oid ELSE 'claim'::regproc::oid END AS sibling
		FROM pg_proc
		WHERE pronamespace = 'longshore_queue'::regnamespace AND (
			oid <> ALL (old_functions)
			-- The upgrade to version 2 was released without this rule.
			OR actual = 2 AND proname IN ('publish', 'publish_bytes', 'max_examined', 'next_arrivals', 'is_recent', 'poll'))
	LOOP
		FOR role_id IN
			SELECT grantee FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = added.sibling
			EXCEPT
			SELECT grantee FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = added.id
		LOOP
			EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', added.id, CASE role_id WHEN 0 THEN 'PUBLIC' ELSE role_id::regrole::text END);
		END LOOP;
		IF NOT has_function_privilege('public', added.sibling, 'EXECUTE') THEN
			EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', added.id);
		END IF;
	END LOOP;
END;

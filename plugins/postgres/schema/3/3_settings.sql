-- A replaced function loses its settings. Version 1 has their reasons.
DO $$
DECLARE
	entry regproc;
BEGIN
	FOREACH entry IN ARRAY '{claim, settle}'::regproc[] LOOP
		EXECUTE format('ALTER FUNCTION %s SET search_path = longshore_queue, pg_temp SET plan_cache_mode = force_generic_plan
			SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET enable_tidscan = on
			SET jit = off SET max_parallel_workers_per_gather = 0', entry);
	END LOOP;
END $$;

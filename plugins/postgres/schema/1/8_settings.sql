-- These tables are often almost empty when they are analyzed, and large a moment later. The
-- functions that replicas call therefore leave the planner only index scans, and plan once.
DO $$
DECLARE
	entry regproc;
BEGIN
	FOREACH entry IN ARRAY '{claim, read, settle, backlog, sweep, remove_leftovers}'::regproc[] LOOP
		EXECUTE format('ALTER FUNCTION %s SET search_path = longshore_queue, pg_temp SET plan_cache_mode = force_generic_plan
			SET enable_seqscan = off SET enable_bitmapscan = off SET enable_indexscan = on SET enable_tidscan = on
			SET jit = off SET max_parallel_workers_per_gather = 0', entry);
	END LOOP;
END $$;

-- read takes the size of the headers from their storage, so they must not be compressed.
ALTER TABLE messages ALTER headers SET STORAGE EXTERNAL;

-- Most rows live for milliseconds, so a share of the live ones is a poor measure for vacuum.
-- Truncation would need a lock that stops readers and publishers.
ALTER TABLE messages SET (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false, toast.vacuum_truncate = false);
ALTER TABLE deliveries SET (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false);
ALTER TABLE cursors SET (vacuum_truncate = false);
ALTER TABLE dedup_ids SET (vacuum_truncate = false);

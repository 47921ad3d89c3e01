// SPDX-License-Identifier: Apache-2.0

package pgclient

// ServerStartSQL is an expression for the server's start time, which changes at each restart or failover.
const ServerStartSQL = "(extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint"

// FlushCommitSQL makes a transaction wait for the disk even if synchronous_commit is off. It adds no
// wait for a standby, which may have been absent for a long time without anybody noticing.
const FlushCommitSQL = "set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'local'), true)"

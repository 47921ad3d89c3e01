// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// standbyName matches a name in synchronous_standby_names. It also matches keywords such as ANY, and the
// standby count, which is harmless.
var standbyName = regexp.MustCompile(`"[^"]*"|[^\s,()"]+`)

// replication is the part of the primary's replication status that any role can read. The states in
// pg_stat_replication need a privilege, so standbys are recognised by their names.
type replication struct {
	synchronousNames  string
	synchronousCommit string
	receivers         []string // the application names of all WAL receivers
	standbys          []string // the names in receivers, except logical subscribers and backup tools
}

// read queues the query that fills r. A WAL receiver that is connected to a database is a logical subscriber.
func (r *replication) read(b *pgx.Batch) {
	b.Queue(`SELECT current_setting('synchronous_standby_names'), current_setting('synchronous_commit'), array_agg(application_name),
		array_agg(application_name) FILTER (WHERE application_name !~ '^(pg_basebackup|pg_receivewal|barman_)'
			AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = r.pid AND datid IS NOT NULL))
		FROM pg_stat_replication r`).QueryRow(scanInto(&r.synchronousNames, &r.synchronousCommit, &r.receivers, &r.standbys))
}

// warning returns a warning if commits are confirmed before they reach a standby, and otherwise "".
func (r *replication) warning() string {
	const loss = ", so a failover to the standby can lose acked messages and reorder others (key order needs a synchronous standby): "
	switch {
	case r.synchronousNames == "" && len(r.standbys) == 0:
		return ""
	case r.synchronousNames == "":
		return "synchronous_standby_names is empty" + loss + "set it on the primary, unless the standby is never promoted"
	case r.synchronousCommit == "off" || r.synchronousCommit == "local":
		return "synchronous_commit is " + r.synchronousCommit + loss + "set it to on for the service's role"
	case r.lacksStandby():
		return "synchronous_standby_names matches no connected standby, so every commit waits: start the standby, or correct its application_name"
	case len(r.standbys) > 0 && !slices.ContainsFunc(r.standbys, r.isSynchronous):
		return "synchronous_standby_names matches only a backup tool or a logical subscriber" + loss + "name the standby there"
	}
	return ""
}

// lacksStandby reports whether every commit waits for a standby that is not connected.
func (r *replication) lacksStandby() bool {
	waits := r.synchronousNames != "" && r.synchronousCommit != "off" && r.synchronousCommit != "local"
	return waits && !slices.ContainsFunc(r.receivers, r.isSynchronous)
}

// checkStandby records whether heartbeats fail because a standby is missing. Their error shows only a timeout.
func (d *database) checkStandby(ctx context.Context, view *shared.View) {
	var r replication
	d.standbyMissing.Store(view.Err != nil && d.transact(ctx, 0, r.read) == nil && r.lacksStandby())
}

func (r *replication) isSynchronous(applicationName string) bool {
	return slices.ContainsFunc(standbyName.FindAllString(r.synchronousNames, -1), func(name string) bool {
		name = strings.Trim(name, `"`)
		return name == "*" || strings.EqualFold(name, applicationName)
	})
}

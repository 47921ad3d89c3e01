// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/plugin/probe"
)

// checkPostgres checks the connection and schema of a PostgreSQL journal, and lists its
// replicas. It neither migrates the schema nor registers as a replica.
func (r *Report) checkPostgres(ctx context.Context, c storage.Config, timeout time.Duration, names configuredNames, view probe.View) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	j, err := postgres.Open(ctx, c.WithoutMigration())
	if errors.Is(err, pgjournal.ErrNeedsMigration) && c.Migrate {
		r.Add("journal", "the PostgreSQL schema will be created or updated at startup", postgres.CheckMigration(ctx, c))
		return
	}
	if err != nil {
		r.Add("journal", "", err)
		return
	}
	admin := operator.Of(j.Admin()).Replicated
	replicas, warnings, err := j.Check(ctx)
	if err == nil {
		r.checkSources(ctx, admin.Sources(), names.brokers)
		err = r.checkOrphans(ctx, admin, names)
	}
	if err == nil {
		err = r.checkOutbox(ctx, admin, names)
	}
	if err == nil {
		err = r.checkInbox(ctx, admin, view)
	}
	err = errors.Join(err, j.Close())
	r.Add("journal", "service "+c.Service+" in PostgreSQL", err)
	if err != nil {
		return
	}
	for _, text := range warnings {
		r.Warn("journal", text)
	}
	var running []string
	for _, replica := range replicas {
		// Report.Text escapes other control characters, but keeps line breaks.
		running = append(running, strings.ReplaceAll(replica.Name, "\n", " "))
	}
	r.Add("replicas", cmp.Or(strings.Join(running, ", "), "none is running"), nil)
}

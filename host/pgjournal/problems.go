// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// Problems is like journal.Admin.Problems, for all live replicas.
func (a admin) Problems(ctx context.Context) ([]host.Problem, error) {
	var replicas []shared.Replica
	if err := a.d.transact(ctx, 0, func(b *pgx.Batch) { a.d.readReplicas(b, &replicas) }); err != nil {
		return nil, a.d.wrapError(err)
	}
	var reports []diagnosis.Report
	for _, r := range replicas {
		reports = append(reports, diagnosis.Decode(r.Name, r.Problems))
	}
	return diagnosis.List(reports), nil
}

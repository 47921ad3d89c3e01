// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"fmt"
)

// Service implements operator.Replicated.
func (a admin) Service() string { return a.d.service }

// Services implements operator.Replicated.
func (a admin) Services(ctx context.Context) (names, others []string, _ error) {
	if err := a.read(ctx, func() (err error) {
		names, others, err = listServices(ctx, a.d.pool)
		return err
	}); err != nil {
		return nil, nil, fmt.Errorf("list the services: %w", err)
	}
	return names, others, nil
}

func listServices(ctx context.Context, pool *pool) (names, others []string, err error) {
	// The table sources also lists a stopped service whose messages are all still on the broker.
	senders := "SELECT service FROM longshore.relays UNION SELECT service FROM longshore.sources UNION " +
		servicesIn("longshore.outbox") + " UNION " + servicesIn("longshore.scheduled")
	query := `WITH known AS (SELECT service FROM longshore.queues UNION SELECT service FROM longshore.replicas)
		SELECT ARRAY(SELECT service FROM known ORDER BY 1), ARRAY(` + senders + ` EXCEPT SELECT service FROM known ORDER BY 1)`
	err = pool.QueryRow(ctx, query).Scan(&names, &others)
	return names, others, err
}

// servicesIn returns a query for the services in a large table. Unlike DISTINCT, it reads only one
// index entry for each.
func servicesIn(table string) string {
	return `(WITH RECURSIVE found (service) AS (
			SELECT min(service) FROM ` + table + `
			UNION ALL
			SELECT (SELECT min(service) FROM ` + table + ` WHERE service > f.service) FROM found f WHERE f.service IS NOT NULL
		) SELECT service FROM found WHERE service IS NOT NULL)`
}

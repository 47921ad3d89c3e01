// SPDX-License-Identifier: Apache-2.0

//go:build integration && history

package compat_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// gatewayFile is the start of a service file for the routes of the recorded gateway.
const gatewayFile = `
journal: {path: %[1]q}
endpoints:
  local: {transport: postgres, settings: {url: %[2]q}}
  down: {transport: postgres, settings: {url: %[2]q}}
  slow: {transport: postgres, settings: {url: %[2]q}}
defaults: {retry: local, max_attempts: 3, dead_letter: {store: true}}
subscriptions:
`

// checkRolledBackGateway runs an earlier release on a backlog that the manual's command has converted.
func checkRolledBackGateway(t *testing.T, programs string) {
	url := postgres.New(t, "fsync=off").Database(t)
	service := fmt.Sprintf(gatewayFile, rollBackGateway(t), url)
	for _, r := range routes {
		service += r.subscriptionYAML()
	}
	startReplica(t, programs, service)

	q := openQueue(t, url)
	all := fmt.Sprintf("(%d)", len(routes)*len(sensors)*storedReadings)
	waittest.Until(t, "every reading is forwarded", func() bool { return q.rows("SELECT count(*) FROM longshore_queue.messages") == all })
	for _, r := range routes {
		for _, sensor := range sensors {
			rows, err := q.pool.Query(t.Context(), "SELECT payload FROM longshore_queue.messages WHERE topic = $1 ORDER BY id", r.topic(sensor))
			check(t, err)
			payloads, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
			check(t, err)
			var got []string
			for _, payload := range payloads {
				if strings.Contains(string(payload), " "+sensor) {
					got = append(got, string(payload))
				}
			}
			r.wantReadings(t, got, sensor, storedReadings)
		}
	}
}

// subscriptionYAML returns the route as a line of a service file.
func (r route) subscriptionYAML() string {
	field := "name"
	if r.template {
		field = "name_template"
	}
	order := ""
	if r.ordered {
		order = ", by_key: partition-key, keep_order: true"
	}
	return fmt.Sprintf("  - {from: local, name: %s, options: {group: gateway}, forward: {to: %s, %s: %q}%s}\n",
		r.name, r.uplink, field, r.topic("{header:partition-key}"), order)
}

// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestQueryModeInTheURLWins(t *testing.T) {
	for mode, want := range map[string]pgx.QueryExecMode{
		"cache_statement": pgx.QueryExecModeCacheStatement,
		"cache_describe":  pgx.QueryExecModeCacheDescribe,
		"simple_protocol": pgx.QueryExecModeSimpleProtocol,
	} {
		c, err := parse("postgres://h/d?default_query_exec_mode=" + mode)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.ConnConfig; got.DefaultQueryExecMode != want || got.Tracer != nil {
			t.Errorf("%s: got %v with the tracer %v, want %v and none", mode, got.DefaultQueryExecMode, got.Tracer, want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package cli

import (
	"crypto/rand"
	"testing"

	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// The shops share a database, so a command that reaches beyond its own service fails too.
func TestOperationsOnPostgres(t *testing.T) {
	url := postgres.New(t, "fsync=off").Database(t)
	testOperations(t, func(*testing.T) storage.Config {
		return storage.Config{Postgres: url, Service: "shop-" + rand.Text(), Migrate: true}
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package cli

import (
	"crypto/rand"
	"testing"

	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// All subtests share one database, so this also catches a command that changes another service's data.
func TestOperationsOnPostgres(t *testing.T) {
	url := postgres.New(t, "fsync=off").Database(t)
	testOperations(t, func(*testing.T) storage.Config {
		return storage.Config{Postgres: url, Service: "shop-" + rand.Text(), Migrate: true}
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package docs_test

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestRecipesOnPostgres(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	if err := programtest.BuildInto(bin, "./cmd/longshore", "./plugins/postgres/longshore-transport-postgres"); err != nil {
		t.Fatal(err)
	}
	url := postgres.New(t, "fsync=off").URL("postgres")
	const script = `PATH='%s':"$PATH" DATABASE_URL='%s' go test -vet=off -tags postgres -run OnPostgres -timeout=2m`
	run(t, newScheduledModule(t), fmt.Sprintf(script, bin, url), "PASS")
}

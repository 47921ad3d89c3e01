// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package docs_test

import (
	"os"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

const debeziumImports = `package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/schemaregistry"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)
`

func TestDebeziumGuide(t *testing.T) {
	t.Parallel()
	blocks := codeBlocks(t, filetest.Text(t, "../../docs/guides/change-data-capture.md"), "go")
	dir := newModule(t, debeziumImports+strings.Join(blocks, ""))
	if err := os.CopyFS(dir, os.DirFS("testdata/debezium")); err != nil {
		t.Fatal(err)
	}
	url := postgres.New(t, "fsync=off").URL("postgres")
	// Run outside UTC, so that the test catches a timestamp that is wrongly stored as local time.
	run(t, dir, "TZ=EST5EDT DATABASE_URL='"+url+"' go test -vet=off -timeout=2m", "PASS")
}

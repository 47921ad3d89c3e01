// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

const recipeImports = `package recipes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/google/uuid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)
`

// scheduledImports begins a _test.go file, because the code in scheduled-messages.md includes a test.
const scheduledImports = `package recipes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	cron "github.com/netresearch/go-cron"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/service"
)
`

const watermillHeader = `package before

import (
	"encoding/json"
	"time"

	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/google/uuid"
)

type OrderPaid struct{ Order int64 }
type Shipment struct{ Order int64 }
`

func TestRecipes(t *testing.T) {
	t.Parallel()
	watermill := codeBlocks(t, filetest.Text(t, "../../docs/guides/watermill.md"), "go")

	t.Run("code does what the pages say", func(t *testing.T) {
		code := recipeImports + strings.Join(watermill[1:], "")
		for _, page := range []string{"outage.md", "key-order.md", "consumer-group.md", "other-frameworks.md"} {
			code += strings.Join(codeBlocks(t, filetest.Text(t, "../../docs/guides/"+page), "go"), "")
		}
		dir := newScheduledModule(t) // one module for all pages, because each link takes seconds
		writeFile(t, dir, "main.go", code)
		if err := os.CopyFS(dir, os.DirFS("testdata/recipes")); err != nil {
			t.Fatal(err)
		}
		run(t, dir, "go test -vet=off -cpu 1", "PASS") // hours of fake time pass faster on one thread
	})
	t.Run("watermill handler compiles", func(t *testing.T) {
		dir := t.TempDir()
		writeFile(t, dir, "before.go", watermillHeader+watermill[0])
		// Only the benchmark's module depends on watermill.
		run(t, "../../bench/watermill", "go build '"+dir+"/before.go'")
	})
	t.Run("Kubernetes page shows the shop's files", func(t *testing.T) {
		page := filetest.Text(t, "../../docs/guides/kubernetes.md")
		for language, file := range map[string]string{"dockerfile": "Dockerfile", "yaml": "kubernetes.yaml"} {
			if !strings.Contains(filetest.Text(t, "../../examples/shop/deploy/"+file), codeBlocks(t, page, language)[0]) {
				t.Errorf("the %s block differs from examples/shop/deploy/%s", language, file)
			}
		}
	})
}

// newScheduledModule returns a module with the code of scheduled-messages.md and its tests. The cron
// parser's version comes from test/thirdparty, so that the main module does not require it.
func newScheduledModule(t *testing.T) string {
	t.Helper()
	dir := newModule(t, "package recipes\n")
	blocks := codeBlocks(t, filetest.Text(t, "../../docs/guides/scheduled-messages.md"), "go")
	writeFile(t, dir, "guide_test.go", scheduledImports+strings.Join(blocks, ""))
	if err := os.CopyFS(dir, os.DirFS("testdata/scheduled")); err != nil {
		t.Fatal(err)
	}
	parser := regexp.MustCompile(`github\.com/netresearch/go-cron \S+`).FindString(filetest.Text(t, "../thirdparty/go.mod"))
	writeFile(t, dir, "go.mod", filetest.Text(t, dir+"/go.mod")+"require "+parser+"\n")
	writeFile(t, dir, "go.sum", filetest.Text(t, "../../go.sum")+filetest.Text(t, "../thirdparty/go.sum"))
	return dir
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestEventsGuideCompiles(t *testing.T) {
	t.Parallel()
	const declarations = `package shop

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/host"
)

type OrderPlaced struct{ OrderID, Item string }
type OrderCancelled struct{ OrderID string }

var reserve, release func(context.Context, string) error
`
	snippets := codeBlocks(t, filetest.Text(t, "../../docs/reference/events.md"), "go")
	run(t, newModule(t, declarations+strings.Join(snippets, "")), "go build")
}

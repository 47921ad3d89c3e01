// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestEraseGuideCompiles(t *testing.T) {
	t.Parallel()
	const imports = `package shop

import (
	"context"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/journal"
)
`
	run(t, newModule(t, imports+codeBlocks(t, filetest.Text(t, "../../docs/guides/erase.md"), "go")[0]), "go build")
}

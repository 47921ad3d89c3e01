// SPDX-License-Identifier: Apache-2.0

package docs_test

import "testing"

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
	run(t, newModule(t, imports+codeBlocks(t, readFile(t, "../../docs/guides/erase.md"), "go")[0]), "go build")
}

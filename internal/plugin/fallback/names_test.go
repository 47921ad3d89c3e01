// SPDX-License-Identifier: Apache-2.0

package fallback_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

// mayNameTransports lists the directories whose code may name a transport. The test skips them.
var mayNameTransports = []string{
	"internal/plugin/fallback", "internal/testkit", "cmd/longshore/internal/demo", "cmd/longshore/internal/genreference",
}

// otherMeanings lists, by file, the string literals that equal a transport's name but mean something else.
var otherMeanings = map[string][]string{
	"cmd/longshore/internal/cli/shell_flags.go":  {"file"},                             // --file
	"cmd/longshore/internal/config/schema.go":    {"postgres", "postgres", "postgres"}, // the journal's setting
	"cmd/longshore/internal/config/variables.go": {"file"},                             // ${file:...}
	"internal/base/osfile/osfile.go":             {"file"},                             // SQLite's URL scheme
}

// ownDatabase lists the only file that may import a transport. It needs one for the queue in a journal's database.
var ownDatabase = map[string][]string{"cmd/longshore/internal/shell/brokers.go": {"github.com/longshore-go/longshore/plugins/postgres"}}

func TestHostKnowsTransportsByNameOnlyThroughTheTable(t *testing.T) {
	module := os.DirFS("../../..")
	visit := func(path string, _ fs.DirEntry, err error) error {
		if slices.Contains(mayNameTransports, path) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(module, path)
		if got := transportsIn(source); !slices.Equal(got, slices.Concat(otherMeanings[path], ownDatabase[path])) {
			t.Errorf("%s names the transports %q; use a capability, or a field of the plugin's description", path, got)
		}
		return err
	}
	for _, dir := range []string{"cmd", "core", "host", "internal", "internal/testkit/memory", "pluginapi"} {
		if err := fs.WalkDir(module, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
}

// transportsIn returns the string literals that are a bundled transport's name or import path.
func transportsIn(source []byte) (found []string) {
	bundled := strings.Split(process.BundledNames, ", ")
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for {
		_, kind, literal := s.Scan()
		if kind == token.EOF {
			return found
		}
		text, _ := strconv.Unquote(literal) // text is empty unless the token is a quoted literal
		if slices.Contains(bundled, text) || strings.HasPrefix(text, process.Module+"/plugins/") {
			found = append(found, text)
		}
	}
}

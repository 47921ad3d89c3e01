// SPDX-License-Identifier: Apache-2.0

package imports_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// These tests check the claims that SECURITY.md makes about hamba/avro.
const (
	hambaAvro    = "github.com/hamba/avro/v2"
	pulsarClient = "github.com/apache/pulsar-client-go"
	pulsarPlugin = module + "plugins/pulsar"
)

func TestOnlyThePulsarPluginLinksHambaAvro(t *testing.T) {
	all, err := imports()
	if err != nil {
		t.Fatal(err)
	}
	for pkg, imported := range all {
		for _, dep := range imported {
			var allowed bool
			switch {
			case strings.HasPrefix(dep, hambaAvro):
				allowed = strings.HasPrefix(pkg, hambaAvro) || strings.HasPrefix(pkg, pulsarClient)
			case strings.HasPrefix(dep, pulsarClient):
				allowed = strings.HasPrefix(pkg, pulsarClient) || strings.HasPrefix(pkg, pulsarPlugin)
			case dep == pulsarPlugin:
				allowed = strings.HasPrefix(pkg, pulsarPlugin)
			default:
				continue
			}
			if !allowed {
				t.Errorf("%s imports %s; see SECURITY.md", pkg, dep)
			}
		}
	}
}

func TestThePulsarPluginNeverCallsHambasDecoder(t *testing.T) {
	files := token.NewFileSet()
	err := filepath.WalkDir("../../plugins/pulsar", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if call, ok := node.(*ast.CallExpr); ok && mayDecodeAvro(call) {
				t.Errorf("%s: this call may reach the decoder of hamba/avro; see SECURITY.md", files.Position(call.Pos()))
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// mayDecodeAvro recognizes the Pulsar client's decoding methods by their names and numbers of
// arguments. Checking types would require compiling the client.
func mayDecodeAvro(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	switch method.Sel.Name {
	case "GetSchemaValue", "CreateTableView", "Validate":
		return len(call.Args) == 1
	case "Decode":
		return len(call.Args) == 2
	}
	return false
}

func TestTheAvroAssessmentCoversTheRequiredVersions(t *testing.T) {
	goMod := filetest.Text(t, "../../go.mod")
	assessment := filetest.Text(t, "../../SECURITY.md")
	for _, name := range []string{hambaAvro, pulsarClient} {
		required := regexp.MustCompile(regexp.QuoteMeta(name) + ` (\S+)`).FindStringSubmatch(goMod)
		if required == nil || !strings.Contains(assessment, name+"` "+required[1]) {
			t.Errorf("%s has changed: check which of the client's methods decode Avro, and update SECURITY.md", name)
		}
	}
}

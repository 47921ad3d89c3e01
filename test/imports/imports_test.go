// SPDX-License-Identifier: Apache-2.0

package imports_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/longshore-go/longshore/"

// imports asks go list, once for all tests, what every package of the module and
// below it imports.
var imports = sync.OnceValues(func() (map[string][]string, error) {
	cmd := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}}={{join .Imports ","}}`, "./...")
	cmd.Dir = "../.."
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	all := make(map[string][]string)
	for line := range strings.Lines(string(out)) {
		pkg, list, _ := strings.Cut(strings.TrimSpace(line), "=")
		all[pkg] = strings.Split(list, ",")
	}
	return all, nil
})

// linked lists the packages that those in these folders link, which end in /...
// where those below are meant.
func linked(t *testing.T, folders ...string) []string {
	t.Helper()
	all, err := imports()
	if err != nil {
		t.Fatal(err)
	}
	var deps []string
	seen := make(map[string]bool)
	var add func(pkg string)
	add = func(pkg string) {
		if _, ok := all[pkg]; !ok || seen[pkg] {
			return
		}
		seen[pkg] = true
		deps = append(deps, pkg)
		for _, i := range all[pkg] {
			add(i)
		}
	}
	for _, f := range folders {
		root, below := strings.CutSuffix(module+f, "/...")
		before := len(deps)
		for pkg := range all {
			if pkg == root || below && strings.HasPrefix(pkg, root+"/") {
				add(pkg)
			}
		}
		if len(deps) == before && !seen[root] {
			t.Fatalf("go list knows no package in %s", f)
		}
	}
	return deps
}

// TestWhatAServiceLinks proves that a host and a plugin link no client of any
// transport, no database and no telemetry library.
func TestWhatAServiceLinks(t *testing.T) {
	for _, dep := range linked(t, "host", "host/hosttest", "pluginapi", "pluginapi/inproc") {
		for _, banned := range []string{"zmq", "zeromq", "pulsar", "paho", "mqtt", "sea-streamer", "seastreamer", "sqlite", "pgx", "database/sql", "opentelemetry", "prometheus", module + "plugins/"} {
			if strings.Contains(dep, banned) {
				t.Errorf("%s is linked", dep)
			}
		}
	}
}

// Package service links pgx for its journal, and the Kafka plugin links the AWS SDK for its IAM login.
// The CLI links the PostgreSQL transport, to reach the queues in a journal's database.
func TestOnlyItsPluginLinksATransport(t *testing.T) {
	for banned, folders := range map[string][]string{
		"plugins/sqs$":            {"cmd/longshore"},
		"plugins/(postgres|sqs)$": {"host/...", "plugins/postgres/settings", "plugins/sqs/settings"},
		"pgx":                     {"plugins/postgres/settings"},
		"github.com/aws/":         {"cmd/longshore", "host/...", "pluginapi/...", "plugins/sqs/settings"},
		"service/(sqs|sns)$":      {"plugins/kafka/..."},
	} {
		deps := linked(t, folders...)
		if i := slices.IndexFunc(deps, regexp.MustCompile(banned).MatchString); i >= 0 {
			t.Errorf("one of %v links %s", folders, deps[i])
		}
	}
}

// The exception is the handling of connection strings, which must be the journal's. That package may
// therefore use nothing of the host, the SDK or the protocol.
func TestThePostgresAndSQSPluginsUseOnlyWhatAThirdPartyCan(t *testing.T) {
	const pgclient = module + "internal/client/pgclient"
	all, err := imports()
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range linked(t, "plugins/postgres/...", "plugins/sqs/...") {
		for _, i := range all[pkg] {
			if strings.HasPrefix(pkg, module+"plugins/") && strings.HasPrefix(i, module) && strings.Contains(i, "/internal") && i != pgclient {
				t.Errorf("%s imports %s", pkg, i)
			}
			if pkg == pgclient && strings.HasPrefix(i, module) && i != module+"internal/text/redact" {
				t.Errorf("%s imports %s", pkg, i)
			}
		}
	}
}

func TestOnlyItsUsersLinkTheSchemaRegistry(t *testing.T) {
	const registry = module + "host/schemaregistry"
	all, err := imports()
	if err != nil {
		t.Fatal(err)
	}
	private := regexp.MustCompile(`^` + registry + `|twmb/avro|franz-go/pkg/sr|bufbuild/protocompile`)
	for pkg, imported := range all {
		if pkg == pulsarPlugin { // it checks Avro payloads, and must not use its client's decoder for that
			imported = slices.DeleteFunc(slices.Clone(imported), func(dep string) bool { return dep == "github.com/twmb/avro" })
		}
		if i := slices.IndexFunc(imported, private.MatchString); i >= 0 && !private.MatchString(pkg) {
			t.Errorf("%s imports %s", pkg, imported[i])
		}
	}
}

// TestOnlyTheDemoLinksABroker proves that the broker of longshore demo is in no
// plugin and no library.
func TestOnlyTheDemoLinksABroker(t *testing.T) {
	for _, dep := range linked(t, "core/...", "pluginapi/...", "host/...", "plugins/...") {
		if strings.Contains(dep, "mochi-mqtt") {
			t.Errorf("%s is linked", dep)
		}
	}
}

// TestAServiceLinksNoTests proves that what is made for tests is in no service.
func TestAServiceLinksNoTests(t *testing.T) {
	for _, dep := range linked(t, "host") {
		if dep == module+"host/hosttest" || strings.HasPrefix(dep, module+"internal/testkit/memory") {
			t.Errorf("%s is linked", dep)
		}
	}
}

// TestImportsPointOneWay proves core <- pluginapi <- host <- cmd, with plugins
// on pluginapi and core alone, and go-plugin in two packages. Only internal/fate is below core.
func TestImportsPointOneWay(t *testing.T) {
	allowed := map[string][]string{
		"core":      {"core"},
		"pluginapi": {"core", "pluginapi", "internal"},
		"plugins":   {"core", "pluginapi", "plugins"},
		"host":      {"core", "pluginapi", "host", "internal"},
	}
	all, err := imports()
	if err != nil {
		t.Fatal(err)
	}
	for pkg, imported := range all {
		inner, ours := strings.CutPrefix(pkg, module)
		if !ours {
			continue
		}
		top, _, _ := strings.Cut(inner, "/")
		for _, i := range imported {
			// Plugins that break the rules on purpose need it as well.
			user := pkg == module+"internal/plugin/process" || pkg == module+"pluginapi" || strings.HasPrefix(pkg, module+"internal/testkit/testplugin")
			if strings.HasPrefix(i, "github.com/hashicorp/go-plugin") && !user {
				t.Errorf("%s imports %s", pkg, i)
			}
			inner, ours := strings.CutPrefix(i, module)
			to, _, _ := strings.Cut(inner, "/")
			leaf := inner == "internal/base/backoff" || inner == "internal/base/monitor" && top == "plugins" || inner == "internal/client/deadpeer" || (inner == "internal/text/redact" || inner == "internal/client/pgclient") && top == "plugins" || inner == "internal/fate" && top == "core"
			if may, ok := allowed[top]; ours && (pkg == module+"internal/fate" || ok && !slices.Contains(may, to) && !leaf) {
				t.Errorf("%s imports %s", pkg, i)
			}
		}
	}
}

// foreign are packages whose types stand in no exported signature.
var foreign = regexp.MustCompile(`google\.golang\.org/grpc|hashicorp/|/internal/`)

// TestNoForeignTypesAreExported reads what the public packages export: nothing
// of gRPC or of go-plugin, and in core and host nothing of internal packages.
func TestNoForeignTypesAreExported(t *testing.T) {
	for _, pkg := range []string{"core", "pluginapi", "pluginapi/inproc", "host", "host/hosttest"} {
		files, err := filepath.Glob(filepath.Join("../..", filepath.FromSlash(pkg), "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v", pkg, err)
		}
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			names := foreignNames(f)
			for _, d := range f.Decls {
				for _, used := range exported(d) {
					path, ok := names[used]
					if ok && strings.HasPrefix(pkg, "pluginapi") && strings.HasPrefix(path, module) {
						continue // what the host and inproc share is of no use to anybody else
					}
					if ok {
						t.Errorf("%s exports a type of %s", name, path)
					}
				}
			}
		}
	}
}

// foreignNames maps the names under which a file imports foreign packages.
func foreignNames(f *ast.File) map[string]string {
	names := make(map[string]string)
	for _, i := range f.Imports {
		path := strings.Trim(i.Path.Value, `"`)
		if !foreign.MatchString(path) {
			continue
		}
		name := path[strings.LastIndex(path, "/")+1:]
		if i.Name != nil {
			name = i.Name.Name
		}
		names[name] = path
	}
	return names
}

// exported lists the packages whose names the exported part of a declaration
// uses.
func exported(d ast.Decl) []string {
	var out []string
	use := func(n ast.Node) {
		if n == nil {
			return
		}
		ast.Inspect(n, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok {
				if x, ok := s.X.(*ast.Ident); ok {
					out = append(out, x.Name)
				}
			}
			return true
		})
	}
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && receiverExported(d) {
			use(d.Type)
		}
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() {
					useType(s.Type, use)
				}
			case *ast.ValueSpec:
				if s.Names[0].IsExported() {
					use(s.Type)
				}
			}
		}
	}
	return out
}

// receiverExported reports whether d is a function, or a method of an exported
// type.
func receiverExported(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	found := false
	ast.Inspect(d.Recv.List[0].Type, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok && !found {
			found = id.IsExported()
			return false
		}
		return true
	})
	return found
}

// useType uses the exported part of a type.
func useType(t ast.Expr, use func(ast.Node)) {
	s, ok := t.(*ast.StructType)
	if !ok {
		use(t)
		return
	}
	for _, f := range s.Fields.List {
		if len(f.Names) == 0 || f.Names[0].IsExported() {
			use(f.Type)
		}
	}
}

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

// imports maps every package of the module, and every dependency, to its imports. It runs go list once.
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

// linked returns the packages in the given folders, with all their dependencies. A folder that ends
// in /... includes its subfolders.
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

func TestHostAndSDKLinkNoBrokerDatabaseOrTelemetryLibrary(t *testing.T) {
	for _, dep := range linked(t, "host", "host/hosttest", "pluginapi") {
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
		"pulsar-client-go":        {"cmd/longshore", "host/...", "pluginapi/...", "plugins/pulsar/settings"},
		"service/(sqs|sns)$":      {"plugins/kafka/..."},
	} {
		deps := linked(t, folders...)
		if i := slices.IndexFunc(deps, regexp.MustCompile(banned).MatchString); i >= 0 {
			t.Errorf("one of %v links %s", folders, deps[i])
		}
	}
}

// The plugins may import only one internal package, pgclient, which parses connection strings for the journal too.
// pgclient itself must not import the host, the SDK or the protocol.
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
		if pkg == module+"plugins/pulsar" { // the plugin validates Avro payloads with twmb/avro
			imported = slices.DeleteFunc(slices.Clone(imported), func(dep string) bool { return dep == "github.com/twmb/avro" })
		}
		if i := slices.IndexFunc(imported, private.MatchString); i >= 0 && !private.MatchString(pkg) {
			t.Errorf("%s imports %s", pkg, imported[i])
		}
	}
}

// The MQTT broker that longshore demo embeds must not be linked into any plugin or library.
func TestOnlyTheDemoLinksABroker(t *testing.T) {
	for _, dep := range linked(t, "core/...", "pluginapi/...", "host/...", "plugins/...") {
		if strings.Contains(dep, "mochi-mqtt") {
			t.Errorf("%s is linked", dep)
		}
	}
}

func TestHostLinksNoTestKit(t *testing.T) {
	for _, dep := range linked(t, "host") {
		if dep == module+"host/hosttest" || strings.HasPrefix(dep, module+"internal/testkit/memory") {
			t.Errorf("%s is linked", dep)
		}
	}
}

// Imports follow core <- pluginapi <- host <- cmd, and plugins import only pluginapi and core. Only two
// packages import go-plugin. The engine, internal/fate, imports no more than core does.
func TestImportsPointOneWay(t *testing.T) {
	allowed := map[string][]string{
		"core":      {"core"},
		"pluginapi": {"core", "pluginapi", "internal"},
		"plugins":   {"core", "pluginapi", "plugins"},
		"host":      {"core", "pluginapi", "host", "internal"},
	}
	alsoAllowed := map[string][]string{
		"core": {"internal/text/term"},
		"plugins": {
			"internal/base/backoff", "internal/base/gctune", "internal/base/loglimit", "internal/base/monitor",
			"internal/base/filelock", "internal/base/osfile", "internal/base/syserr", // these hide how Windows differs
			"internal/client/deadpeer", "internal/client/pgclient", "internal/text/redact",
		},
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
		if inner == "internal/fate" {
			top = "core"
		}
		for _, i := range imported {
			// The faulty test plugins need go-plugin too.
			user := pkg == module+"internal/plugin/process" || pkg == module+"pluginapi" || strings.HasPrefix(pkg, module+"internal/testkit/testplugin")
			if strings.HasPrefix(i, "github.com/hashicorp/go-plugin") && !user {
				t.Errorf("%s imports %s", pkg, i)
			}
			inner, ours := strings.CutPrefix(i, module)
			to, _, _ := strings.Cut(inner, "/")
			if may, ok := allowed[top]; ours && ok && !slices.Contains(may, to) && !slices.Contains(alsoAllowed[top], inner) {
				t.Errorf("%s imports %s", pkg, i)
			}
		}
	}
}

// foreign matches the packages whose types must not appear in an exported signature.
var foreign = regexp.MustCompile(`google\.golang\.org/grpc|hashicorp/|/internal/`)

// No public package may export a type of gRPC or go-plugin. Nor may core or host export internal types.
func TestNoForeignTypesAreExported(t *testing.T) {
	for _, pkg := range []string{"core", "pluginapi", "host", "host/hosttest"} {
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
					if ok && pkg == "pluginapi" && strings.HasPrefix(path, module) {
						continue // pluginapi exposes internal types only for the host and inproc to share
					}
					if ok {
						t.Errorf("%s exports a type of %s", name, path)
					}
				}
			}
		}
	}
}

// foreignNames maps a file's local names for foreign packages to their import paths.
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

// exported returns the names of the packages that the exported parts of a declaration refer to.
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

// useType visits the exported fields of a struct type, or the whole of any other type.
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

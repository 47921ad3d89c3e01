// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/golden"
)

// compiled returns the schema, ready to validate.
func compiled(t *testing.T) *jsonschema.Schema {
	t.Helper()
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(Schema()))
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("config.schema.json", doc); err != nil {
		t.Fatal(err)
	}
	s, err := c.Compile("config.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The checked-in config.schema.json matches the schema generated from the structs.
func TestSchemaIsFresh(t *testing.T) {
	golden.Compare(t, "../../config.schema.json", Schema())
}

// Every service file in the repository loads and is valid against the schema.
func TestServiceFilesFitTheSchema(t *testing.T) {
	schema := compiled(t)
	files := serviceFiles(t)
	if len(files) < 2 {
		t.Fatalf("got %v, want at least the two in testdata", files)
	}
	for _, path := range files {
		t.Run(path, func(t *testing.T) {
			text := filetest.Read(t, path)
			if _, err := Parse(path, text, environment); err != nil {
				t.Error(err)
			}
			var v any
			if err := yaml.Unmarshal(text, &v); err != nil {
				t.Fatal(err)
			}
			if err := schema.Validate(asJSON(v)); err != nil {
				t.Error(err)
			}
		})
	}
}

// asJSON converts the map keys of decoded YAML to strings, as editors do with numeric
// keys.
func asJSON(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = asJSON(v[i])
		}
	case map[string]any:
		for k := range v {
			v[k] = asJSON(v[k])
		}
	case map[any]any:
		out := make(map[string]any, len(v))
		for k, e := range v {
			out[fmt.Sprint(k)] = asJSON(e)
		}
		return out
	}
	return v
}

// serviceFiles lists the service files of testdata, examples and documentation.
func serviceFiles(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/good/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"examples/*/*.yaml", "cmd/longshore/testdata/*/*.yaml"} {
		more, err := filepath.Glob(filepath.Join("../../../..", pattern))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, more...)
	}
	return files
}

// The JSON schema rejects the same files as the loader, except for errors that a schema cannot express, such
// as conflicts between fields, duplicate keys, aliases and environment variables.
func TestSchemaRefusesBadFiles(t *testing.T) {
	schema := compiled(t)
	loaderAlone := []string{
		"aliases", "backoff", "durations", "endpoint-twice", "environment", "exec-misuse", "journal-backoff", "merge", "missing-endpoint",
		"publish-window-empty", "service-defaults", "settings-values", "syntax", "tabs", "two-documents", "two-stdio",
	}
	files, err := filepath.Glob("testdata/bad/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		name := filepath.Base(path[:len(path)-len(".yaml")])
		if slices.Contains(loaderAlone, name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			text := filetest.Read(t, path)
			var v any
			if err := yaml.Unmarshal(text, &v); err != nil {
				return // invalid YAML never reaches the schema
			}
			if err := schema.Validate(asJSON(v)); err == nil {
				t.Errorf("the schema accepts %s, which the loader rejects", path)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"encoding/json"
	"os"
	"strings"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// schemaCache holds parsed schemas, so that equal ones share a producer.
type schemaCache map[settings.Schema]lib.Schema

// load returns the library's form of s, or nil if s is nil.
func (c schemaCache) load(s *settings.Schema) (lib.Schema, error) {
	if s == nil {
		return nil, nil
	}
	if schema, ok := c[*s]; ok {
		return schema, nil
	}
	definition := s.Definition
	if s.File != "" {
		data, err := os.ReadFile(s.File)
		if err != nil {
			f := fault.Permanent(core.FaultInvalid, "%v", err)
			f.Diagnostics = []core.Diagnostic{{Path: "schema.file", Fix: "use a readable file"}}
			return nil, f
		}
		definition = strings.TrimSpace(string(data))
	}
	schema, err := parseSchema(s.Type, definition)
	if err != nil {
		return nil, err
	}
	if len(c) >= maxCached {
		clear(c)
	}
	c[*s] = schema
	return schema, nil
}

func parseSchema(kind, definition string) (schema lib.Schema, err error) {
	switch kind {
	case settings.SchemaJSON:
		schema, err = lib.NewJSONSchemaWithValidation(definition, nil)
	case settings.SchemaAvro:
		schema, err = lib.NewAvroSchemaWithValidation(definition, nil)
	case settings.SchemaProtobuf:
		schema, err = lib.NewProtoSchemaWithValidation(definition, nil)
	default:
		if err = json.Unmarshal([]byte(definition), new(map[string]any)); err == nil {
			schema, err = lib.NewSchema(lib.ProtoNative, []byte(definition), nil)
		}
	}
	if err != nil {
		f := fault.Permanent(core.FaultInvalid, "invalid %s schema: %.200q", kind, err)
		f.Diagnostics = []core.Diagnostic{{Path: "schema", Fix: "use the definition from the topic's schema registry"}}
		return nil, f
	}
	// Restore the original definition. The broker could mistake the library's rewritten form for a new version.
	schema.GetSchemaInfo().Schema = definition
	return schema, nil
}

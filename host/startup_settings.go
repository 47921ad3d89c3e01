// SPDX-License-Identifier: Apache-2.0

package host

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/plugin/schemacheck"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
	"github.com/longshore-go/longshore/pluginapi"
)

// noSettings is the encoding of absent settings.
const noSettings = "{}"

// encodeSettings encodes v as a JSON object with secrets in clear text. A nil v gives
// an empty object.
func encodeSettings(v any) ([]byte, error) {
	if v == nil {
		return []byte(noSettings), nil
	}
	b, err := pluginapi.EncodeSettings(v)
	if err != nil {
		return nil, err
	}
	if len(b) == 0 || string(b) == "null" {
		return []byte(noSettings), nil
	}
	return b, nil
}

// convertToSchema re-encodes settings from a service file with the types that the
// schema expects. If v does not come from a service file, the encoding is returned unchanged.
func convertToSchema(v any, encoded, schema []byte) []byte {
	if o, ok := v.(settingvalue.Object); ok {
		if b, err := encodeSettings(o.Convert(schema)); err == nil {
			return b
		}
	}
	return encoded
}

// settingFindings converts diagnostics about settings to findings. prefix, such as
// "settings" or "options", is prepended to their paths.
func settingFindings(base Finding, prefix string, ds []core.Diagnostic) []Finding {
	out := make([]Finding, 0, len(ds))
	for _, d := range ds {
		f := base
		f.Option, f.Message, f.Fix = joinOption(prefix, errtext.Screenful(d.Path)), errtext.Screenful(d.Message), errtext.Screenful(d.Fix)
		out = append(out, f)
	}
	return out
}

func joinOption(prefix, path string) string {
	if path == "" {
		return prefix
	}
	return prefix + "." + path
}

// checkSettings validates a JSON object against a schema. It skips fields that already have
// a finding in the given list, because the transport's own messages are more helpful.
func checkSettings(base Finding, prefix string, schema *schemacheck.Schema, object []byte, known []Finding) []Finding {
	ds, err := schema.Check(object)
	if err != nil {
		return []Finding{brokenSchemaFinding(base, prefix, err)}
	}
	reported := make(map[string]bool, len(known))
	for _, f := range known {
		reported[f.Option] = true
	}
	var out []Finding
	for _, f := range settingFindings(base, prefix, ds) {
		if !reported[f.Option] {
			out = append(out, f)
		}
	}
	return out
}

func brokenSchemaFinding(base Finding, option string, err error) Finding {
	base.Option, base.Message, base.Err = option, err.Error(), err
	base.Fix = "this is a bug in the transport; report it to its author"
	return base
}

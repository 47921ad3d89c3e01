// SPDX-License-Identifier: Apache-2.0

package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

// maxDepth limits the nesting of settings, so that input cannot overflow the stack.
const maxDepth = 64

// parse decodes one JSON value into nil, bool, json.Number, string, []any or
// map[string]any. It rejects duplicate keys, invalid UTF-8 and trailing data.
func parse(raw []byte) (any, []core.Diagnostic) {
	if len(bytes.TrimSpace(raw)) == 0 {
		return map[string]any{}, nil
	}
	if !utf8.Valid(raw) {
		return nil, rootDiagnostic("is not UTF-8", "write it in UTF-8")
	}
	p := parser{dec: json.NewDecoder(bytes.NewReader(raw))}
	p.dec.UseNumber()
	v, err := p.parseValue("", 0)
	if err == nil {
		if _, tokenErr := p.dec.Token(); tokenErr != io.EOF {
			err = fmt.Errorf("unexpected data after the value")
		}
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, rootDiagnostic("is not valid JSON: unexpected end of input", "use one JSON object")
	case err != nil:
		return nil, rootDiagnostic("is not valid JSON: "+err.Error(), "use one JSON object")
	}
	return v, p.diags
}

// CheckObject checks that raw is one JSON object. It allows any fields.
func CheckObject(raw []byte) []core.Diagnostic {
	v, diags := parse(raw)
	if _, ok := v.(map[string]any); !ok && len(diags) == 0 {
		return rootDiagnostic("is not an object", "use one JSON object")
	}
	return diags
}

func rootDiagnostic(message, fix string) []core.Diagnostic {
	return []core.Diagnostic{{Message: message, Fix: fix}}
}

type parser struct {
	dec   *json.Decoder
	diags []core.Diagnostic
}

func (p *parser) parseValue(path string, depth int) (any, error) {
	tok, err := p.dec.Token()
	if err != nil {
		return nil, err
	}
	d, ok := tok.(json.Delim)
	if !ok {
		return tok, nil
	}
	if depth >= maxDepth {
		return nil, fmt.Errorf("more than %d levels deep", maxDepth)
	}
	if d == '[' {
		list := []any{}
		for p.dec.More() {
			v, err := p.parseValue(indexPath(path, len(list)), depth+1)
			if err != nil {
				return nil, err
			}
			list = append(list, v)
		}
		_, err = p.dec.Token()
		return list, err
	}
	object := map[string]any{}
	for p.dec.More() {
		key, err := p.dec.Token()
		if err != nil {
			return nil, err
		}
		name, _ := key.(string)
		v, err := p.parseValue(fieldPath(path, name), depth+1)
		if err != nil {
			return nil, err
		}
		if _, twice := object[name]; twice {
			p.diags = append(p.diags, core.Diagnostic{
				Path: fieldPath(path, name), Message: "is set twice", Fix: "remove the duplicate",
			})
		}
		object[name] = v
	}
	_, err = p.dec.Token()
	return object, err
}

func fieldPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

func indexPath(path string, i int) string { return fmt.Sprintf("%s[%d]", path, i) }

// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/text/charset"
)

// maxJSONSchemaDepth limits the nesting of a JSON schema, because compiling 1,000 levels takes seconds.
const maxJSONSchemaDepth = 128

// jsonSchema is a JSON schema. It describes a single type, so it implements both schema and record.
type jsonSchema struct {
	text, title string
	local       map[reflect.Type]*jsonSchema
}

// jsonReferences serves a schema's references by name, so that no $ref opens a file or a URL.
type jsonReferences []reference

func parseJSON(text string, local map[reflect.Type]*jsonSchema) (*jsonSchema, error) {
	var keywords struct{ Title string }
	err := json.Unmarshal([]byte(text), &keywords)
	if _, malformed := errors.AsType[*json.SyntaxError](err); malformed { // ignore type errors: the literal true is a valid schema
		return nil, fmt.Errorf("parse the JSON schema: %w", err)
	}
	return &jsonSchema{text: text, title: keywords.Title, local: local}, nil
}

// sameJSON reports whether two texts differ only in white space, escapes and the order of members.
func sameJSON(a, b string) bool {
	first, errFirst := jsonschema.UnmarshalJSON(strings.NewReader(a))
	second, errSecond := jsonschema.UnmarshalJSON(strings.NewReader(b))
	return errFirst == nil && errSecond == nil && reflect.DeepEqual(first, second)
}

func (s *jsonSchema) record(body []byte) (record, []byte, error) { return s, body, nil }

func (s *jsonSchema) name() string { return s.title }

func (s *jsonSchema) decode(data []byte, v any) error {
	own := s.local[indirect(reflect.TypeOf(v))]
	if own != nil && own.title != "" && s.title != "" && own.title != s.title {
		return wrongRecord(s.title, own.title)
	}
	if m, ok := v.(proto.Message); ok {
		text, err := charset.Decode(data, "")
		if err != nil {
			return err
		}
		return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, m)
	}
	return charset.Unmarshal(data, "", v, json.Unmarshal)
}

// jsonEncoder returns an encoder that validates each value, because consumers assume that it fits the schema.
func jsonEncoder(id int, src source) (encoder, error) {
	validator, err := compileJSON(src)
	if err != nil {
		return nil, err
	}
	return func(v any) ([]byte, error) {
		data, err := marshalJSON(v)
		if err != nil {
			return nil, err
		}
		document, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
		if err != nil {
			return nil, err
		}
		if err := validator.Validate(document); err != nil {
			return nil, fmt.Errorf("the value does not match schema ID %d: %s", id, errtext.OneLine(err.Error(), errtext.Long))
		}
		return append(frame(id, nil), data...), nil
	}, nil
}

func marshalJSON(v any) ([]byte, error) {
	if m, ok := v.(proto.Message); ok {
		return protojson.Marshal(m)
	}
	return json.Marshal(v)
}

func compileJSON(src source) (*jsonschema.Schema, error) {
	const root = "registry:///root-schema"
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(append(jsonReferences{{root, src.text}}, src.references...))
	c.UseRegexpEngine(func(pattern string) (jsonschema.Regexp, error) {
		if re, err := regexp.Compile(pattern); err == nil {
			return re, nil
		}
		return regexp.Compile("") // accept anything: a pattern that Go lacks, such as lookahead, must not stop publishing
	})
	compiled, err := c.Compile(root)
	if err != nil {
		return nil, fmt.Errorf("compile the JSON schema: %w", err)
	}
	return compiled, nil
}

// Load returns the reference whose name is the longest suffix of location. A relative $ref has
// already been resolved against the $id of its schema.
func (refs jsonReferences) Load(location string) (any, error) {
	if unescaped, err := url.PathUnescape(location); err == nil {
		location = unescaped
	}
	var best reference
	for _, ref := range refs {
		if strings.HasSuffix("/"+location, "/"+strings.TrimLeft(ref.name, "./")) && len(ref.name) > len(best.name) {
			best = ref
		}
	}
	if best.name == "" {
		return nil, fmt.Errorf("%.200q is not among the schema's references; register it as one, or inline it", location)
	}
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(best.text))
	if err != nil {
		return nil, err
	}
	deepest := 0
	walkJSON(document, 1, func(_ map[string]any, depth int) { deepest = max(deepest, depth) })
	if deepest > maxJSONSchemaDepth {
		return nil, fmt.Errorf("the schema has more than %d levels; move some to its definitions", maxJSONSchemaDepth)
	}
	return document, nil
}

// walkJSON visits each object in a decoded document.
func walkJSON(v any, depth int, visit func(object map[string]any, depth int)) {
	switch v := v.(type) {
	case map[string]any:
		visit(v, depth)
		for _, member := range v {
			walkJSON(member, depth+1, visit)
		}
	case []any:
		for _, item := range v {
			walkJSON(item, depth+1, visit)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"slices"
	"strings"
)

// jsonField is a field as encoding/json sees it.
type jsonField struct {
	name   string // the field's name in JSON
	path   string // Go field names, joined with dots through embedded structs
	typ    reflect.Type
	tagged bool
	// optional means that the field is a pointer, is promoted through one, or is tagged omitempty or omitzero.
	optional bool
}

// embeddedStruct is a struct whose fields are promoted to the enclosing struct.
type embeddedStruct struct {
	typ      reflect.Type
	path     string // prefix of its fields' paths; empty or ending in a dot
	optional bool   // it is a pointer, or is promoted through one
}

// jsonFields returns the fields that encoding/json encodes for a struct, including
// promoted ones. If several share a name, the shallowest wins, then the tagged one. If
// that leaves a tie, all are omitted.
func jsonFields(t reflect.Type) []jsonField {
	var out []jsonField
	hidden := make(map[string]bool)
	visited := map[reflect.Type]bool{t: true}
	for level := []embeddedStruct{{typ: t}}; len(level) > 0; {
		var fields embeddingLevel
		for _, e := range level {
			fields.addStruct(e)
		}
		for _, name := range fields.names {
			if f := dominant(fields.fields[name]); f != nil && !hidden[name] {
				out = append(out, *f)
			}
			hidden[name] = true
		}
		level = nil
		for _, e := range fields.inner {
			if !visited[e.typ] {
				level = append(level, e)
			}
		}
		// Mark the types only now. If a type is embedded twice at one depth, both
		// copies must be visited, so that their fields conflict.
		for _, e := range level {
			visited[e.typ] = true
		}
	}
	return out
}

// embeddingLevel collects the fields of all structs at one embedding depth.
type embeddingLevel struct {
	names  []string // in declaration order
	fields map[string][]jsonField
	inner  []embeddedStruct
}

func (level *embeddingLevel) addStruct(e embeddedStruct) {
	if level.fields == nil {
		level.fields = make(map[string][]jsonField)
	}
	for i := range e.typ.NumField() {
		f := e.typ.Field(i)
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		inner := f.Type
		optional := e.optional
		if inner.Kind() == reflect.Pointer {
			inner, optional = inner.Elem(), true
		}
		isEmbedded := f.Anonymous && inner.Kind() == reflect.Struct
		if tag == "-" || !f.IsExported() && !isEmbedded {
			continue
		}
		if isEmbedded && name == "" {
			level.inner = append(level.inner, embeddedStruct{inner, e.path + f.Name + ".", optional})
			continue
		}
		jsonName := name
		if jsonName == "" {
			jsonName = f.Name
		}
		if level.fields[jsonName] == nil {
			level.names = append(level.names, jsonName)
		}
		optional = optional || slices.ContainsFunc(strings.Split(options, ","), isOmitOption)
		level.fields[jsonName] = append(level.fields[jsonName], jsonField{jsonName, e.path + f.Name, f.Type, name != "", optional})
	}
}

func isOmitOption(option string) bool { return option == "omitempty" || option == "omitzero" }

// dominant picks the winner among fields with the same name and depth. It returns nil
// for a tie.
func dominant(fs []jsonField) *jsonField {
	if len(fs) == 1 {
		return &fs[0]
	}
	var named *jsonField
	for i := range fs {
		switch {
		case !fs[i].tagged:
		case named != nil:
			return nil
		default:
			named = &fs[i]
		}
	}
	return named
}

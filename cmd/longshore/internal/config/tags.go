// SPDX-License-Identifier: Apache-2.0

package config

import (
	"math"
	"reflect"
	"strconv"
	"strings"
)

// The values of the format tag.
const (
	formatSize    = "size"
	formatCommand = "command"
)

// field holds the parsed tags of a struct field. The package comment lists them.
type field struct {
	index       []int // index path for reflect.Value.FieldByIndex
	name        string
	required    bool
	alternative string // a field that can replace this required one
	format      string
	env         bool
	doc         string
	enum        []string
	min, max    string
	pattern     string // regexp for a string, a list's strings, or a map's keys
	hint        string // describes the valid values in errors
	defaultText string // describes the default in errors; "" means none
	typ         reflect.Type
}

// fieldsOf returns the fields of struct t that have a json tag.
func fieldsOf(t reflect.Type) []field {
	var fields []field
	for _, sf := range reflect.VisibleFields(t) {
		name, ok := sf.Tag.Lookup("json")
		if !ok {
			continue
		}
		name, _, _ = strings.Cut(name, ",")
		f := field{
			index:       sf.Index,
			name:        name,
			required:    sf.Tag.Get("required") == "true",
			alternative: sf.Tag.Get("unless"),
			format:      sf.Tag.Get("format"),
			env:         t.Field(sf.Index[0]).Tag.Get("env") == "true" || sf.Tag.Get("env") == "true", // the env tag of an embedded struct applies to all its fields
			doc:         sf.Tag.Get("doc"),
			min:         sf.Tag.Get("min"),
			max:         sf.Tag.Get("max"),
			pattern:     sf.Tag.Get("like"),
			hint:        sf.Tag.Get("as"),
			defaultText: sf.Tag.Get("without"),
			typ:         sf.Type,
		}
		if enum := sf.Tag.Get("enum"); enum != "" {
			f.enum = strings.Split(enum, ",")
		}
		fields = append(fields, f)
	}
	return fields
}

func names(fields []field) []string {
	out := make([]string, len(fields))
	for i, f := range fields {
		out[i] = f.name
	}
	return out
}

// element returns the field for the elements of f's list or map. A map's pattern
// applies to its keys, so its elements do not inherit it.
func (f field) element() field {
	if f.typ.Kind() == reflect.Map || f.typ.Elem().Kind() != reflect.String {
		f.pattern, f.hint = "", ""
	}
	f.typ = f.typ.Elem()
	return f
}

// intRange returns the inclusive range of an integer field.
func (f field) intRange() (lowest, highest int64) {
	lowest, _ = strconv.ParseInt(f.min, 10, 64)
	highest, err := strconv.ParseInt(f.max, 10, 64)
	switch {
	case err == nil:
	case f.typ.Kind() == reflect.Int32:
		highest = math.MaxInt32
	default:
		highest = math.MaxInt64
	}
	return lowest, highest
}

// describeDefault describes the value that applies if the field is omitted.
func (f field) describeDefault() string {
	if f.defaultText == "" {
		return "none"
	}
	return f.defaultText
}

// SPDX-License-Identifier: Apache-2.0

// Package schema validates and decodes transport settings. [Of] derives a [Type] from a
// tagged struct. The Type checks JSON input, binds it to the struct, redacts it for
// logs and describes itself as JSON Schema 2020-12. [Encode] converts a struct back to
// JSON.
package schema

import (
	"encoding"
	"fmt"
	"reflect"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// Kind is the JSON representation of a value.
type Kind uint8

// The kinds.
const (
	Object   Kind = iota // a struct; unknown fields are rejected
	Map                  // a map with string keys
	List                 // a slice
	String               // a string
	Secret               // a string that is never shown
	Duration             // a string such as "1.5s"
	Custom               // a string decoded by UnmarshalText
	Boolean
	Integer
	Number
)

// Type describes one value in the settings.
type Type struct {
	Kind        Kind
	Go          reflect.Type  // the Go type; for a pointer field, the type that it points to
	Fields      []Field       // set if Kind is Object
	Unsupported []Unsupported // set if Kind is Object
	Elem        *Type         // the element type, if Kind is Map or List
	AcceptsList bool          // a String may also be given as a list, which Bind joins with commas
}

// Field is one field of an object.
type Field struct {
	Name     string
	Doc      string
	Index    []int // the field's index path, for reflect.Value.FieldByIndex
	Pointer  bool
	Required bool
	Default  *string
	Limits   Limits
	Type     *Type
}

// Unsupported names a setting that users may expect but that does not exist.
type Unsupported struct {
	Name string
	Fix  string // what to use instead
}

// Limits restricts the values of a field. For strings, lists and maps, Min and Max are
// lengths.
type Limits struct {
	Min, Max *bound
	Enum     []string
}

// Types that are decoded from strings with their own syntax.
var (
	secretType          = reflect.TypeFor[core.Secret]()              //nolint:gochecknoglobals // a constant
	durationType        = reflect.TypeFor[core.Duration]()            //nolint:gochecknoglobals // a constant
	textUnmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]() //nolint:gochecknoglobals // a constant
)

// Of derives a Type from the struct type t. If a field has an unsupported type or
// invalid tags, the error names it.
func Of(t reflect.Type) (*Type, error) {
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("derive schema of %v: want a struct", t)
	}
	st, err := derive(t, nil)
	if err != nil {
		return nil, fmt.Errorf("derive schema of %v: %w", t, err)
	}
	return st, nil
}

// derive returns the Type of t. parents lists the enclosing structs, to detect
// recursion.
func derive(t reflect.Type, parents []reflect.Type) (*Type, error) {
	st := &Type{Go: t}
	switch {
	case t == secretType:
		st.Kind = Secret
		return st, nil
	case t == durationType:
		st.Kind = Duration
		return st, nil
	case reflect.PointerTo(t).Implements(textUnmarshalerType):
		st.Kind = Custom
		return st, nil
	}
	var err error
	switch t.Kind() {
	case reflect.Struct:
		for _, p := range parents {
			if p == t {
				return nil, fmt.Errorf("%v is recursive", t)
			}
		}
		st.Kind = Object
		if st.Fields, err = deriveFields(t, nil, append(parents, t)); err == nil {
			st.Unsupported, err = unsupportedFields(t, st.Fields)
		}
	case reflect.Map:
		if t.Key().Kind() != reflect.String {
			return nil, fmt.Errorf("%v has keys that are not strings", t)
		}
		st.Kind = Map
		st.Elem, err = derive(t.Elem(), parents)
	case reflect.Slice:
		st.Kind = List
		st.Elem, err = derive(t.Elem(), parents)
	case reflect.String:
		st.Kind = String
	case reflect.Bool:
		st.Kind = Boolean
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		if t.PkgPath() == "time" {
			return nil, fmt.Errorf("%v is written as a number; use core.Duration", t)
		}
		st.Kind = Integer
	case reflect.Float32, reflect.Float64:
		st.Kind = Number
	default:
		return nil, fmt.Errorf("%v cannot be a setting", t)
	}
	return st, err
}

// deriveFields returns the fields of a struct, flattening embedded structs.
func deriveFields(t reflect.Type, index []int, parents []reflect.Type) ([]Field, error) {
	var fs []Field
	for sf := range t.Fields() {
		fieldIndex := append(append([]int(nil), index...), sf.Index...)
		name, _, _ := strings.Cut(sf.Tag.Get("json"), ",")
		if name == "-" || !sf.IsExported() && !sf.Anonymous {
			continue
		}
		if sf.Anonymous && name == "" && sf.Type.Kind() == reflect.Struct {
			inner, err := deriveFields(sf.Type, fieldIndex, append(parents, sf.Type))
			if err != nil {
				return nil, err
			}
			fs = append(fs, inner...)
			continue
		}
		f, err := deriveField(sf, fieldIndex, name, parents)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", sf.Name, err)
		}
		fs = append(fs, f)
	}
	seen := make(map[string]bool, len(fs))
	for _, f := range fs {
		if seen[f.Name] {
			return nil, fmt.Errorf("two fields are called %q", f.Name)
		}
		seen[f.Name] = true
	}
	return fs, nil
}

func unsupportedFields(t reflect.Type, supported []Field) ([]Unsupported, error) {
	var out []Unsupported
	for sf := range t.Fields() {
		name, ok := sf.Tag.Lookup("unsupported")
		if !ok {
			continue
		}
		fix := sf.Tag.Get("fix")
		if sf.Name != "_" || name == "" || fix == "" {
			return nil, fmt.Errorf("field %s: tag unsupported needs a name, a blank field and a fix tag", sf.Name)
		}
		for _, f := range supported {
			if f.Name == name {
				return nil, fmt.Errorf("two fields are called %q", name)
			}
		}
		out = append(out, Unsupported{Name: name, Fix: fix})
	}
	return out, nil
}

func deriveField(sf reflect.StructField, index []int, name string, parents []reflect.Type) (Field, error) {
	f := Field{Name: name, Doc: sf.Tag.Get("doc"), Index: index}
	if f.Name == "" {
		f.Name = sf.Name
	}
	t := sf.Type
	if t.Kind() == reflect.Pointer {
		f.Pointer = true
		t = t.Elem()
	}
	var err error
	if f.Type, err = derive(t, parents); err != nil {
		return f, err
	}
	if f.Required, err = boolTag(sf.Tag, "required"); err != nil {
		return f, err
	}
	if f.Type.AcceptsList, err = boolTag(sf.Tag, "list"); err != nil {
		return f, err
	}
	if f.Type.AcceptsList && (f.Type.Kind != String || sf.Tag.Get("enum") != "") {
		return f, fmt.Errorf("tag list applies only to strings without an enum")
	}
	if f.Limits, err = parseLimits(f.Type, sf.Tag); err != nil {
		return f, err
	}
	if def, ok := sf.Tag.Lookup("default"); ok {
		if f.Required {
			return f, fmt.Errorf("tags required and default are mutually exclusive")
		}
		f.Default = &def
		target := reflect.New(f.Type.Go).Elem()
		if ds := bindDefault(&f, target); len(ds) > 0 {
			return f, fmt.Errorf("tag default %q: %s", def, ds[0].Message)
		}
	}
	return f, nil
}

func boolTag(tag reflect.StructTag, name string) (bool, error) {
	value := tag.Get(name)
	if value != "" && value != "true" && value != "false" {
		return false, fmt.Errorf("tag %s is %q: want true or false", name, value)
	}
	return value == "true", nil
}

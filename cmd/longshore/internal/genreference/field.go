// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding"
	"fmt"
	"reflect"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// describeType says what to write in YAML for a field of type t.
func (p page) describeType(t reflect.Type, tag reflect.StructTag) string {
	t = indirect(t)
	switch {
	case p.linkTo(t) != "":
		return p.linkTo(t)
	case t == reflect.TypeFor[core.Duration]():
		return "duration"
	case t == reflect.TypeFor[core.Secret]():
		return "string, hidden in logs"
	case t == reflect.TypeFor[map[string]any](), isObject(t):
		return "object"
	case tag.Get("format") == "size":
		return "size in bytes"
	case tag.Get("list") == "true", tag.Get("format") == "command":
		return "string or list"
	case t.Kind() == reflect.Slice:
		return "list of " + p.describeType(t.Elem(), tag)
	case t.Kind() == reflect.Map:
		return "map of " + p.describeType(t.Elem(), tag)
	case tag.Get("enum") != "":
		return "`" + strings.ReplaceAll(tag.Get("enum"), ",", "` or `") + "`"
	case t.Kind() == reflect.String, isText(t):
		return "string"
	case t.Kind() == reflect.Bool:
		return "boolean"
	case t.Kind() == reflect.Float64:
		return "number"
	}
	return "integer"
}

// describeBounds returns a field's range as a clause that follows its type, or "" if it has none.
func describeBounds(f reflect.StructField) string {
	lowest, highest := f.Tag.Get("min"), f.Tag.Get("max")
	unit := ""
	switch t := indirect(f.Type); {
	case t.Kind() == reflect.String:
		unit = " characters"
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
		unit = " entries"
	}
	switch {
	case lowest != "" && highest != "":
		return fmt.Sprintf(", %s to %s%s", lowest, highest, unit)
	case lowest == "1" && unit != "":
		return ", not empty"
	case lowest != "":
		return ", at least " + lowest + unit
	case highest != "":
		return ", at most " + highest + unit
	}
	return ""
}

// describeDefault says what happens if the field at path is omitted. It returns "" if the tags do not say.
func describeDefault(f reflect.StructField, path string) string {
	switch {
	case f.Tag.Get("required") == "true":
		text := "Required"
		if dot := strings.LastIndex(path, "."); dot >= 0 {
			text += " in `" + path[:dot] + "`"
		}
		if other := f.Tag.Get("unless"); other != "" {
			text += ", unless `" + other + "` is set"
		}
		return text
	case f.Tag.Get("default") != "":
		return "Default: `" + f.Tag.Get("default") + "`"
	case f.Type.Kind() == reflect.Bool:
		return "Default: `false`"
	}
	return ""
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// isText reports whether t parses itself from a string, as time.Time does.
func isText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// isObject reports whether YAML writes t as fields.
func isObject(t reflect.Type) bool { return t.Kind() == reflect.Struct && !isText(t) }

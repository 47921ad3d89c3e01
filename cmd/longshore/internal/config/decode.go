// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// These limits stop YAML aliases from expanding a small file without bound.
const (
	maxNodes = 100_000
	maxDepth = 64
)

// maxSuggestions is the number of problems after which the decoder stops computing
// spelling suggestions. The error shows only the first few problems anyway.
const maxSuggestions = 100

// extensionPrefix marks fields that are ignored, so that they can hold anchors.
const extensionPrefix = "x-"

// decoder decodes YAML nodes into structs and collects the problems it finds.
type decoder struct {
	env        variables
	positions  map[string]Position
	problems   []Problem
	warnings   []Problem
	visited    int
	depth      int
	tooLarge   bool
	incomplete bool // values were skipped, so fields cannot be checked against each other

	lookalikes       []lookalike
	inputUnavailable bool // a secret file or environment variable is missing or unusable

	secrets      map[string]*yaml.Node // the secrets section, from name to file path; nil if the file has none
	secretValues map[string]string
}

func (d *decoder) fail(n *yaml.Node, path, fix, format string, args ...any) {
	if !d.tooLarge { // later errors would be about the values that were skipped
		d.problems = append(d.problems, problemAt(n, path, fix, fmt.Sprintf(format, args...)))
	}
}

func (d *decoder) warn(n *yaml.Node, path, fix, message string) {
	if d.shouldExpand(path) {
		d.warnings = append(d.warnings, problemAt(n, path, fix, message))
	}
}

func problemAt(n *yaml.Node, path, fix, message string) Problem {
	return Problem{Position: Position{max(n.Line, 1), max(n.Column, 1)}, Path: path, Message: message, Fix: fix}
}

// visit counts a node and reports whether the file is still within its limits.
func (d *decoder) visit(n *yaml.Node) bool {
	d.visited++
	if d.visited >= maxNodes || d.depth >= maxDepth {
		d.fail(n, "", "check for a recursive alias", "the file is too large: more than %d values or %d levels of nesting", maxNodes, maxDepth)
		d.tooLarge, d.incomplete = true, true
	}
	return !d.tooLarge
}

// enter visits n and follows an alias. If ok, the caller must call leave.
func (d *decoder) enter(n *yaml.Node) (_ *yaml.Node, ok bool) {
	if !d.visit(n) {
		return n, false
	}
	d.depth++
	return unalias(n), true
}

func unalias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func (d *decoder) leave() { d.depth-- }

// decodeValue decodes n into v, which f describes.
func (d *decoder) decodeValue(n *yaml.Node, path string, v reflect.Value, f field) {
	if _, ok := d.positions[path]; !ok {
		d.positions[path] = Position{Line: n.Line, Column: n.Column}
	}
	n, ok := d.enter(n)
	if !ok {
		return
	}
	defer d.leave()
	if isNull(n) && f.typ != reflect.TypeFor[map[string]any]() {
		d.fail(n, path, "set a value or remove the field", "has no value")
		return
	}
	// exec: VALUE is short for exec: {command: VALUE}.
	if f.typ == reflect.TypeFor[*Exec]() && n.Kind != yaml.MappingNode {
		key := &yaml.Node{Kind: yaml.ScalarNode, Value: "command", Line: n.Line, Column: n.Column}
		n = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{key, n}}
	}
	if f.typ == reflect.TypeFor[*KeepOrder]() && n.Kind != yaml.MappingNode {
		var on bool
		d.decodeScalar(n, path, reflect.ValueOf(&on).Elem(), field{typ: reflect.TypeFor[bool](), hint: "true, false or {hold_on_dead_letter: true}"})
		v.Set(reflect.ValueOf(&KeepOrder{Off: !on}))
		return
	}
	switch {
	case f.format == formatCommand:
		d.decodeCommand(n, path, v)
	case f.typ == reflect.TypeFor[map[string]any]():
		d.decodeFreeForm(n, path, v)
	case f.typ.Kind() == reflect.Pointer:
		v.Set(reflect.New(f.typ.Elem()))
		f.typ = f.typ.Elem()
		d.depth-- // the recursive call enters the same node again
		d.decodeValue(n, path, v.Elem(), f)
		d.depth++
		if f.typ.Kind() == reflect.Struct && n.Kind != yaml.MappingNode {
			v.SetZero() // avoids further errors about its fields
		}
	case f.typ.Kind() == reflect.Struct:
		d.decodeStruct(n, path, v)
	case f.typ.Kind() == reflect.Map:
		d.decodeMap(n, path, v, f)
	case f.typ.Kind() == reflect.Slice:
		d.decodeList(n, path, v, f)
	default:
		d.decodeScalar(n, path, v, f)
	}
}

// eachPair calls the callback for every entry of a mapping, and then for the entries
// that a merge key (<<) adds. If n is not a mapping, it reports a problem with the
// given fix.
func (d *decoder) eachPair(n *yaml.Node, path, fix string, each func(key, value *yaml.Node, path string)) {
	if n.Kind != yaml.MappingNode {
		d.fail(n, path, fix, "is %s", kindOf(n))
		return
	}
	done := map[string]bool{}
	d.eachEntry(n, path, func(key, value *yaml.Node) {
		if done[key.Value] {
			d.visit(key)
			return
		}
		at := join(path, key.Value)
		done[key.Value], d.positions[at] = true, Position{Line: key.Line, Column: key.Column}
		each(key, value, at)
	})
}

// eachEntry yields the entries of a mapping and of those merged into it, in order of
// precedence.
func (d *decoder) eachEntry(n *yaml.Node, path string, yield func(key, value *yaml.Node)) {
	var merged []*yaml.Node
	lines := map[string]int{}
	entries := d.withoutSplitValues(n, path)
	for i := 0; i+1 < len(entries) && !d.tooLarge; i += 2 {
		key, value := entries[i], entries[i+1]
		switch {
		case key.Kind != yaml.ScalarNode || isNull(key) && !isNullType(path, key):
			d.visit(key)
			d.fail(key, path, "use a string key", "a key is %s", kindOf(key))
		case lines[key.Value] != 0:
			d.visit(key)
			d.fail(key, join(path, key.Value), "remove one, or rename it", "is already defined on line %d", lines[key.Value])
		case key.ShortTag() == "!!merge":
			lines[key.Value], merged = key.Line, []*yaml.Node{value}
			if value.Kind == yaml.SequenceNode {
				merged = value.Content
			}
		default:
			lines[key.Value] = key.Line
			yield(key, value)
		}
	}
	for _, alias := range merged {
		m, ok := d.enter(alias)
		if !ok {
			return
		}
		if m.Kind == yaml.MappingNode {
			d.eachEntry(m, path, yield)
		} else {
			d.fail(alias, path, "merge a mapping, as in <<: *name", "cannot merge %s", kindOf(m))
		}
		d.leave()
	}
}

// decodeStruct decodes a mapping with known fields.
func (d *decoder) decodeStruct(n *yaml.Node, path string, v reflect.Value) {
	fields := fieldsOf(v.Type())
	given := map[string]bool{}
	d.eachPair(n, path, "use a mapping with these fields: "+strings.Join(names(fields), ", "), func(key, value *yaml.Node, at string) {
		for _, f := range fields {
			if f.name == key.Value {
				given[f.name] = true
				d.decodeValue(value, at, v.FieldByIndex(f.index), f)
				return
			}
		}
		if !d.visit(key) || strings.HasPrefix(key.Value, extensionPrefix) {
			return
		}
		fix := "remove it"
		if v.Type() == reflect.TypeFor[Defaults]() && isSubscriptionField(key.Value) {
			fix = "move it to a subscription, because it cannot be a default"
		} else if v.Type() == reflect.TypeFor[Handler]() && isSubscriptionField(key.Value) {
			fix = "move it to the subscription, because all types share it"
		} else if v.Type() == reflect.TypeFor[File]() && slices.Contains(names(fieldsOf(reflect.TypeFor[Policy]())), key.Value) {
			fix = "move it to a subscription, or under defaults"
		} else if len(d.problems) < maxSuggestions {
			fix = didYouMean(key.Value, names(fields))
		}
		d.fail(key, at, fix, "unknown field")
	})
	if n.Kind != yaml.MappingNode {
		return
	}
	for _, f := range fields {
		if given[f.name] && given[f.alternative] {
			d.fail(n, join(path, f.name), "keep one of them", "cannot be combined with %s", f.alternative)
		}
		if f.required && !given[f.name] && !given[f.alternative] {
			d.fail(n, join(path, f.name), "add it: "+lowerFirst(f.doc), "is missing")
		}
	}
}

func isSubscriptionField(name string) bool {
	return slices.Contains(names(fieldsOf(reflect.TypeFor[Subscription]())), name)
}

func didYouMean(name string, valid []string) string {
	if s := settingvalue.Nearest(name, valid); s != "" {
		return "did you mean " + s + "?"
	}
	if slices.Contains(valid, "settings") {
		return "remove it, or move a transport setting under settings; valid fields are " + strings.Join(valid, ", ")
	}
	return "remove it; valid fields are " + strings.Join(valid, ", ")
}

// decodeMap decodes a mapping from user-chosen names to structs or strings.
func (d *decoder) decodeMap(n *yaml.Node, path string, v reflect.Value, f field) {
	v.Set(reflect.MakeMap(f.typ))
	if typesPath.MatchString(path) && n.Kind == yaml.MappingNode && len(n.Content) == 0 {
		d.fail(n, path, "add a type, such as order.placed: {exec: ./reserve}", "is empty")
	}
	fix := "use a mapping of name: {...}"
	if f.typ.Elem().Kind() == reflect.String {
		fix = "use a mapping of name: value"
	}
	d.eachPair(n, path, fix, func(key, value *yaml.Node, at string) {
		if !regexp.MustCompile(f.pattern).MatchString(key.Value) {
			d.fail(key, at, "use "+f.hint, "invalid name %q", key.Value)
			return
		}
		e := reflect.New(f.typ.Elem()).Elem()
		d.decodeValue(value, at, e, f.element())
		if e.Kind() != reflect.Pointer || !e.IsNil() {
			v.SetMapIndex(reflect.ValueOf(key.Value), e)
		}
	})
}

func (d *decoder) decodeList(n *yaml.Node, path string, v reflect.Value, f field) {
	if n.Kind != yaml.SequenceNode {
		d.fail(n, path, "use a list, such as [a, b]", "is %s", kindOf(n))
		return
	}
	if f.required && len(n.Content) == 0 {
		d.fail(n, path, "add at least one entry", "is empty")
		return
	}
	out := reflect.MakeSlice(f.typ, len(n.Content), len(n.Content))
	for i, c := range n.Content {
		d.decodeValue(c, path+"["+strconv.Itoa(i)+"]", out.Index(i), f.element())
	}
	v.Set(out)
}

func join(path, step string) string {
	if path == "" {
		return step
	}
	if typesPath.MatchString(path) {
		return path + typeStep(step)
	}
	return path + "." + step
}

// isNull reports whether n is empty, null or ~.
func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// kindOf describes n for an error message, as in "a list".
func kindOf(n *yaml.Node) string {
	if n.Kind == yaml.MappingNode {
		return "a mapping"
	}
	if n.Kind == yaml.SequenceNode {
		return "a list"
	}
	switch n.ShortTag() {
	case "!!null":
		return "empty"
	case "!!int", "!!float":
		return "the number " + n.Value
	case "!!bool":
		return "the boolean " + n.Value
	}
	// Do not quote a value with @ or =, which may be a URL with a password.
	if reference.MatchString(n.Value) && !strings.ContainsAny(n.Value, "@=") {
		return "the value of " + n.Value
	}
	return "a string"
}

// lowerFirst lower-cases a sentence's first letter and drops its period, for use after
// a colon.
func lowerFirst(s string) string {
	return strings.ToLower(s[:1]) + strings.TrimSuffix(s[1:], ".")
}

// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/longshore-go/longshore/internal/spelling"
)

// scalar decodes a text, number or truth value.
func (d *decoder) scalar(n *yaml.Node, path string, v reflect.Value, f field) {
	switch f.typ.Kind() {
	case reflect.Bool:
		if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!bool" {
			d.fail(n, path, "use true or false", "is %s", kindOf(n))
			return
		}
		v.SetBool(n.Value[0] == 't' || n.Value[0] == 'T')
	case reflect.Int32, reflect.Int64:
		d.number(n, path, v, f)
	case reflect.Float64:
		d.fraction(n, path, v, f)
	default:
		d.text(n, path, v, f)
	}
}

// number decodes a whole number.
func (d *decoder) number(n *yaml.Node, path string, v reflect.Value, f field) {
	least, most := f.whole()
	fix := fmt.Sprintf("use an integer from %d to %d", least, most)
	if most == math.MaxInt64 {
		fix = fmt.Sprintf("use an integer of at least %d", least)
	}
	if !f.required {
		fix += ", or omit it for " + f.without()
	}
	var got int64
	if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!int" {
		d.fail(n, path, fix, "is %s", kindOf(n))
		return
	}
	if err := n.Decode(&got); err != nil || got < least || got > most {
		d.fail(n, path, fix, "is %s", kindOf(n))
		return
	}
	v.SetInt(got)
}

// fraction decodes a number that need not be whole.
func (d *decoder) fraction(n *yaml.Node, path string, v reflect.Value, f field) {
	fix := "use a number of at least " + f.min
	if f.max != "" {
		fix = "use a number from " + f.min + " to " + f.max
	}
	var got float64
	if n.Kind != yaml.ScalarNode || (n.ShortTag() != "!!int" && n.ShortTag() != "!!float") {
		d.fail(n, path, fix, "is %s", kindOf(n))
		return
	}
	least, _ := strconv.ParseFloat(f.min, 64)
	most, err := strconv.ParseFloat(f.max, 64)
	if err != nil {
		most = math.MaxFloat64
	}
	if err := n.Decode(&got); err != nil || !(got >= least && got <= most) { // nor is NaN
		d.fail(n, path, fix, "is %s", kindOf(n))
		return
	}
	v.SetFloat(got)
}

// duration decodes a duration written as text.
func (d *decoder) duration(n *yaml.Node, path string, v reflect.Value, f field) {
	const fix = "use a duration such as 250ms, 1.5s or 2m"
	if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!str" {
		d.fail(n, path, fix, "is %s, not a duration", kindOf(n))
		return
	}
	got, err := time.ParseDuration(n.Value)
	if err != nil {
		d.fail(n, path, fix, "%q is not a duration", n.Value)
		return
	}
	if least, _ := time.ParseDuration(f.min); got < least {
		d.fail(n, path, "use at least "+f.min, "%s is too short", n.Value)
		return
	}
	v.SetInt(int64(got))
}

// text decodes a text.
func (d *decoder) text(n *yaml.Node, path string, v reflect.Value, f field) {
	if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!str" {
		fix := "use a string"
		switch {
		case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!bool" && f.as != "":
			fix = "use " + f.as
		case n.Kind == yaml.ScalarNode:
			fix = "quote it"
		}
		d.fail(n, path, fix, "is %s, not a string", kindOf(n))
		return
	}
	s := n.Value
	if f.env {
		var ok bool
		if s, ok = d.expand(n, path, s); !ok {
			return
		}
	}
	switch {
	case s == "" && f.required:
		d.fail(n, path, "set a value", "is empty")
		return
	case len(f.enum) > 0 && !slices.Contains(f.enum, s):
		fix := "use " + oneOf(f.enum)
		if m := spelling.Nearest(s, f.enum); m != "" {
			fix = "did you mean " + m + "? Use " + oneOf(f.enum)
		}
		d.fail(n, path, fix, "cannot be %q", s)
		return
	case f.like != "" && !regexp.MustCompile(f.like).MatchString(s):
		d.fail(n, path, "use "+f.as, "invalid value %q", s)
		return
	}
	v.SetString(s)
}

// reference is how a text names an environment variable; a second dollar
// before it makes it plain text.
const reference = `\$?\$\{env:([^}]*)\}`

// variables resolves references in the fields whose path starts with within.
type variables struct {
	lookup func(name string) (string, bool)
	within string
}

// expand replaces references to environment variables. What they hold is never
// shown.
func (d *decoder) expand(n *yaml.Node, path, s string) (string, bool) {
	if !strings.HasPrefix(path, d.env.within) {
		return s, true
	}
	re, fine := regexp.MustCompile(reference), true
	out := re.ReplaceAllStringFunc(s, func(m string) string {
		if m[1] == '$' {
			return m[1:]
		}
		name := re.FindStringSubmatch(m)[1]
		value, ok := d.env.lookup(name)
		switch {
		case name == "":
			d.fail(n, path, "write ${env:NAME}", "${env:} names no environment variable")
			fine = false
		case !ok:
			d.fail(n, path, "set it, or write $${env:"+name+"} for the literal string", "the environment variable %s is not set", name)
			fine = false
		}
		return value
	})
	return out, fine
}

// free decodes what a transport describes: the values of JSON, whatever their
// names.
func (d *decoder) free(n *yaml.Node, path string, v reflect.Value) {
	if isNull(n) {
		return
	}
	out := map[string]any{}
	d.pairs(n, path, "use a mapping, or {} for none", func(key, value *yaml.Node, at string) {
		out[key.Value] = d.any(value, at)
	})
	v.Set(reflect.ValueOf(out))
}

// any decodes a value of JSON.
func (d *decoder) any(n *yaml.Node, path string) any {
	n, ok := d.enter(n)
	if !ok {
		return nil
	}
	defer d.leave()
	if n.Kind == yaml.MappingNode {
		out := map[string]any{}
		d.pairs(n, path, "", func(key, value *yaml.Node, at string) { out[key.Value] = d.any(value, at) })
		return out
	}
	if n.Kind == yaml.SequenceNode {
		out := make([]any, len(n.Content))
		for i, c := range n.Content {
			at := path + "[" + strconv.Itoa(i) + "]"
			d.positions[at] = Position{Line: c.Line, Column: c.Column}
			out[i] = d.any(c, at)
		}
		return out
	}
	switch n.ShortTag() {
	case "!!null":
		return nil
	case "!!bool":
		return n.Value[0] == 't' || n.Value[0] == 'T'
	case "!!int":
		var i int64
		if err := n.Decode(&i); err != nil {
			d.fail(n, path, "quote it if it is a string", "the number %s is too large", n.Value)
		}
		return i
	case "!!float":
		var x float64
		if err := n.Decode(&x); err != nil || math.IsInf(x, 0) || math.IsNaN(x) {
			d.fail(n, path, "use a finite number or quote it", "%s is not a number", n.Value)
		}
		return x
	case "!!binary":
		d.fail(n, path, "use a string in the encoding that the transport expects", "binary values are not supported")
		return nil
	}
	s, _ := d.expand(n, path, n.Value)
	return s
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// page lists the fields of some structs. It reads the tags that pluginapi.SchemaOf and package config document.
type page struct {
	title, intro string
	goNames      bool // users write these structs in Go too
	sections     []section
}

// section lists the fields of one struct. Other sections link to it instead of repeating them.
type section struct {
	title, intro string
	fields       reflect.Type // nil if there are none
}

// String returns the page as Markdown. Each field has a heading, so that a search or a link can lead to it.
func (p page) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s\n\n%s\n", p.title, p.intro)
	for _, s := range p.sections {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n", s.title, s.intro)
		if s.fields == nil {
			continue
		}
		var embedded []string
		for f := range s.fields.Fields() {
			if link := p.linkTo(f.Type); f.Anonymous && link != "" {
				embedded = append(embedded, link)
			}
		}
		if len(embedded) > 0 {
			fmt.Fprintf(&b, "The fields of %s can be set here too.\n", strings.Join(embedded, " and "))
		}
		p.writeFields(&b, s.fields, "", "")
	}
	return b.String()
}

// writeFields writes the fields of struct t and of the structs within it. The prefixes are the
// paths to t in YAML and in Go.
func (p page) writeFields(b *strings.Builder, t reflect.Type, prefix, goPrefix string) {
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		nested := prefix
		switch {
		case f.Anonymous:
		case name == "" || name == "-":
			continue
		default:
			p.writeField(b, f, prefix+name, goPrefix+f.Name)
			nested += name + "."
		}
		if inner := indirect(f.Type); isObject(inner) && p.linkTo(inner) == "" {
			p.writeFields(b, inner, nested, goPrefix+f.Name+".")
		}
	}
}

func (p page) writeField(b *strings.Builder, f reflect.StructField, name, goName string) {
	fmt.Fprintf(b, "\n### `%s`\n\n%s\n\n", name, escape(f.Tag.Get("doc")))
	fmt.Fprintf(b, "- Type: %s%s\n", p.describeType(f.Type, f.Tag), describeBounds(f))
	if text := describeDefault(f, name); text != "" {
		fmt.Fprintf(b, "- %s\n", text)
	}
	if p.goNames {
		fmt.Fprintf(b, "- Go: `%s %s`\n", goName, f.Type)
	}
}

// linkTo returns a link to the section that lists t's fields, or "" if there is none.
func (p page) linkTo(t reflect.Type) string {
	for _, s := range p.sections {
		if s.fields == t {
			return fmt.Sprintf("[%s](#%s)", s.title, strings.ReplaceAll(strings.ToLower(s.title), " ", "-"))
		}
	}
	return ""
}

// markup matches the characters that Markdown could interpret. An underscore within a word is safe.
var markup = regexp.MustCompile("[\\\\`*\\[\\]]|\\b_|_\\b")

// escape makes Markdown show text as it is.
func escape(text string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;").Replace(markup.ReplaceAllString(text, `\$0`))
}

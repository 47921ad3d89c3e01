// SPDX-License-Identifier: Apache-2.0

package naming_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/naming"
)

func expand(text, name, id string) (string, error) {
	t, err := naming.Parse(text)
	if err != nil {
		return "", err
	}
	return t.Expand(name, core.Headers{{Name: "id", Value: []byte("older")}, {Name: "ID", Value: []byte(id)}})
}

func TestExpand(t *testing.T) {
	for _, c := range []struct{ template, name, id, want string }{
		{"devices/{header:id}/cmd", "", "a4:c1 küche.1", "devices/a4:c1 küche.1/cmd"},
		{"devices.{header:id}", "", "a-1_b", "devices.a-1_b"},
		{"$aws/{name}", "a/b.c", "", "$aws/a/b.c"},
		{"{name/2}-{name/-1}", "a/b/c", "", "b-c"},
		{"{{{name.1}}}", "a.b", "", "{a}"},
		{"a/{header:id}", "b", "{name}", "a/{name}"},
	} {
		if got, err := expand(c.template, c.name, c.id); got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestValuesCannotAddLevelsOrWildcards(t *testing.T) {
	for template, ids := range map[string][]string{
		"a/{header:id}":   {"", "a/b", "+", "#", "a*", ">", "$SYS", "..", `a\b`, "a\n", "\x00", "\xff", strings.Repeat("a", 256)},
		"{header:id}":     {"a/b", "a.b", "a:b", "a b", "*"},
		"a/b.{header:id}": {"a.b"},
		"a/{name.1}":      {"a/b.c"},
	} {
		for _, id := range ids {
			if got, err := expand(template, id, id); err == nil || !strings.HasPrefix(err.Error(), "fill in {") {
				t.Errorf("%s with %q: got %q, %v", template, id, got, err)
			}
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for template, want := range map[string]string{
		"{header:other}": "no such header",
		"{name/3}":       "too few levels",
		"{name/-3}":      "too few levels",
		"{name/0}":       `invalid placeholder "{name/0}"`,
		"a/{id}":         `invalid placeholder "{id}"`,
		"a/${name}":      `invalid placeholder "${name}"`,
		"a/{name":        `invalid placeholder "{"`,
		"a/{{.Name}}":    "no placeholder",
	} {
		if _, err := expand(template, "a/b", "1"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", template, err, want)
		}
	}
}

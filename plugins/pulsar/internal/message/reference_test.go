// SPDX-License-Identifier: Apache-2.0

package message

import (
	"path"
	"strings"
	"testing"
)

func TestReferencesHaveOneForm(t *testing.T) {
	for in, want := range map[string]string{
		"public/default/orders@3":                      "public/default/orders@3",
		"public/default/orders@3#2026-01-02T15:04:05Z": "public/default/orders@3#2026-01-02T15:04:05Z",
		"a/b/orders-partition-1@0":                     "a/b/orders@0",
		"a/b/c?d=e@f%23@0":                             "a/b/c%3Fd=e@f%23@0",
		"orders@0":                                     "",
		"a/b/c":                                        "",
		"a/b/c@-1":                                     "",
		"a/b/c@0#today":                                "",
		"a/../c@0":                                     "",
		"a/b/%2E%2E@0":                                 "",
		"a/b/c%2Fd@0":                                  "",
	} {
		if r, err := ParseReference(in); (err != nil) != (want == "") || err == nil && r.String() != want {
			t.Errorf("%q: got %v, %v; want %q", in, r, err, want)
		}
	}
}

func FuzzParseReference(f *testing.F) {
	f.Add("public/default/a%20b@3#2026-01-02T15:04:05Z")
	f.Fuzz(func(t *testing.T, s string) {
		r, err := ParseReference(s)
		if err == nil && (path.Clean(r.Path) != r.Path || strings.Count(r.Path, "/") != 2 || strings.ContainsAny(r.Path, "?#; \\")) {
			t.Errorf("%q has the unsafe path %q", s, r.Path)
		}
	})
}

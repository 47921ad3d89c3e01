// SPDX-License-Identifier: Apache-2.0

package osfile

import "testing"

func TestReservedNames(t *testing.T) {
	for _, name := range []string{"a:b", "a?", "a\x01", "a.", "a ", "NUL", "aux.pos", "com1.a.b", "con .db"} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	for _, name := range []string{"a b#%é.db", ".a", "console", "com10", "a.aux", "+aux.pos+"} {
		if err := CheckName(name); err != nil {
			t.Errorf("%q %v", name, err)
		}
	}
}

func TestURIHasNoHostName(t *testing.T) {
	for path, want := range map[string]string{
		`C:\my data\j#.db`:    "file:///C:/my%20data/j%23.db?mode=ro",
		`\\server\share\j.db`: "file:////server/share/j.db?mode=ro",
	} {
		if got := URI(path, "mode=ro"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

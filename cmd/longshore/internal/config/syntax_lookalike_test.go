// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"strings"
	"testing"
)

const blockService = `journal:
  path: retries.db
endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - from: in
    name: orders
    exec: [cat]
    workers: 2
`

func TestErrorNamesALookalikeCharacter(t *testing.T) {
	const space, keep = "; replace it with an ordinary space", ", or quote the value to keep it"
	for _, tt := range []struct{ old, typed, at, name, fix string }{
		{"journal:", "journal:\u00a0", "1:9", "no-break space (U+00A0)", space},
		{"journal:", "\ufeffjournal:\u202f", "1:9", "narrow no-break space (U+202F)", space},
		{"journal:", "journal:\u200b", "1:9", "zero-width space (U+200B)", "; delete it"},
		{"journal:", "journal：", "1:8", "full-width colon (U+FF1A)", `; replace it with ": "`},
		{"path: ", "path:\u00a0", "2:8", "no-break space (U+00A0)", space},
		{"path", "pa\u00adth", "2:5", "soft hyphen (U+00AD)", "; delete it"},
		{"  path", "\u3000path", "2:1", "full-width space (U+3000)", space},
		{"  in", "\u00a0\u00a0in", "4:1", "no-break space (U+00A0)", space},
		{"endpoints", "\u2060endpoints", "3:1", "invisible character (U+2060)", "; delete it"},
		{"endpoints", "\u00a0\nendpoints", "3:1", "no-break space (U+00A0)", space},
		{"pipe, ", "pipe,\u2003", "4:24", "Unicode space (U+2003)", space + keep},
		{"pipe, ", "pipe，", "4:23", "full-width comma (U+FF0C)", `; replace it with ", "` + keep},
		{"- from", "-\u00a0from", "6:4", "no-break space (U+00A0)", space},
		{"- from", "– from", "6:3", "dash or bullet (U+2013)", `; replace it with "-"`},
		{"from: in", "from: in\u200e", "6:13", "invisible character (U+200E)", "; delete it" + keep},
		{"name: orders", "name:\u00a0'orders'", "7:10", "no-break space (U+00A0)", space},
		{"[cat]", "|\u00a0\n      cat", "8:12", "no-break space (U+00A0)", space + keep},
		{"2", "2\u00a0# two", "9:15", "no-break space (U+00A0)", space + keep},
	} {
		for _, newline := range []string{"\n", "\r\n"} {
			text := strings.ReplaceAll(strings.Replace(blockService, tt.old, tt.typed, 1), "\n", newline)
			_, err := Parse("x", []byte(text), environment)
			if want := "x:" + tt.at + ": YAML reads this " + tt.name + " as text" + tt.fix; fmt.Sprint(err) != want {
				t.Errorf("%+q: got %v, want %s", tt.typed, err, want)
			}
		}
	}
}

func TestLookalikesInValuesAreKept(t *testing.T) {
	for _, tt := range []struct{ typed, value, warning string }{
		{"orders\u00a0", "orders\u00a0", "x:7:17: YAML reads this no-break space"},
		{"\u200borders", "\u200borders", "x:7:11: YAML reads this zero-width space"},
		{"'it''s\u00a0'", "it's\u00a0", ""},
		{"\"a\\\"\n      \u00a0b\"", "a\" \u00a0b", ""},
		{"orders # a\u00a0note", "orders", ""},
		{"|- # a note\n      a:\u00a0b\n\n      \u3000c", "a:\u00a0b\n\n\u3000c", ""},
		{"订单：新，旧", "订单：新，旧", ""},
		{"👩\u200d🔧 – a", "👩\u200d🔧 – a", ""},
	} {
		text := strings.Replace(blockService, "orders", tt.typed, 1)
		f, err := Parse("x", []byte(text), environment)
		if err != nil {
			t.Fatalf("%+q: %v", tt.typed, err)
		}
		got, warnings := f.Subscriptions[0].Name, strings.Join(f.Warnings(), "\n")
		if got != tt.value || !strings.HasPrefix(warnings, tt.warning) || tt.warning == "" && warnings != "" {
			t.Errorf("%+q: got %+q with warnings %q, want %+q with %q", tt.typed, got, warnings, tt.value, tt.warning)
		}
		_, err = Parse("x", []byte(text+"    worker: 1\n"), environment)
		if got := fmt.Sprint(err); !strings.Contains(got, "unknown field") || strings.Contains(got, "U+") {
			t.Errorf("%+q hides another mistake: %v", tt.typed, err)
		}
	}
}

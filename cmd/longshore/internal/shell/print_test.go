// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
)

func TestControlCharactersNeverReachATerminal(t *testing.T) {
	m := core.Message{Name: "a\u009b", Payload: []byte("\x1b\n\xff"), Headers: core.Headers{{Name: "k\a", Value: []byte("\u202e")}}}
	for want, p := range map[string]Printer{
		`[a\u009b] \x1b\n\xff` + "\n" + `  k\a: \u202e`: {Format: "text", Headers: true},

		`\x1b\n\xff`: {Format: "raw", Terminal: true},
		"\x1b\n\xff": {Format: "raw"},

		`{"name":"a\u009b","headers":[{"name":"k\u0007","value":{"text":"\u202e","base64":"4oCu"}}],"payload":{"base64":"Gwr/"}}`: {Format: "json"},
	} {
		var out strings.Builder
		p.To = &out
		if err := p.Print(m); err != nil || out.String() != want+"\n" {
			t.Errorf("%s: got %q, %v, want %q", p.Format, out.String(), err, want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package charset

import (
	"testing"
	"unicode/utf8"
)

func FuzzText(f *testing.F) {
	f.Add([]byte("\xe9"), "a/b;charset=latin1")
	f.Add([]byte(in(bigEndian, "a😀")), "a/b;charset=utf-16be")
	f.Fuzz(func(t *testing.T, data []byte, contentType string) {
		if text, err := Text(data, contentType); err == nil && !utf8.Valid(text) {
			t.Errorf("%q is not UTF-8", text)
		}
	})
}

func TestTextArrivesAsItWasMeantOrIsRefused(t *testing.T) {
	for name, tt := range map[string]struct{ payload, charset, want string }{
		"UTF-8 with a mark":            {"\ufeffé", "", "é"},
		"ISO-8859-1":                   {"\xe9", "iso-8859-1", "é"},
		"ASCII in an unknown charset":  {"a", "gbk", "a"},
		"UTF-16 that looks like UTF-8": {in(littleEndian, "да"), "UTF-16LE", "да"},
		"UTF-16BE":                     {in(bigEndian, "да"), "utf-16be", "да"},
		"UTF-16 with a mark":           {in(littleEndian, "\ufeffда"), "utf-16", "да"},
		"UTF-16 in an evident order":   {in(littleEndian, "yes"), "utf-16", "yes"},
		"UTF-16 in an unknown order":   {in(littleEndian, "да"), "utf-16", "error: no byte order mark"},
		"seven-bit charset":            {"\x1b$B$\"\x1b(B", "iso-2022-jp", "error: not supported"},
		"undeclared charset":           {"\xe9", "", "error: not valid UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Text([]byte(tt.payload), "text/plain; charset="+tt.charset)
			expect(t, string(got), err, tt.want)
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package charset

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestPayloadIsReadAsLabelled(t *testing.T) {
	for name, tt := range map[string]struct{ payload, parameters, want string }{
		"ISO-8859-1 that is also valid UTF-8": {"NESCAF\xc9\xae", "charset=iso-8859-1", "NESCAFÉ®"},
		"quoted label":                        {"\x80", `v=1; Charset="Windows-1252"`, "€"},
		"Shift JIS":                           {"\x83\x65", "charset=Shift_JIS", "テ"},
		"seven-bit charset":                   {"\x1b$B$\"\x1b(B", "charset=iso-2022-jp", "あ"},
		"UTF-16LE":                            {"\x34\x04\x30\x04", "charset=UTF-16LE", "да"},
		"UTF-16BE":                            {"\x04\x34\x04\x30", "charset=utf-16be", "да"},
		"UTF-16 with a mark":                  {"\xfe\xff\x04\x34", "charset=utf-16", "д"},
		"UTF-16 with only a mark":             {"\xff\xfe\x34\x04", "", "д"},
		"UTF-8 labelled as ASCII":             {"é", "charset=us-ascii", "é"},
		"mark that overrides the label":       {"\ufeffé\ufffd", "charset=iso-8859-1", "é\ufffd"},
		"replacement character in UTF-8":      {"\ufffd", "", "\ufffd"},
		"UTF-16 with no mark and no label":    {"7\x007\x00", "", "7\x007\x00"},
		"empty":                               {"", "charset=utf-16", ""},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Decode([]byte(tt.payload), "text/plain; "+tt.parameters)
			if err != nil || string(got) != tt.want {
				t.Errorf("got %q, %v, want %q", got, err, tt.want)
			}
		})
	}
}

func TestUnknownLabelCountsAsNone(t *testing.T) {
	for _, label := range []string{"utf_8", "latin-1", "ISO8859_1", "utf8mb4", "binary"} {
		for payload, want := range map[string]string{`{"id":7}`: `{"id":7}`, "é\ufffd": "é\ufffd", "\xff\xfe7\x00": "7"} {
			got, err := Decode([]byte(payload), "application/json; charset="+label)
			if err != nil || string(got) != want {
				t.Errorf("%q in %s: got %q, %v, want %q", payload, label, got, err, want)
			}
		}
	}
}

func TestInvalidPayloadIsRefusedWithTheCause(t *testing.T) {
	for name, tt := range map[string]struct{ payload, parameters, want string }{
		"no label":                  {"\xe9", "", "not valid UTF-8"},
		"ASCII":                     {"\xe9", "charset=us-ascii", "not valid UTF-8"},
		"invalid byte after a mark": {"\ufeff\xe9", "charset=iso-8859-1", "not valid UTF-8"},
		"half a character":          {"\x83", "charset=shift_jis", "not valid SHIFT_JIS"},
		"half a surrogate pair":     {"\xd8\x3d\x00a", "charset=utf-16be", "not valid UTF-16BE"},
		"unknown charset":           {"\x81", "charset=ibm500", `"ibm500" is not supported`},
		"unknown name of Latin-1":   {"caf\xe9", "charset=latin-1", `"latin-1" is not supported`},
		"unknown name of UTF-16":    {"7\x007\x00", "charset=utf_16_le", `"utf_16_le" is not supported`},
		"unknown seven-bit charset": {"\x1b$B$\"\x1b(B", "charset=iso2022_jp", `"iso2022_jp" is not supported`},
		"UTF-32":                    {"\xff\xfe\x00\x007\x00\x00\x00", "", "UTF-32"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Decode([]byte(tt.payload), "text/plain; "+tt.parameters)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %q, %v, want an error with %q", got, err, tt.want)
			}
		})
	}
}

func TestValidUTF8IsNotCopied(t *testing.T) {
	for _, mark := range []string{"", utf8Mark} {
		data := []byte(mark + "café")
		start := &data[len(mark)]
		for _, contentType := range []string{"", "application/json", "text/plain; charset=UTF-8"} {
			text, err := Decode(data, contentType)
			if err != nil || &text[0] != start {
				t.Errorf("Decode(%q, %q) made a copy, or failed: %v", data, contentType, err)
			}
		}
		text, err := DecodeMarked(data)
		if err != nil || &text[0] != start {
			t.Errorf("DecodeMarked(%q) made a copy, or failed: %v", data, err)
		}
		allocations := testing.AllocsPerRun(10, func() { Decode(data, "application/json") })
		if allocations != 0 {
			t.Errorf("%q: got %v allocations, want none", data, allocations)
		}
	}
}

func TestForUTF8RemovesOnlyAnotherCharset(t *testing.T) {
	for contentType, want := range map[string]string{
		"text/csv;charset=latin1;header=present": "text/csv; header=present",
		"text/csv;charset=us-ascii":              "text/csv",
		"text/csv;charset=UTF-8":                 "text/csv;charset=UTF-8",
	} {
		if got := ForUTF8(contentType); got != want {
			t.Errorf("%q: got %q, want %q", contentType, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xe9"), "a/b;charset=latin1")
	f.Add([]byte("\xff\xfe\x3d\xd8\x00\xde"), "")
	f.Fuzz(func(t *testing.T, data []byte, contentType string) {
		text, err := Decode(data, contentType)
		if err != nil {
			return
		}
		if !utf8.Valid(text) {
			t.Errorf("%q is not UTF-8", text)
		}
		again, err := Decode(text, ForUTF8(contentType))
		if err != nil || !bytes.Equal(again, bytes.TrimPrefix(text, []byte(utf8Mark))) {
			t.Errorf("%q became %q, %v", text, again, err)
		}
	})
}

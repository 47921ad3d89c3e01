// SPDX-License-Identifier: Apache-2.0

package charset

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

var (
	littleEndian = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	bigEndian    = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
)

func in(e encoding.Encoding, text string) string {
	encoded, _ := e.NewEncoder().String(text)
	return encoded
}

// expect checks that got equals want. If want starts with "error: ", err must contain the rest of it.
func expect(t *testing.T, got string, err error, want string) {
	t.Helper()
	cause, fails := strings.CutPrefix(want, "error: ")
	if fails && (err == nil || !strings.Contains(err.Error(), cause)) || !fails && (err != nil || got != want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestJSONArrivesAsItWasMeantOrIsRefused(t *testing.T) {
	const object = `{"é":"é😀"}`
	for name, tt := range map[string]struct{ payload, parameters, want string }{
		"UTF-8 with a mark":              {"\ufeff" + object, "", "é😀"},
		"UTF-16LE with a mark":           {in(littleEndian, "\ufeff"+object), "charset=utf-8", "é😀"},
		"UTF-16BE with a mark":           {in(bigEndian, "\ufeff"+object), "", "é😀"},
		"UTF-16LE without a mark":        {in(littleEndian, object), "charset=utf-16", "é😀"},
		"UTF-16BE without a charset":     {in(bigEndian, object), "", "é😀"},
		"ISO-8859-1":                     {"{\"\xe9\":\"\xe9\"}", `v=1; Charset="ISO-8859-1"`, "é"},
		"Windows-1252":                   {"{\"\xe9\":\"\x80\"}", "charset=windows-1252", "€"},
		"UTF-8 labelled as ISO-8859-1":   {object, "charset=iso-8859-1", "é😀"},
		"UTF-8 labelled as UTF-16":       {object, "charset=utf-16", "é😀"},
		"ASCII in an unknown charset":    {`{"\u00e9":"a"}`, "charset=shift_jis", "a"},
		"replacement character":          {"{\"é\":\"\ufffd\"}", "", "\ufffd"},
		"invalid byte in an unused part": {"{\"é\":\"é\",\"note\":\"\xe9\"}", "", "é"},

		"invalid byte in a value":     {"{\"é\":\"\xe9\"}", "", "error: not valid UTF-8"},
		"invalid byte in a name":      {"{\"\xe9\":\"a\"}", "", "error: not valid UTF-8"},
		"invalid byte after a mark":   {"\ufeff{\"é\":\"\xe9\"}", "charset=iso-8859-1", "error: not valid UTF-8"},
		"more than ASCII":             {"{\"é\":\"\xe9\"}", "charset=us-ascii", "error: not valid UTF-8"},
		"Windows-1252 as ISO-8859-1":  {"{\"\xe9\":\"\x80\"}", "charset=iso-8859-1", "error: byte 0x80"},
		"unknown charset":             {"{\"é\":\"\x95\x5c\"}", "charset=Shift_JIS", `error: "shift_jis" is not supported`},
		"UTF-32":                      {"\xff\xfe\x00\x007\x00\x00\x00", "", `error: "utf-32" is not supported`},
		"half a UTF-16 unit":          {in(bigEndian, object) + "\n", "", "error: not valid UTF-16"},
		"half a surrogate pair":       {in(bigEndian, `{"é":"`) + "\xd8\x3d" + in(bigEndian, `"}`), "", "error: not valid UTF-16"},
		"binary data is left to JSON": {"\x1f\x8b\x08", "", "error: invalid character"},
	} {
		t.Run(name, func(t *testing.T) {
			var v struct {
				Text string `json:"é"`
			}
			err := Unmarshal([]byte(tt.payload), "application/json; "+tt.parameters, &v, json.Unmarshal)
			expect(t, v.Text, err, tt.want)
		})
	}
}

func TestWindows1252MatchesTheStandardTable(t *testing.T) {
	for b := range 256 {
		want := charmap.Windows1252.DecodeByte(byte(b))
		got, err := fromUnmarked([]byte{byte(b)}, "cp1252")
		if (err != nil) != (want == utf8.RuneError) || err == nil && string(got) != string(want) {
			t.Errorf("%#x: got %q, %v, want %q", b, got, err, want)
		}
	}
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte("\"\xe9\""), "a/b;charset=latin1")
	f.Add([]byte(in(littleEndian, "\ufeff\"😀\"")), "")
	f.Fuzz(func(t *testing.T, data []byte, contentType string) {
		text, err := JSON(data, contentType)
		if err == nil && json.Valid(text) && !utf8.Valid(text) {
			t.Errorf("%q is not UTF-8", text)
		}
		if json.Valid(data) && utf8.Valid(data) && (err != nil || !bytes.Equal(text, data)) {
			t.Errorf("valid JSON became %q, %v", text, err)
		}
	})
}

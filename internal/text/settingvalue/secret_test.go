// SPDX-License-Identifier: Apache-2.0

package settingvalue

import (
	"bytes"
	"strings"
	"testing"
)

func TestTextIsDecodedAndBinaryIsKept(t *testing.T) {
	for content, want := range map[string]string{
		"\ufeff a b \r\n  \n\t":             " a b ",
		"\xff\xfea\x00\xe9\x00\r\x00\n\x00": "aé",
		"\xfe\xff\x00a\x00\xe9\x00\n":       "aé",
		"\xff\xfe\x34\x04":                  "д",
		"\ufeff\ufffd\xe9":                  "\ufffd\xe9",
		"a\x00b\x00":                        "a\x00b\x00",
		"\xff\x81\x12":                      "\xff\x81\x12",
	} {
		if got, err := DecodeSecret([]byte(content)); string(got) != want || err != nil {
			t.Errorf("Decode(%q) = %q, %v, want %q", content, got, err, want)
		}
	}
}

func TestUnusableContentIsNamed(t *testing.T) {
	for content, want := range map[string]string{
		"":                              "is empty",
		"\xff\xfe\r\x00\n\x00":          "is empty",
		"\xff\xfe\x00\x00a\x00\x00\x00": "in UTF-32",
		"\xff\xfea\x00b":                "not valid UTF-16",
	} {
		if _, err := DecodeSecret([]byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Decode(%q): got %v, want %s", content, err, want)
		}
	}
}

func FuzzDecodeSecret(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00\n\x00"))
	f.Fuzz(func(t *testing.T, content []byte) {
		got, err := DecodeSecret(content)
		if (len(got) == 0) != (err != nil) || bytes.HasSuffix(got, []byte("\n")) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package settingvalue

import (
	"bytes"
	"fmt"
	"testing"
)

func TestTextIsDecodedAndBinaryIsKept(t *testing.T) {
	for content, want := range map[string]string{
		"\ufeff a b \r\n  \n\t":             " a b ",
		"\xff\xfea\x00\xe9\x00\r\x00\n\x00": "aé",
		"\xfe\xff\x00a\x00\xe9\x00\n":       "aé",
		"a\x00b\x00\n\x00":                  "ab",
		"\x00a\x00b":                        "ab",
		"\xff\xfe\x81\x12\x34\x56":          "\xff\xfe\x81\x12\x34\x56",
		"a\x00\x01\x00":                     "a\x00\x01\x00",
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
		"\xff\xfe\x00\x00a\x00\x00\x00": "is UTF-32 text",
	} {
		if _, err := DecodeSecret([]byte(content)); fmt.Sprint(err) != want {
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

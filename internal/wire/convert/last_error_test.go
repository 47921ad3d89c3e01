// SPDX-License-Identifier: Apache-2.0

package convert_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
)

func FuzzLastErrorIsShortUTF8AndKeepsAValidStart(f *testing.F) {
	for _, seed := range []string{"", "a\x00b", "\x80", "a\xff", "失", "a😀"} {
		f.Add(seed, uint16(1))
		f.Add(seed, uint16(2000))
	}
	f.Fuzz(func(t *testing.T, part string, count uint16) {
		text := strings.Repeat(part, int(count%4096))
		got := convert.LastError(text)
		if !utf8.ValidString(got) || len(got) > core.MaxReasonBytes || (got == "") != (text == "") {
			t.Fatalf("got %d bytes: %q", len(got), got)
		}
		shortest := min(len(text), core.MaxReasonBytes-utf8.UTFMax+1)
		if utf8.ValidString(text) && (!strings.HasPrefix(text, got) || len(got) < shortest) {
			t.Errorf("got %q, want the start of %q", got, text)
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestChecksumFileIsReadInItsCommonForms(t *testing.T) {
	sum := digest("a")
	line := sum + "  a b.tar.gz\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(line)
	check(t, err)
	for _, text := range []string{
		line,
		line + line,
		utf16,
		"\uFEFF# v1.0.0\r\n\r\n" + sum + "  a b.tar.gz\r\n",
		sum + " *a b.tar.gz",
		strings.ToUpper(sum) + "\t./a b.tar.gz \n",
		"SHA256 (a b.tar.gz) = " + sum,
	} {
		got, err := parseChecksums(strings.NewReader(text))
		if err != nil || len(got) != 1 || fmt.Sprintf("%x  %s\n", got[0].sum, got[0].name) != line {
			t.Errorf("%q: got %v and %v, want %q", text, got, err, line)
		}
	}
}

func TestBadChecksumFileNamesTheLine(t *testing.T) {
	sum := digest("a")
	for text, want := range map[string]string{
		"\n<html>":                         `line 2: "<html>" is not a SHA-256`,
		sum:                                "is not a SHA-256",
		sum + sum + "  a":                  "is not a SHA-256",
		sum + "  ../a":                     "checksum file's directory",
		sum + "  /a":                       "checksum file's directory",
		sum + "  a\x1b[2J":                 "checksum file's directory",
		sum + " a\n" + digest("b") + " a":  `line 2: "a" already has another checksum`,
		strings.Repeat(sum+"  a\n", 1<<14): "larger than 1 MiB",
	} {
		_, err := parseChecksums(strings.NewReader(text))
		wantError(t, err, want)
	}
}

func FuzzChecksumFileListsOnlyFilesBesideIt(f *testing.F) {
	f.Add(digest("a") + " *a/../b\r\nSHA256 (c) = " + digest("c"))
	f.Fuzz(func(t *testing.T, text string) {
		files, _ := parseChecksums(strings.NewReader(text))
		for _, file := range files {
			if !filepath.IsLocal(file.name) || len(file.sum) != 32 {
				t.Errorf("got %+v", file)
			}
		}
	})
}

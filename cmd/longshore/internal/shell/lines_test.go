// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func readLines(t *testing.T, r io.Reader) (got []string, _ error) {
	lines := NewLines(r)
	defer lines.Close()
	for {
		p, err := lines.Next(t.Context())
		if err != nil {
			return got, err
		}
		got = append(got, string(p.Data))
	}
}

func TestLinesAreReadAsPeopleSaveThem(t *testing.T) {
	for name, text := range map[string]string{
		"clean":               "a\n é\n",
		"CRLF":                "a\r\n é\r\n",
		"no final line break": "a\n é",
		"blank lines":         "\na\n\r\n \t\n é\n\n",
		"byte order marks":    "\ufeffa\n\ufeff é\n",
		"UTF-16LE":            "\xff\xfea\x00\r\x00\n\x00 \x00\xe9\x00",
		"UTF-16BE":            "\xfe\xff\x00a\x00\n\x00 \x00\xe9",
	} {
		got, err := readLines(t, iotest.OneByteReader(strings.NewReader(text)))
		if want := []string{"a", " é"}; !slices.Equal(got, want) || !errors.Is(err, io.EOF) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestLongLineStaysWhole(t *testing.T) {
	long := strings.Repeat("é", 3*readSize)
	if got, err := readLines(t, strings.NewReader(long+"\nb")); !slices.Equal(got, []string{long, "b"}) {
		t.Errorf("got %d lines and %v, want the two lines", len(got), err)
	}
}

func TestUnreadableLineIsRefusedWithItsNumber(t *testing.T) {
	for name, tt := range map[string]struct {
		in   io.Reader
		want error
	}{
		"Latin-1":               {strings.NewReader("a\n\n\xe9\n"), errNotText},
		"zero bytes":            {strings.NewReader("a\n\nb\x00\n"), errNotText},
		"half a surrogate pair": {strings.NewReader("\xfe\xff\x00a\x00\n\x00\n\xd8\x3d\x00b"), errNotText},
		"carriage return":       {strings.NewReader("a\n\nb\rc\r"), errLoneCR},
		"too long":              {strings.NewReader("a\n\n" + strings.Repeat("b", maxLine+1)), errLongLine},
		"cut short":             {io.MultiReader(strings.NewReader("a\n\nb"), iotest.ErrReader(iotest.ErrTimeout)), iotest.ErrTimeout},
	} {
		got, err := readLines(t, tt.in)
		if !slices.Equal(got, []string{"a"}) || !errors.Is(err, tt.want) || !strings.Contains(err.Error(), "line 3") {
			t.Errorf("%s: got %.20q, %v, want line 1, and %v on line 3", name, got, err, tt.want)
		}
	}
}

func TestIdlePipeDelaysNeitherALineNorAShutdown(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	go io.WriteString(w, "1\nhalf")
	lines := NewLines(r)
	ctx, cancel := context.WithCancel(t.Context())
	if got, err := lines.Next(ctx); string(got.Data) != "1" {
		t.Errorf("got %q, %v, want the first line", got.Data, err)
	}
	cancel()
	if got, err := lines.Next(ctx); err == nil {
		t.Errorf("got %q, want an error", got.Data)
	}
}

func FuzzLines(f *testing.F) {
	f.Add("\xff\xfea\x00\r\x00\n\x00")
	f.Fuzz(func(t *testing.T, text string) {
		got, _ := readLines(t, strings.NewReader(text))
		for _, line := range got {
			if line == "" || strings.ContainsAny(line, "\r\n") {
				t.Errorf("got the line %q", line)
			}
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package frame

import "testing"

func TestDescribeOriginGivesAllOrNothing(t *testing.T) {
	for _, c := range []struct{ format, position, want string }{
		{"{skip:1}partition {uint:1}, offset {uint:2}", "x\x00\x01\x02rest", "partition 0, offset 258"},
		{"{varint}:{varint}", "\x80\x01\x01", "64:-1"},
		{"line {text}", "{uint:1}", "line {uint:1}"},
		{"line {text}", "", ""},
		{"{uint:4} {uint:1}", "abc", ""},
		{"{varint}", "\x80", ""},
		{"{uint:1} {newer}", "abc", ""},
		{"{uint:1", "abc", ""},
		{"", "abc", ""},
	} {
		if got := DescribeOrigin(c.format, []byte(c.position)); got != c.want {
			t.Errorf("Describe(%q, %q) = %q, want %q", c.format, c.position, got, c.want)
		}
	}
}

func FuzzDescribeOrigin(f *testing.F) {
	f.Add("{skip:1}a {uint:2} {varint} {text}", []byte("abcdef"))
	f.Add("{uint:9}", []byte("123456789"))
	f.Fuzz(func(t *testing.T, format string, position []byte) {
		if got := DescribeOrigin(format, position); got != "" && CheckOriginFormat(format) != nil {
			t.Errorf("got %q from an invalid format", got)
		}
	})
}

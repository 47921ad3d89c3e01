// SPDX-License-Identifier: Apache-2.0

package errtext

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
)

var enormous = strings.Repeat("two\nlines é ", 1<<16)

func TestOneLine(t *testing.T) {
	tests := map[string]struct{ text, want string }{
		"short":                   {"no connection", "no connection"},
		"several lines":           {"a\r\nb\u2028c\u0085", "a  b c "},
		"terminal":                {"\x1b[2Jx", " [2Jx"},
		"long":                    {strings.Repeat("a", 20), strings.Repeat("a", 13)},
		"cut inside a character":  {"aaaaaaaaaaaaé", "aaaaaaaaaaaa"},
		"no UTF-8":                {"a\xff\xff\xff\xff\xff", "a\ufffd\ufffd\ufffd\ufffd"},
		"only continuation bytes": {strings.Repeat("\x80", 20), ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := OneLine(tt.text, 13); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestSanitizeBoundsEveryString(t *testing.T) {
	small := &core.Fault{Message: "no", Diagnostics: []core.Diagnostic{{Path: "a", Message: "b", Fix: "c"}}}
	if SanitizeFault(small) != small || SanitizeFault(nil) != nil {
		t.Error("a small fault is not left as it is")
	}
	large := &core.Fault{Code: core.FaultDenied, Transient: true, RetryAfter: 3, Message: enormous}
	for range 100 {
		large.Diagnostics = append(large.Diagnostics, core.Diagnostic{Path: enormous, Message: enormous, Fix: enormous})
	}
	got := SanitizeFault(large)
	if got.Code != large.Code || !got.Transient || got.RetryAfter != 3 || len(got.Diagnostics) != MaxDiagnostics {
		t.Errorf("the fault's fields changed: code %v, %d diagnostics", got.Code, len(got.Diagnostics))
	}
	checkTruncated(t, "message", got.Message, Long)
	for _, d := range got.Diagnostics {
		checkTruncated(t, "path", d.Path, Short)
		checkTruncated(t, "diagnostic", d.Message, Long)
		checkTruncated(t, "fix", d.Fix, Long)
	}
	if large.Message != enormous || large.Diagnostics[0].Path != enormous {
		t.Error("the plugin's fault was changed")
	}
	var f *core.Fault
	if err := Sanitize(fmt.Errorf("receive: %w", large)); !errors.As(err, &f) || len(err.Error()) > 4*Long {
		t.Errorf("error of %d bytes", len(err.Error()))
	}
}

func checkTruncated(t *testing.T, what, got string, limit int) {
	t.Helper()
	if want := OneLine(enormous, limit); got != want {
		t.Errorf("%s = %.40q (%d bytes), want %d bytes on one line", what, got, len(got), len(want))
	}
}

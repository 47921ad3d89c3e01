// SPDX-License-Identifier: Apache-2.0

package guard

import (
	"runtime"
	"testing"
)

func TestIsolateReportsHowTheFunctionEnded(t *testing.T) {
	for _, c := range []struct {
		name   string
		f      func()
		value  any
		exited bool
	}{
		{name: "return", f: func() {}},
		{name: "panic", f: func() { panic("boom") }, value: "boom"},
		{name: "Goexit", f: runtime.Goexit, exited: true},
		{name: "panic during Goexit", value: "boom", f: func() {
			defer panic("boom")
			runtime.Goexit()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			panicked, exited := Isolate(c.f)
			var value any
			if panicked != nil {
				value = panicked.Value
			}
			if value != c.value || exited != c.exited {
				t.Errorf("got panic %v and exited %v, want %v and %v", value, exited, c.value, c.exited)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package osfile

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestChangesWaitForAProgramThatHasTheFileOpen(t *testing.T) {
	for name, change := range map[string]func(held, other string) error{
		"rename":  func(held, _ string) error { return Rename(held, held+".old") },
		"replace": func(held, other string) error { return Rename(other, held) },
		"remove":  func(held, _ string) error { return Remove(held) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				held, other := filetest.Temp(t, "held", ""), filetest.Temp(t, "other", "")
				backup, err := os.Open(held) // package os allows none of these changes
				check(t, err)
				defer backup.Close()
				if err := change(held, other); !errors.Is(err, ErrBusy) {
					t.Fatalf("got %v, want ErrBusy", err)
				}
				time.AfterFunc(busyTimeout/2, func() { backup.Close() })
				check(t, change(held, other))
			})
		})
	}
}

func TestReservedNames(t *testing.T) {
	for _, name := range []string{"a:b", "a?", "a\x01", "a.", "a ", "NUL", "aux.pos", "com1.a.b", "con .db"} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	for _, name := range []string{"a b#%é.db", ".a", "console", "com10", "a.aux", "+aux.pos+"} {
		if err := CheckName(name); err != nil {
			t.Errorf("%q %v", name, err)
		}
	}
}

func TestURIHasNoHostName(t *testing.T) {
	for path, want := range map[string]string{
		`C:\my data\j#.db`:    "file:///C:/my%20data/j%23.db?mode=ro",
		`\\server\share\j.db`: "file:////server/share/j.db?mode=ro",
	} {
		if got := URI(path, "mode=ro"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

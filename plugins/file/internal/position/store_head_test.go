// SPDX-License-Identifier: Apache-2.0

package position

import (
	"errors"
	"testing"
)

func TestNamesThatWindowsReservesHaveTheirOwnPositions(t *testing.T) {
	dir, start := t.TempDir(), stream(1)[0].Place
	for _, group := range []string{"eu", "eu.", "nul"} {
		for _, name := range []string{"aux", "con.*"} {
			tr, err := Open(dir, group, name, "")
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(tr.Reset(start), tr.Save(), tr.Close()); err != nil {
				t.Fatal(err)
			}
			if tr, err = Open(dir, group, name, ""); err != nil {
				t.Fatal(err)
			}
			if tr.Next() != start {
				t.Errorf("%s of %s: got %v, want %v", name, group, tr.Next(), start)
			}
			if err := tr.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

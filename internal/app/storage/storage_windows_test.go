// SPDX-License-Identifier: Apache-2.0

package storage

import "testing"

func TestDriveLetterDoesNotMakeAnAddress(t *testing.T) {
	for _, path := range []string{`C:\data\j.db`, `C:/data/j.db`, `C://data/j.db`, `C:\Users\ann@corp\j.db`} {
		if got, err := Parse(path, "shop"); got != (Config{Path: path}) {
			t.Errorf("%s: got %+v, %v", path, got, err)
		}
	}
	if got, err := Parse("u:hush@db/shop", "shop"); err == nil {
		t.Errorf("a part of a URL: got %+v", got)
	}
}

// SPDX-License-Identifier: Apache-2.0

package filelock

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestALockExcludesOtherLocksButNotReads(t *testing.T) {
	for name, c := range map[string]struct {
		first, second Kind
		want          error
	}{
		"two exclusive":          {Exclusive, Exclusive, ErrLocked},
		"shared after exclusive": {Exclusive, Shared, ErrLocked},
		"exclusive after shared": {Shared, Exclusive, ErrLocked},
		"two shared":             {Shared, Shared, nil},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "lock")
			if err := os.WriteFile(path, []byte("owner"), 0o600); err != nil {
				t.Fatal(err)
			}
			first, second := open(t, path), open(t, path)
			if err := Try(first, c.first); err != nil {
				t.Fatal(err)
			}
			if err := Try(second, c.second); !errors.Is(err, c.want) {
				t.Errorf("second lock: got %v, want %v", err, c.want)
			}
			if text, err := os.ReadFile(path); string(text) != "owner" {
				t.Errorf("read %q, %v; want the contents", text, err)
			}
			if c.want == nil {
				return
			}
			if err := errors.Join(Unlock(first), Try(second, c.second)); err != nil {
				t.Errorf("second lock after the first was released: %v", err)
			}
		})
	}
}

func open(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

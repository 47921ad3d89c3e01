// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

const errReadOnlyHandle = windows.ERROR_ACCESS_DENIED

// specialFiles is empty, because a directory cannot hold pipes or devices.
func specialFiles() map[string]func(path string) error { return map[string]func(string) error{} }

func TestRotationWaitsForAProgramThatHasTheFileOpen(t *testing.T) {
	t.Run("stream file", func(t *testing.T) { testBusyRotation(t, "") })
	t.Run("key index", func(t *testing.T) { testBusyRotation(t, keyIndexSuffix) })
}

// testBusyRotation keeps the file open whose name is the stream's, followed by suffix.
func testBusyRotation(t *testing.T, suffix string) {
	path := filepath.Join(folder(t), "orders.ss")
	now := time.UnixMilli(startTime)
	w := open(t, path, Options{RotateBytes: 2000, MaxBytes: 4000, Now: func() time.Time { return now }})
	w.saveKeyIndex()
	backup, err := os.Open(path + suffix) // package os does not allow a rename
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	body := strings.Repeat("x", 1000)
	put(t, w, plain("a", body, body, body)...)
	var failed *WriteError
	if err := expectRefused(t, w, plain("a", body)...); !errors.As(err, &failed) || !failed.Transient || !errors.Is(err, osfile.ErrBusy) {
		t.Fatalf("beyond the size limit: got %v", err)
	}
	backup.Close()
	now = now.Add(busyRotationDelay)
	put(t, w, plain("a", body)...)
	if old, active := messages(parse(t, segment.RotatedPath(path, 1))), messages(parse(t, path)); len(old) != 3 || len(active) != 1 || active[0].Sequence != 4 {
		t.Errorf("got %d rotated and %d active records, want 3 and 1", len(old), len(active))
	}
}

// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestFailedWritesNameTheFileOnce(t *testing.T) {
	cause := &fs.PathError{Op: "write", Path: "/data/orders.ss", Err: syscall.ENOSPC}
	for _, tt := range []struct {
		err  error
		want string
	}{
		{&WriteError{Path: cause.Path, Offset: 7, Err: cause}, "write /data/orders.ss at offset 7: no space left on device; the partial write was rolled back"},
		{&SyncError{Path: cause.Path, Err: cause}, "sync /data/orders.ss: no space left on device: records written since the last sync may be lost; check the disk and restart"},
	} {
		if got := tt.err.Error(); got != tt.want || !errors.Is(tt.err, syscall.ENOSPC) {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestOtherWriteErrorsAreNotTransient(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{})
	put(t, w, plain("a", "1")...)
	writable := w.file.File
	readable, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer readable.Close()
	w.file.File = readable
	var failed *WriteError
	if err := expectRefused(t, w, plain("a", "2")...); !errors.As(err, &failed) || failed.Transient || !errors.Is(err, errReadOnlyHandle) {
		t.Errorf("got %v", err)
	}
	w.file.File = writable
	if got := put(t, w, plain("a", "2")...); got[0] != 2 {
		t.Errorf("got %v", got)
	}
}

// SPDX-License-Identifier: Apache-2.0

package journal_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

// These are the signatures of SQLite's xOpen, xSync, xFileSize and xRead.
type (
	openFunc = func(tls *libc.TLS, vfs, name, file uintptr, flags int32, outFlags uintptr) int32
	syncFunc = func(tls *libc.TLS, file uintptr, flags int32) int32
	sizeFunc = func(tls *libc.TLS, file, size uintptr) int32
	readFunc = func(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32
)

// disk is a directory that can lose power. It wraps the functions with which SQLite opens and syncs a
// file, so it sees the real syncs and does not rely on the journal's settings.
type disk struct {
	t   *testing.T
	dir string

	// SQLite has only the addresses of the wrappers, so these fields keep them from being collected.
	onOpen openFunc
	onSync syncFunc

	mu     sync.Mutex
	files  map[uintptr]openFile // by the address of their sqlite3_file
	synced map[string][]byte    // the contents of each file at its last sync, by name
}

// openFile is a file that SQLite has opened on a disk.
type openFile struct {
	name    string
	methods sqlite3.Tsqlite3_io_methods // without the wrapper
}

// newDisk changes SQLite's default VFS until the test ends, so the test must not be parallel.
func newDisk(t *testing.T) *disk {
	d := &disk{t: t, dir: tempdir.Real(t), files: make(map[uintptr]openFile), synced: make(map[string][]byte)}
	tls := libc.NewTLS()
	defer tls.Close()
	vfs := cast[*sqlite3.Tsqlite3_vfs](sqlite3.Xsqlite3_vfs_find(tls, 0))
	open := vfs.FxOpen
	d.onOpen = func(tls *libc.TLS, vfs, name, file uintptr, flags int32, outFlags uintptr) int32 {
		code := cast[openFunc](open)(tls, vfs, name, file, flags, outFlags)
		if path := libc.GoString(name); code == sqlite3.SQLITE_OK && filepath.Dir(path) == d.dir {
			d.watch(tls, file, filepath.Base(path))
		}
		return code
	}
	d.onSync = d.sync
	vfs.FxOpen = cast[uintptr](d.onOpen)
	t.Cleanup(func() {
		vfs.FxOpen = open
		runtime.KeepAlive(d)
	})
	return d
}

// cast converts between a Go pointer or function and the uintptr that stands for it in the translated C code.
func cast[To, From any](v From) To { return *(*To)(unsafe.Pointer(&v)) }

// watch gives an open file its own table of methods, in which xSync is wrapped. The table is never freed.
func (d *disk) watch(tls *libc.TLS, file uintptr, name string) {
	f := cast[*sqlite3.Tsqlite3_file](file)
	methods := *cast[*sqlite3.Tsqlite3_io_methods](f.FpMethods)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files[file] = openFile{name, methods}
	methods.FxSync = cast[uintptr](d.onSync)
	f.FpMethods = sqlite3.Xsqlite3_malloc(tls, int32(unsafe.Sizeof(methods)))
	*cast[*sqlite3.Tsqlite3_io_methods](f.FpMethods) = methods
}

// sync records a file's contents instead of waiting for the real disk. It reads through SQLite's descriptor,
// because closing another one would release SQLite's locks.
func (d *disk) sync(tls *libc.TLS, file uintptr, _ int32) int32 {
	const chunk = 64 << 10 // SQLite never reads more at a time
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.files[file]
	buffer := tls.Alloc(chunk)
	defer tls.Free(chunk)
	if code := cast[sizeFunc](f.methods.FxFileSize)(tls, file, buffer); code != sqlite3.SQLITE_OK {
		return code
	}
	size := int(*cast[*int64](buffer))
	contents := make([]byte, 0, size)
	for len(contents) < size {
		n := min(size-len(contents), chunk)
		if code := cast[readFunc](f.methods.FxRead)(tls, file, buffer, int32(n), int64(len(contents))); code != sqlite3.SQLITE_OK {
			return code
		}
		contents = append(contents, libc.GoBytes(buffer, n)...)
	}
	d.synced[f.name] = contents
	return sqlite3.SQLITE_OK
}

// cutPower returns a new directory with the files as they were at their last syncs. Deleted files stay deleted.
func (d *disk) cutPower() (dir string) {
	dir = tempdir.Real(d.t)
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, contents := range d.synced {
		if _, err := os.Stat(filepath.Join(d.dir, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name), contents, 0o600); err != nil {
			d.t.Fatal(err)
		}
	}
	return dir
}

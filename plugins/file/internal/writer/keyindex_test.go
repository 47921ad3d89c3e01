// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

func exampleKeyIndex() *keyIndex {
	return &keyIndex{
		created: startTime, offset: 4711, digest: [32]byte{1, 2, 3}, prevCreated: startTime - 1, prevSize: 9,
		keys: []key{
			{name: "a", sequence: 7, time: startTime + 5, lastChecksum: 0xbeef, inActiveFile: true},
			{name: strings.Repeat("k", 249), sequence: 1 << 63, time: -1},
		},
	}
}

func TestKeyIndexRoundTrips(t *testing.T) {
	want := exampleKeyIndex()
	b := want.encode()
	got, err := parseKeyIndex(b)
	if err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for i := range b {
		for _, change := range []func([]byte) []byte{
			func(b []byte) []byte { b[i] ^= 0x10; return b },
			func(b []byte) []byte { return b[:i] },
			func(b []byte) []byte { return append(b, byte(i)) },
		} {
			if _, err := parseKeyIndex(change(bytes.Clone(b))); !errors.Is(err, errNotKeyIndex) {
				t.Fatalf("a change at %d: got %v", i, err)
			}
		}
	}
}

// readKeyIndex rejects a huge invalid file without reading all of it.
func TestHugeFileIsNotAKeyIndex(t *testing.T) {
	const size = 256 << 20
	good := exampleKeyIndex().encode()
	for name, b := range map[string][]byte{"zeros": nil, "another kind": []byte("hello"), "a key index, lengthened": good} {
		path := filepath.Join(folder(t), "orders.ss.keys")
		filetest.Write(t, path, b)
		if err := os.Truncate(path, size); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if s, err := readKeyIndex(path); !errors.Is(err, errNotKeyIndex) {
			t.Errorf("%s: got %v, %v", name, s, err)
		}
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > size/16 {
			t.Errorf("%s: %d bytes allocated", name, n)
		}
	}
}

func FuzzSideFile(f *testing.F) {
	f.Add(exampleKeyIndex().encode()[:len(exampleKeyIndex().encode())-keyIndexTailLen])
	f.Add((&keyIndex{offset: 128}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		// Parse the input as it is, then again with a valid checksum appended, so that the code after that check runs.
		for _, in := range [][]byte{b, binary.BigEndian.AppendUint32(bytes.Clone(b), crc32.Checksum(b, castagnoli))} {
			s, err := parseKeyIndex(in)
			if err != nil {
				continue
			}
			again, err := parseKeyIndex(s.encode())
			if err != nil || fmt.Sprint(again) != fmt.Sprint(s) {
				t.Fatalf("%+v comes back as %+v, %v", s, again, err)
			}
		}
	})
}

// longFile writes records under a number of keys until the file is size bytes
// long, and closes it.
func longFile(t testing.TB, path string, keys int, size int64, o Options) map[string]uint64 {
	t.Helper()
	w := open(t, path, o)
	last := make(map[string]uint64)
	body := bytes.Repeat([]byte("x"), 32<<10)
	batch := make([]Entry, 64)
	for n := 0; w.size < size; {
		for i := range batch {
			batch[i] = Entry{Key: fmt.Sprintf("key.%d", n%keys), Payload: body}
			last[batch[i].Key]++
			n++
		}
		put(t, w, batch...)
	}
	mustClose(t, w)
	return last
}

// Reopening a long file and appending to it reads only the end of the file.
func TestReopeningReadsTheEndOfALongFile(t *testing.T) {
	if testing.Short() {
		t.Skip("needs long files; make test runs it")
	}
	const size = 40 << 20
	for _, tt := range []struct {
		keys int
		most int64
	}{{5, 2 << 20}, {1000, 2 << 20}} {
		t.Run(fmt.Sprint(tt.keys, " keys"), func(t *testing.T) {
			path := filepath.Join(folder(t), "orders.ss")
			last := longFile(t, path, tt.keys, size, Options{})
			w := open(t, path, Options{})
			for name, sequence := range last {
				if got := put(t, w, plain(name, "next")...); got[0] != sequence+1 {
					t.Fatalf("%s goes on with %d after %d", name, got[0], sequence)
				}
			}
			t.Logf("%d keys: %d of %d bytes read", tt.keys, w.bytesRead, w.size)
			if w.bytesRead > tt.most {
				t.Errorf("%d bytes were read, at most %d were expected", w.bytesRead, tt.most)
			}
			if _, err := os.Stat(path + keyIndexSuffix); (err == nil) != (tt.keys > 100) {
				t.Errorf("key index: %v", err)
			}
		})
	}
}

func TestMismatchedKeyIndexIsIgnored(t *testing.T) {
	if testing.Short() {
		t.Skip("needs long files; make test runs it")
	}
	const keys, size = 300, 3 << 20
	for name, change := range map[string]func(t *testing.T, path string) error{
		"missing":  func(_ *testing.T, path string) error { return os.Remove(path + keyIndexSuffix) },
		"no file":  func(_ *testing.T, path string) error { return os.WriteFile(path+keyIndexSuffix, []byte("x"), 0o600) },
		"too long": func(_ *testing.T, path string) error { return os.Truncate(path+keyIndexSuffix, maxKeyIndexSize+1) },
		"another file's": func(t *testing.T, path string) error {
			s, err := readKeyIndex(path + keyIndexSuffix)
			if err == nil {
				s.created++
				err = os.WriteFile(path+keyIndexSuffix, s.encode(), 0o600)
			}
			return err
		},
		"other bytes": func(t *testing.T, path string) error {
			s, err := readKeyIndex(path + keyIndexSuffix)
			if err == nil {
				s.digest[0]++
				err = os.WriteFile(path+keyIndexSuffix, s.encode(), 0o600)
			}
			return err
		},
		"beyond the end": func(t *testing.T, path string) error {
			b := filetest.Read(t, path)
			return os.Truncate(path, int64(len(b)-1)) // a torn tail
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(folder(t), "orders.ss")
			last := longFile(t, path, keys, size, Options{})
			before := parse(t, path)
			if err := change(t, path); err != nil {
				t.Fatal(err)
			}
			if name == "beyond the end" {
				last[before[len(before)-1].Key]--
			}
			w := open(t, path, Options{})
			for key, sequence := range last {
				if got := put(t, w, plain(key, "next")...); got[0] != sequence+1 {
					t.Fatalf("%s goes on with %d after %d", key, got[0], sequence)
				}
			}
			mustClose(t, w)
			parse(t, path)
		})
	}
}

// If the key index is out of date after a crash, Open reads only the records that were written after it.
func TestStaleKeyIndexIsBroughtUpToDate(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	longFile(t, path, 300, 3<<20, Options{})
	w := open(t, path, Options{})
	put(t, w, append(plain("key.7", "x", "y"), plain("new", "z")...)...)
	want := w.table.list()
	kill(t, w)
	w = open(t, path, Options{})
	got := w.table.list()
	byName := func(a, b key) int { return cmp.Compare(a.name, b.name) }
	slices.SortFunc(want, byName)
	slices.SortFunc(got, byName)
	for i := range want {
		if want[i].name != got[i].name || want[i].sequence != got[i].sequence || want[i].lastChecksum != got[i].lastChecksum || want[i].inActiveFile != got[i].inActiveFile {
			t.Fatalf("got %+v, want %+v", got[i], want[i])
		}
	}
	if w.bytesRead > 1<<20 {
		t.Errorf("%d bytes were read", w.bytesRead)
	}
}

// The key index is written as soon as a beacon cannot list all keys, so that it exists before any crash.
func TestKeyIndexIsWrittenOnceKeysFillABeacon(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{Interval: 8192})
	slots := format.MarkerCapacity(8192)
	put(t, w, plain("key.0", strings.Repeat("x", 8192))...)
	for n := range slots {
		put(t, w, plain(fmt.Sprintf("key.%d", n), "x")...)
		_, err := os.Stat(path + keyIndexSuffix)
		if want := n+2 >= slots; (err == nil) != want || !want && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%d keys of %d: key index: %v", n+2, slots, err)
		}
	}
}

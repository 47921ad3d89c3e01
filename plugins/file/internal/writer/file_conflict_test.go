// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// checkNameTaken checks that err is a NameTakenError for path.
func checkNameTaken(t *testing.T, err error, path string) {
	t.Helper()
	var way *NameTakenError
	if !errors.As(err, &way) || way.Path != path {
		t.Errorf("got %v, want a NameTakenError for %s", err, path)
	}
}

// A pipe, directory or device at one of the writer's auxiliary paths causes an error. The writer neither
// blocks on it nor replaces it.
func TestNonRegularFileAtAnAuxiliaryPathIsRefused(t *testing.T) {
	kinds := specialFiles()
	kinds["folder"] = func(path string) error { return os.Mkdir(path, 0o700) }
	for name, create := range kinds {
		for _, suffix := range []string{nextFileSuffix, keyIndexSuffix, keyIndexSuffix + nextFileSuffix} {
			t.Run(name+suffix, func(t *testing.T) {
				path := filepath.Join(folder(t), "orders.ss")
				mustClose(t, open(t, path, Options{}))
				if err := create(path + suffix); err != nil {
					t.Fatal(err)
				}
				w, err := Open(t.Context(), path, Options{RotateBytes: 500})
				if suffix == nextFileSuffix {
					checkNameTaken(t, err, path+suffix)
					return
				}
				if err != nil {
					t.Fatal(err)
				}
				defer mustClose(t, w)
				put(t, w, plain("a", "1")...)
				checkNameTaken(t, expectRefused(t, w, plain("a", strings.Repeat("x", 500))...), path+suffix)
			})
		}
	}
}

// Another stream whose path equals this writer's temporary path is left unchanged.
func TestAnotherStreamAtTheTemporaryPathIsKept(t *testing.T) {
	for _, records := range []int{0, 10} {
		for _, missing := range []bool{true, false} {
			t.Run(fmt.Sprint(records, missing), func(t *testing.T) {
				path := filepath.Join(folder(t), "orders.ss")
				if !missing {
					mustClose(t, open(t, path, Options{}))
				}
				other := open(t, path+nextFileSuffix, Options{})
				for range records {
					put(t, other, plain("a", "1")...)
				}
				before := filetest.Read(t, path+nextFileSuffix)
				_, err := Open(t.Context(), path, Options{})
				checkNameTaken(t, err, path+nextFileSuffix)
				checkBytes(t, filetest.Read(t, path+nextFileSuffix), before)
				put(t, other, plain("a", "still there")...)
			})
		}
	}
}

func TestHardLinkAtTheTemporaryPathLosesNoRecords(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{})
	put(t, w, plain("a", "1")...)
	mustClose(t, w)
	if err := os.Link(path, path+nextFileSuffix); err != nil {
		t.Fatal(err)
	}
	put(t, open(t, path, Options{RotateBytes: 200}), plain("a", "2")...)
	if got := messages(parseAllSegments(t, path)); len(got) != 2 {
		t.Errorf("got %v", got)
	}
}

// A temporary file left by a failed rotation does not block the next rotation.
func TestLeftoverTemporaryFileIsReplaced(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{RotateBytes: 500})
	for i := range 3 {
		left, _, err := w.createNextFile(w.opts.Now())
		if err != nil {
			t.Fatal(err)
		}
		if err := left.Close(); err != nil {
			t.Fatal(err)
		}
		if got := put(t, w, plain("a", strings.Repeat("x", 300))...); got[0] != uint64(i)+1 {
			t.Errorf("got %v", got)
		}
	}
	if got := messages(parseAllSegments(t, path)); len(got) != 3 {
		t.Errorf("got %d records", len(got))
	}
}

// singleRecordFile writes a file with one record and returns its path.
func singleRecordFile(t *testing.T, created int64, sequence uint64) string {
	t.Helper()
	path := filepath.Join(folder(t), "orders.ss")
	b := format.Header{Name: "orders.ss", Created: created, Interval: 1024}.Append(nil)
	filetest.Write(t, path, format.AppendRecord(b, format.Head{Key: "a", Sequence: sequence, Time: startTime}, []byte(strings.Repeat("x", 100))))
	return path
}

func checkExhausted(t *testing.T, err error, path string) {
	t.Helper()
	var end *ExhaustedError
	if !errors.As(err, &end) || end.Path != path || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v", err)
	}
}

// A sequence, creation time or file number at its maximum causes an error and does not wrap around.
func TestCountersDoNotWrapAround(t *testing.T) {
	t.Run("sequence", func(t *testing.T) {
		path := singleRecordFile(t, startTime, math.MaxUint64-1)
		w := open(t, path, Options{})
		if got := put(t, w, plain("a", "1")...); got[0] != math.MaxUint64 {
			t.Errorf("got %d", got[0])
		}
		checkExhausted(t, expectRefused(t, w, plain("a", "2", "3")...), path)
		if got := put(t, w, plain("b", "1")...); got[0] != 1 {
			t.Errorf("got %d", got[0])
		}
	})
	t.Run("created", func(t *testing.T) {
		path := singleRecordFile(t, math.MaxInt64, 1)
		w := open(t, path, Options{RotateBytes: 200})
		checkExhausted(t, expectRefused(t, w, plain("a", "2")...), path)
		mustClose(t, w)
		put(t, open(t, path, Options{}), plain("a", "2")...)
	})
	t.Run("number", func(t *testing.T) {
		path := singleRecordFile(t, startTime, 1)
		last := segment.RotatedPath(path, segment.MaxNumber)
		filetest.Write(t, last, format.Header{Name: "orders.ss", Created: 1, Interval: 1024}.Append(nil))
		w := open(t, path, Options{RotateBytes: 200})
		checkExhausted(t, expectRefused(t, w, plain("a", "2")...), path)
	})
}

func TestUnreadableRotatedFileDoesNotPreventWriting(t *testing.T) {
	for name, bad := range map[string]string{"empty": "", "zeros": strings.Repeat("\x00", 4000), "another kind": "\x1f\x8b\x08" + strings.Repeat("x", 500)} {
		for _, missing := range []bool{true, false} {
			t.Run(fmt.Sprint(name, missing), func(t *testing.T) {
				path := filepath.Join(folder(t), "orders.ss")
				o := Options{RotateBytes: 500, Now: (&clock{ms: startTime}).now}
				w := open(t, path, o)
				for _, key := range []string{"a", "b", "c"} {
					put(t, w, plain(key, strings.Repeat("x", 300))...)
				}
				mustClose(t, w)
				if err := os.Remove(path + keyIndexSuffix); err != nil {
					t.Fatal(err)
				}
				filetest.Write(t, segment.RotatedPath(path, 2), []byte(bad))
				if missing {
					if err := os.Remove(path); err != nil {
						t.Fatal(err)
					}
				}
				w = open(t, path, o)
				if got := put(t, w, plain("a", "2")...); got[0] != 2 {
					t.Errorf("got %d", got[0])
				}
				first, err := segment.Open(segment.Segment{Path: segment.RotatedPath(path, 1)})
				if err != nil {
					t.Fatal(err)
				}
				if w.file.Header.Created <= first.Header.Created {
					t.Errorf("created at %d, the one before at %d", w.file.Header.Created, first.Header.Created)
				}
				if err := first.Close(); err != nil {
					t.Error(err)
				}
				checkBytes(t, filetest.Read(t, segment.RotatedPath(path, 2)), []byte(bad))
			})
		}
	}
}

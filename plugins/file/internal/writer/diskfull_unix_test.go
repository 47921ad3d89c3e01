// SPDX-License-Identifier: Apache-2.0

//go:build unix

package writer

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/format/formattest"
)

// limitedDir is a directory with little free space until makeRoom is called.
type limitedDir struct {
	dir      string
	cause    error // the error of a write that runs out of space
	makeRoom func()
}

// subprocessEnv is the environment variable that marks a subprocess started by runInSubprocess.
const subprocessEnv = "WRITER_TEST_ALONE"

// runInSubprocess reruns the test in its own process, because resource limits would
// also affect the test runner's output. It returns false in the parent.
func runInSubprocess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(subprocessEnv) != "" {
		return true
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$")
	child.Env = append(os.Environ(), subprocessEnv+"=1")
	out, err := child.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
	return false
}

// limitFileSize limits space with the file size resource limit, which needs no
// privileges.
func limitFileSize(t *testing.T, limit uint64) limitedDir {
	t.Helper()
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	limited := before
	limited.Cur = limit
	if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &limited); err != nil {
		t.Fatal(err)
	}
	widen := func() { _ = unix.Setrlimit(unix.RLIMIT_FSIZE, &before) }
	t.Cleanup(widen)
	return limitedDir{dir: folder(t), cause: unix.EFBIG, makeRoom: widen}
}

// A write that runs out of space leaves no trace in the file, the sequence numbers or the beacons.
// Writing continues once there is space again.
func TestWriterRecoversFromAFullDisk(t *testing.T) {
	if !runInSubprocess(t) {
		return
	}
	kinds := map[string]func(t *testing.T) limitedDir{
		"longest file": func(t *testing.T) limitedDir { return limitFileSize(t, 300<<10) },
		"full disk":    fullDisk,
	}
	for name, narrow := range kinds {
		for _, sync := range []Sync{SyncNone, SyncInterval, SyncEach} {
			t.Run(fmt.Sprint(name, " ", sync), func(t *testing.T) {
				room := narrow(t)
				path := filepath.Join(room.dir, "orders.ss")
				o := Options{Interval: 1024, Sync: sync, Now: func() time.Time { return time.UnixMilli(startTime) }}
				w := open(t, path, o)
				want := formattest.New(1024)
				want.Header = format.Header{Name: "orders.ss", Created: startTime, Interval: 1024}
				want.Bytes = want.Header.Append(nil)
				add := func(key, payload string, sequence uint64) {
					want.Put(format.Head{Key: key, Sequence: sequence, Time: startTime}, []byte(payload))
				}
				add(format.PrimeKey, primePayload, 1)
				refusals, parts, sequences := 0, 0, map[string]uint64{}
				for n := 0; refusals < 3 || n%10 != 0; n++ {
					if n > 10_000 {
						t.Fatal("the disk never filled up")
					}
					if refusals == 3 {
						room.makeRoom()
					}
					batch := plain(fmt.Sprint("key.", n%7), strings.Repeat("x", 37*n%1500), "y")
					for i := range 40 { // add new keys, which the writer must forget if the write fails
						batch = append(batch, plain(fmt.Sprintf("only.%d.%d", n, i), strings.Repeat("z", 53*i))...)
					}
					got, errs := try(w, batch)
					for i, e := range batch {
						if errs[i] != nil {
							break
						}
						sequences[e.Key]++
						if got[i] != sequences[e.Key] {
							t.Fatalf("batch %d: %s has the sequence %d, want %d", n, e.Key, got[i], sequences[e.Key])
						}
						add(e.Key, string(e.Payload), got[i])
					}
					if errors.Join(errs...) == nil {
						continue
					}
					refusals++
					for i, err := range errs[slices.IndexFunc(errs, func(err error) bool { return err != nil }):] {
						var failed *WriteError
						if !errors.As(err, &failed) || !failed.Transient || !errors.Is(err, room.cause) || failed.Offset != int64(len(want.Bytes)) {
							t.Fatalf("batch %d, entry %d after the first refusal: got %v", n, i, err)
						}
					}
					if len(errs) > 1 && errs[0] == nil {
						parts++
					}
					checkBytes(t, filetest.Read(t, path), want.Bytes)
				}
				mustClose(t, w)
				checkBytes(t, filetest.Read(t, path), want.Bytes)
				if parts == 0 {
					t.Error("no batch was written in part")
				}
				t.Logf("%d bytes, %d refusals, %d of them for part of a batch", len(want.Bytes), refusals, parts)
			})
		}
	}
}

func TestRotationRecoversFromAFullDisk(t *testing.T) {
	if !runInSubprocess(t) {
		return
	}
	for _, name := range []string{"longest file", "full disk"} {
		t.Run(name, func(t *testing.T) {
			room := limitedDir{dir: folder(t)}
			if name == "full disk" {
				room = fullDisk(t)
			}
			path := filepath.Join(room.dir, "orders.ss")
			w := open(t, path, Options{RotateBytes: 64 << 10})
			body := strings.Repeat("x", 60<<10)
			put(t, w, plain("a", body)...)
			if errors.Is(room.cause, unix.ENOSPC) {
				fillDisk(t, room.dir)
			} else {
				room = limitFileSize(t, 100)
			}
			before := filetest.Read(t, path)
			var failed *WriteError
			for range 3 {
				if err := expectRefused(t, w, plain("a", body)...); !errors.As(err, &failed) || !failed.Transient {
					t.Fatalf("got %v", err)
				}
			}
			checkBytes(t, filetest.Read(t, path), before)
			room.makeRoom()
			if got := put(t, w, plain("a", body)...); got[0] != 2 {
				t.Errorf("got %v", got)
			}
			mustClose(t, w)
			if got := messages(parseAllSegments(t, path)); len(got) != 2 {
				t.Errorf("got %d records", len(got))
			}
		})
	}
}

// fillDisk uses up the free space of a directory's file system.
func fillDisk(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "ballast.2"))
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := f.Write(make([]byte, 4096)); err != nil {
			break
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// version1 returns a copy of testdata/v1.db, a journal in the first format. Never regenerate that file.
func version1(t *testing.T) string {
	path := tempPath(t)
	check(t, os.WriteFile(path, must(os.ReadFile("testdata/v1.db")), 0o600))
	return path
}

func errorContains(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Fatalf("got error %v, want one with %q", err, part)
		}
	}
}

func TestVersion1StillOpens(t *testing.T) {
	path := version1(t)
	j := openAt(t, path)
	equal(t, must(adminAt(t, path).Get(t.Context(), "1")).JournalEntry, samples()[0])
	equal(t, must(j.Stats(t.Context())), []host.JournalStats{{Endpoint: "a", Scheduled: 2, Parked: 1, NextDue: epoch}})
	equal(t, must(j.Claim(t.Context(), host.JournalClaim{Endpoint: "a", Now: epoch, Messages: 9, Bytes: 1 << 20})), samples())
	equal(t, add(j, entry("a", 0), samples()[0]), []string{"4", "1"})
}

func TestFilesHaveTheExactNameAndAreOwnerOnly(t *testing.T) {
	for _, name := range append(oddNames(), "touched") {
		t.Chdir(filetest.PublicDir(t))
		if name == "touched" {
			check(t, os.WriteFile(name, nil, 0o644))
		}
		add(openAt(t, name), entry("a", 0))
		equal(t, must(adminAt(t, name).Stats(t.Context()))[0].Waiting, 1)
		private := make(map[string]bool)
		for _, file := range filetest.Names(t, ".") {
			private[file] = filetest.IsPrivate(t, file)
		}
		equal(t, private, map[string]bool{name: true, name + "-wal": true, name + "-shm": true, name + ".lock": true})
	}
}

func TestAdminRecreatesPrivateSideFiles(t *testing.T) {
	path := filepath.Join(filetest.PublicDir(t), "retries.db")
	check(t, openAt(t, path).Close())
	equal(t, filetest.Names(t, filepath.Dir(path)), []string{"retries.db", "retries.db.lock"})
	must(adminAt(t, path).Stats(t.Context()))
	equal(t, filetest.IsPrivate(t, path+"-wal") && filetest.IsPrivate(t, path+"-shm"), true)
}

func TestBadFilesAreRefusedAndUnchanged(t *testing.T) {
	good := must(os.ReadFile("testdata/v1.db"))
	content := func(b []byte) func(string) error {
		return func(path string) error { return os.WriteFile(path, b, 0o600) }
	}
	run := func(statement string) func(string) error {
		return func(path string) error {
			d := must(connect(path, readWrite))
			return errors.Join(d.execScript(statement), d.close())
		}
	}
	for _, c := range []struct {
		name  string
		spoil func(path string) error
		want  string
	}{
		{"one byte", content([]byte("\n")), "not a journal: check the path"},
		{"text", content(bytes.Repeat([]byte("text\n"), 1000)), "not a journal: check the path"},
		{"truncated", content(good[:len(good)/2]), "corrupt: restore a backup"},
		{"zeroed pages", content(append(bytes.Clone(good[:len(good)/2]), make([]byte, len(good)/2)...)), "corrupt: restore a backup"},
		{"foreign", run("PRAGMA application_id = 7"), "another application's SQLite database: use another path"},
		{"foreign without an id", run("PRAGMA application_id = 0; PRAGMA user_version = 0"), "another application's"},
		{"newer", run("PRAGMA user_version = 99"), "upgrade longshore"},
		{"read-only", func(p string) error { return os.Chmod(p, 0o400) }, "read-only for this user: make it writable"},
		{"directory", func(p string) error { return errors.Join(os.Remove(p), os.Mkdir(p, 0o700)) }, "not a regular file"},
		{"log alone", func(p string) error { return os.Rename(p, p+"-wal") }, "its log remains: restore the file"},
	} {
		t.Run(c.name, func(t *testing.T) { checkRefusedAndUnchanged(t, c.spoil, c.want) })
	}
}

func checkRefusedAndUnchanged(t *testing.T, spoil func(path string) error, want string) {
	t.Helper()
	path := version1(t)
	dir := filepath.Dir(path)
	defer os.Chmod(dir, 0o700)
	check(t, spoil(path))
	snapshot := func() (files []any) {
		for _, f := range must(os.ReadDir(dir)) {
			b, _ := os.ReadFile(filepath.Join(dir, f.Name())) // b is nil if the entry is a directory
			files = append(files, f.Name(), must(f.Info()).Mode(), sha256.Sum256(b))
		}
		return files
	}
	before := snapshot()
	_, err := Open(path)
	errorContains(t, err, path, want)
	equal(t, snapshot(), before)
}

func TestMissingPathsAreNotCreated(t *testing.T) {
	path := tempPath(t)
	_, err := OpenAdmin(path)
	equal(t, err, fs.ErrNotExist)
	_, _, err = Migrate(path)
	equal(t, err, fs.ErrNotExist)
	_, err = Open(filepath.Join(path, "x.db"))
	errorContains(t, err, "create the directory "+path)
	_, err = Open(path + "/")
	errorContains(t, err, "add a file name")
	_, err = Open("")
	errorContains(t, err, "path is empty")
	equal(t, len(must(os.ReadDir(filepath.Dir(path)))), 0)
}

func TestDatabaseAddressOpensOnlyAsAnExistingFile(t *testing.T) {
	t.Chdir(t.TempDir())
	const settings = "host=db password=hush"
	wantError := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q without the password", err, want)
		}
	}
	for _, address := range []string{settings, "jdbc:postgresql://u:hush@db/shop"} {
		_, err := Open(address)
		wantError(err, "postgres://")
		_, err = OpenAdmin(address)
		wantError(err, "postgres://")
		equal(t, err, fs.ErrNotExist)
	}
	equal(t, len(must(os.ReadDir("."))), 0)

	equal(t, must(Open("./"+settings)).Close(), nil)
	j := must(Open(settings))
	defer j.Close()
	_, err := Open(settings)
	wantError(err, "in use")
}

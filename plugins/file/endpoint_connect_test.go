// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// readerUsage returns the usage of a service that only reads keys.
func readerUsage(keys ...string) pluginapi.Usage {
	var u pluginapi.Usage
	for i, k := range keys {
		u.Registrations = append(u.Registrations, pluginapi.Registration{ID: uint32(i), Name: k})
	}
	return u
}

// Several endpoints can read a file while another endpoint writes it. No lock file is left behind.
func TestManyReadersOfOneWriter(t *testing.T) {
	t.Parallel() // this test is slow, because each refused publish first waits for the lock
	path := newPath(t)
	var readers []*harness
	var subs []pluginapi.Subscription
	for range 3 {
		b := open(t, settings.Settings{Path: path}, readerUsage("k"))
		readers, subs = append(readers, b), append(subs, b.subscribe("k", fromEnd))
	}
	w := open(t, settings.Settings{Path: path}, writerUsage("k"))
	w.put("k", "1", "2")
	for i, b := range readers {
		ds, _ := b.take(subs[i], 2)
		servicetest.Expect(t, "deliveries", servicetest.Texts(ds), "k 1 stream-sequence=1", "k 2 stream-sequence=2")
		// A reader's publish is refused while another endpoint holds the write lock.
		r := b.publish(servicetest.Message("k", "3"))[0]
		if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultConflict || r.Fault.Transient || !strings.Contains(r.Fault.Error(), "endpoint in") {
			t.Errorf("published with %v, %v", r.Status, r.Fault)
		}
		closeSub(t, subs[i])
	}
	w.end()
	// Once the writer has closed, a reading endpoint can take the lock and publish.
	readers[0].put("k", "3")
	readers[0].end()
	servicetest.Expect(t, "file", contents(t, path), "k 1", "k 2", "k 3")
	checkDirEntries(t, path, "orders.ss")
}

// checkDirEntries checks the names in the directory of path.
func checkDirEntries(t *testing.T, path string, want ...string) {
	t.Helper()
	servicetest.Expect(t, "folder", filetest.Names(t, filepath.Dir(path)), want...)
}

// Endpoints that connect to a missing file at the same time create only one file.
func TestFileIsCreatedOnce(t *testing.T) {
	path := newPath(t)
	var all sync.WaitGroup
	for range 8 {
		e := configure(t, settings.Settings{Path: path, EndWithEOS: true}, nil)
		e.Inspect(readerUsage("k"))
		all.Go(func() {
			c, err := e.Connect(t.Context(), nil)
			if err != nil {
				t.Error(err)
				return
			}
			if _, err := c.Close(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	servicetest.Expect(t, "file", contents(t, path)) // readers write no end mark
	checkDirEntries(t, path, "orders.ss")
}

// A reader waits while a locked file has no header yet, and reports a conflict when it times out.
func TestConnectWaitsForTheHeaderOfALockedFile(t *testing.T) {
	path := newPath(t)
	filetest.Write(t, path, "")
	w := open(t, settings.Settings{Path: path}, writerUsage("k"))
	defer w.end()
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	e := configure(t, settings.Settings{Path: path}, nil)
	e.Inspect(readerUsage("k"))
	_, err := e.Connect(ctx, nil)
	if f := asFault(err); f == nil || f.Code != core.FaultConflict {
		t.Errorf("connected with %v", err)
	}
}

// Connect never writes to a path that is not a stream file, and its fault names the path.
func TestConnectRefusesAPathThatIsNotAStreamFile(t *testing.T) {
	dir := tempdir.Real(t)
	put := func(name, text string) string {
		path := filepath.Join(dir, name)
		filetest.Write(t, path, text)
		return path
	}
	for _, tt := range []struct {
		name, path string
		want       core.FaultCode
	}{
		{"a text file", put("text.ss", strings.Repeat("no stream file\n", 20)), core.FaultInvalid},
		{"a short text file", put("short.ss", "hello"), core.FaultInvalid},
		{"a directory", dir, core.FaultInvalid},
		{"a missing directory", filepath.Join(dir, "none", "orders.ss"), core.FaultNotFound},
	} {
		for use, u := range map[string]pluginapi.Usage{"to read": readerUsage("k"), "to write": writerUsage("k")} {
			t.Run(tt.name+" "+use, func(t *testing.T) {
				before, _ := os.ReadFile(tt.path)
				_, err := connect(t, settings.Settings{Path: tt.path}, u)
				f := asFault(err)
				if f == nil || f.Code != tt.want || f.Transient || !strings.Contains(f.Error(), tt.path) {
					t.Errorf("connected with %+v", err)
				}
				if after, _ := os.ReadFile(tt.path); string(after) != string(before) {
					t.Errorf("the file was modified: %q", after)
				}
			})
		}
	}
	servicetest.Expect(t, "folder", filetest.Names(t, dir), "short.ss", "text.ss")
}

// For a missing directory, the error gives the absolute path. If the path looks like a URL or contains
// ~ or $HOME, the suggested fix explains that paths are not expanded.
func TestConnectExplainsThatPathsAreNotExpanded(t *testing.T) {
	t.Chdir(tempdir.Real(t))
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for path, fix := range map[string]string{
		"data/orders.ss":       "create the missing file or directory",
		"~/orders.ss":          "${env:NAME}",
		"$HOME/orders.ss":      "${env:NAME}",
		"file:///tmp/order.ss": "not a URL",
	} {
		_, err := connect(t, settings.Settings{Path: path}, readerUsage("k"))
		f := asFault(err)
		if f == nil || f.Code != core.FaultNotFound || len(f.Diagnostics) != 1 {
			t.Errorf("%s: connected with %v", path, err)
			continue
		}
		if d := f.Diagnostics[0]; d.Path != "path" || !strings.Contains(d.Fix, fix) || !strings.Contains(d.Message, here) {
			t.Errorf("%s: got %+v, want %q", path, d, fix)
		}
	}
}

// A writer truncates a torn tail, or refuses to open the file if torn_tail is "refuse".
// A reader leaves the file unchanged.
func TestTornTail(t *testing.T) {
	path := fileWith(t, "k 1", "k 2")
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("\x01k\x00\x00\x00"); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	fi, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	open(t, settings.Settings{Path: path, TornTail: settings.TornTailRefuse}, readerUsage("k")).end()
	_, err = connect(t, settings.Settings{Path: path, TornTail: settings.TornTailRefuse}, writerUsage("k"))
	if f := asFault(err); f == nil || f.Diagnostics[0].Path != "torn_tail" || !strings.Contains(f.Error(), "offset") {
		t.Errorf("connected with %v", err)
	}
	if now, err := os.Stat(path); err != nil || now.Size() != fi.Size() {
		t.Errorf("the file has %d bytes, %v; it had %d", now.Size(), err, fi.Size())
	}
	w := open(t, settings.Settings{Path: path}, writerUsage("k"))
	w.put("k", "3")
	w.end()
	servicetest.Expect(t, "file", contents(t, path), "k 1", "k 2", "k 3")
}

// A writer appends an end mark when it closes. The next writer removes the mark before it appends.
func TestEndMark(t *testing.T) {
	path := newPath(t)
	set := settings.Settings{Path: path, EndWithEOS: true}
	w := open(t, set, writerUsage("k"))
	w.put("k", "1")
	w.end()
	servicetest.Expect(t, "file", contents(t, path), "k 1", "END")
	b := open(t, settings.Settings{Path: path}, readerUsage("k"))
	s := b.subscribe("k", fromEnd) // an end mark that predates the subscription does not end it
	defer closeSub(t, s)
	b.expectNothing(s)
	w = open(t, set, writerUsage("k"))
	w.put("k", "2")
	ds, _ := b.take(s, 1)
	w.end()
	more, _ := b.receiveToEnd(s)
	servicetest.Expect(t, "deliveries", servicetest.Texts(append(ds, more...)), "k 2 stream-sequence=2")
	servicetest.Expect(t, "file", contents(t, path), "k 1", "k 2", "END")
}

func TestTwoEndpointsCannotWriteOnePath(t *testing.T) {
	t.Parallel() // the second endpoint waits for the lock
	s := newService(t, settings.Settings{})
	other := s.Endpoint("other", host.Plugin{Name: "file", Path: pluginPath(t)}, settings.Settings{Path: s.path})
	s.publishes("k")
	host.To[[]byte](s.Host, other.To("k"))
	s.Launch()
	err := s.Wait()
	if err == nil {
		t.Fatal("the host started, want a lock conflict")
	}
	for _, text := range []string{"endpoint in", "endpoint other", s.path} {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q does not name %s", err, text)
		}
	}
}

func TestExistingOnlyCreatesNothing(t *testing.T) {
	for name, u := range map[string]pluginapi.Usage{"read": readerUsage("k"), "write": writerUsage("k")} {
		path := newPath(t)
		_, err := connect(t, settings.Settings{Path: path, ExistingOnly: true}, u)
		f := asFault(err)
		if f == nil || f.Code != core.FaultNotFound || !strings.Contains(f.Error(), path) || !strings.Contains(fmt.Sprint(f.Diagnostics), "existing_only") {
			t.Errorf("%s: connected with %+v", name, err)
		}
		checkDirEntries(t, path)
	}
}

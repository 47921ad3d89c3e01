// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// expectGroupRefused checks that opening the group fails with the expected fault.
func (b *harness) expectGroupRefused(code core.FaultCode, texts ...string) {
	b.t.Helper()
	s, err := b.conn.Subscribe(b.ctx, registration(b.t, 0, "orders", billing))
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || s != nil || f.Code != code || f.Transient || len(f.Diagnostics) != 1 || f.Diagnostics[0].Path != "group" {
		b.t.Fatalf("subscribed: %+v", err)
	}
	message := filepath.ToSlash(f.Message + " / " + f.Diagnostics[0].Fix)
	for _, text := range append(texts, "orders", "billing", "/") {
		if !strings.Contains(message, text) {
			b.t.Errorf("%q does not contain %q", message, text)
		}
	}
}

// Subscribe fails if the saved position does not match the file. Continuing could silently skip or
// repeat records.
func TestGroupRefusesAPositionThatDoesNotMatchTheFile(t *testing.T) {
	for name, tt := range map[string]struct {
		spoil func(t *testing.T, path, position string)
		code  core.FaultCode
		texts []string
	}{
		"the file was recreated": {
			spoil: func(t *testing.T, path, _ string) { recreateFile(t, path, 20) },
			code:  core.FaultConflict, texts: []string{"(ms) no longer exists", "remove", "billing/orders.pos"},
		},
		"a power failure emptied the file": {
			spoil: func(t *testing.T, path, _ string) {
				if err := os.Truncate(path, 0); err != nil {
					t.Fatal(err)
				}
				b := open(t, settings.Settings{Path: path}, writerUsage("orders"))
				b.put("orders", "after the restart")
				b.end()
			},
			code: core.FaultConflict, texts: []string{"(ms) no longer exists", "power failure", "fsync: each", "remove"},
		},
		"the file is shorter": {
			spoil: func(t *testing.T, path, _ string) {
				if err := os.Truncate(path, 300); err != nil {
					t.Fatal(err)
				}
			},
			code: core.FaultConflict, texts: []string{"beyond the end", "power failure", "fsync: each", "remove", "billing/orders.pos"},
		},
		"the file was truncated and appended to": {
			spoil: func(t *testing.T, path, _ string) {
				if err := os.Truncate(path, 300); err != nil {
					t.Fatal(err)
				}
				b := open(t, settings.Settings{Path: path}, writerUsage("orders"))
				b.put("orders", strings.Split(strings.Repeat("x ", 20), " ")...)
				b.end()
			},
			code: core.FaultConflict, texts: []string{"has been replaced", "power failure", "fsync: each", "remove", "billing/orders.pos"},
		},
		"the position is damaged": {
			spoil: func(t *testing.T, _, position string) {
				filetest.Write(t, position, "at 7")
			},
			code: core.FaultInvalid, texts: []string{"not a position file", "remove it"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := newPath(t)
			recreateFile(t, path, 10)
			b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
			s := b.subscribe("orders", billing)
			ds, _ := b.take(s, 10)
			b.settle(s, core.VerdictAck, ds[2:]...)
			closeSub(b.t, s)
			b.end()
			position := filepath.Join(path+".groups", "billing", "orders.pos")
			tt.spoil(t, path, position)
			b = open(t, settings.Settings{Path: path}, pluginapi.Usage{})
			b.expectGroupRefused(tt.code, tt.texts...)
			// The suggested fix, removing the position file, works.
			if err := osfile.Remove(position); err != nil {
				t.Fatal(err)
			}
			b.take(b.subscribe("orders", billing), 1)
		})
	}
}

// recreateFile writes a new file with the given number of records.
func recreateFile(t *testing.T, path string, n int) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	b := open(t, settings.Settings{Path: path}, writerUsage("orders"))
	for i := range n {
		b.put("orders", fmt.Sprint(i+1))
	}
	b.end()
}

// An unacked record that was corrupted after its delivery is reported and skipped. The group still catches up.
func TestGroupReportsACorruptedUnackedRecord(t *testing.T) {
	path := newPath(t)
	recreateFile(t, path, 5)
	b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	s := b.subscribe("orders", billing)
	b.expectDeliveries(s, "1 1", "2 1", "3 1", "4 1", "5 1")
	closeSub(b.t, s)
	b.end()
	raw := filetest.Read(t, path)
	raw = bytes.Replace(raw, []byte("\x00\x00\x00\x014"), []byte("\x00\x00\x00\x01x"), 1)
	filetest.Write(t, path, raw)
	b = open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	o := billing
	o.Replay = true
	s = b.subscribe("orders", o)
	ds, rs := b.take(s, 4)
	if got := strings.Join(payloadsAndAttempts(ds), " "); got != "1 2 2 2 3 2 5 2" || len(rs) != 1 || !strings.Contains(rs[0].Position, path) {
		t.Errorf("received %s, reports %+v", got, rs)
	}
	b.settle(s, core.VerdictAck, ds...)
	if got, err := s.Receive(b.ctx, servicetest.AmpleRoom); err != nil || !got.CaughtUp {
		t.Errorf("received %+v, %v", got, err)
	}
}

func TestGroupFailsIfItsDirectoryCannotBeCreated(t *testing.T) {
	path := newPath(t)
	recreateFile(t, path, 1)
	b := open(t, settings.Settings{Path: path, Groups: path}, pluginapi.Usage{})
	_, err := b.conn.Subscribe(b.ctx, registration(t, 0, "orders", billing))
	f, ok := errors.AsType[*core.Fault](err)
	if !ok || len(f.Diagnostics) != 1 || f.Diagnostics[0].Path != "settings.groups" || f.Diagnostics[0].Fix == "" || !strings.Contains(f.Diagnostics[0].Message, path) {
		t.Errorf("subscribed: %+v", err)
	}
}

// A running group saves its position across rotations even if no record matches its key.
func TestIdleGroupAdvancesItsPosition(t *testing.T) {
	t.Parallel()
	path := newPath(t)
	set := settings.Settings{Path: path}
	set.Rotate.Bytes = 2048
	b := open(t, set, writerUsage("others", "orders"))
	b.put("others", "1")
	s := b.subscribe("orders", billing)
	ctx, cancel := context.WithCancel(b.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if got, err := s.Receive(ctx, servicetest.AmpleRoom); !errors.Is(err, context.Canceled) || len(got.Deliveries)+len(got.Reports) > 0 {
			t.Errorf("received %+v, %v", got, err)
		}
	}()
	first := savedPosition(t, path).Next()
	for range 20 {
		b.put("others", strings.Repeat("x", 500))
	}
	waittest.Until(t, "the position is in a later file", func() bool { return savedPosition(t, path).Next().Created != first.Created })
	cancel()
	<-done
	closeSub(b.t, s)
}

// A group's position allows one reader at a time. A second reader's error names the current one.
func TestGroupRefusesASecondReader(t *testing.T) {
	t.Parallel()
	path := newPath(t)
	recreateFile(t, path, 1)
	b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	s := b.subscribe("orders", billing)
	other := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	other.expectGroupRefused(core.FaultConflict, fmt.Sprint(os.Getpid()), "endpoint in", "another group")
	closeSub(b.t, s)
	other.expectDeliveries(other.subscribe("orders", billing), "1 1")
}

// A position stays valid across rotations. An unacked record whose file was deleted is reported once.
// Subscribe fails if the file that contains the position itself was deleted.
func TestGroupOverRotations(t *testing.T) {
	path := newPath(t)
	set := settings.Settings{Path: path}
	set.Rotate.Bytes = 2048
	b := open(t, set, writerUsage("orders"))
	payload := strings.Repeat("x", 400)
	for range 40 {
		b.put("orders", payload)
	}
	s := b.subscribe("orders", billing)
	ds, rs := b.take(s, 30)
	if len(rs) > 0 {
		t.Fatalf("reports %v", rs)
	}
	b.settle(s, core.VerdictAck, ds[1:28]...)
	closeSub(b.t, s)
	s = b.subscribe("orders", billing)
	ds, _ = b.take(s, 13)
	for i, want := range []string{"1", "29", "30", "31"} {
		if got := string(ds[i].Message.Headers[0].Value); got != want {
			t.Errorf("delivery %d is record %s, want %s", i, got, want)
		}
	}
	b.settle(s, core.VerdictAck, ds[2:]...)
	closeSub(b.t, s)

	old, err := filepath.Glob(filepath.Join(filepath.Dir(path), "orders.0*.ss"))
	if err != nil || len(old) < 8 {
		t.Fatalf("rotated files %q, %v", old, err)
	}
	if err := osfile.Remove(old[0]); err != nil {
		t.Fatal(err)
	}
	s = b.subscribe("orders", billing)
	ds, rs = b.take(s, 1)
	if got := string(ds[0].Message.Headers[0].Value); got != "29" || ds[0].Attempt != 3 || len(rs) != 1 || rs[0].Fault.Code != core.FaultNotFound {
		t.Errorf("record %s, attempt %d, reports %+v", got, ds[0].Attempt, rs)
	}
	closeSub(b.t, s)
	s = b.subscribe("orders", billing)
	ds, rs = b.take(s, 1)
	if len(rs) > 0 || ds[0].Attempt != 4 {
		t.Errorf("the next time: attempt %d, reports %+v", ds[0].Attempt, rs)
	}
	closeSub(b.t, s)
	b.end()

	// While the group is closed, rotate the file that contains its position, then delete that file.
	b = open(t, set, writerUsage("orders"))
	for range 10 {
		b.put("orders", payload)
	}
	b.end()
	if old, err = filepath.Glob(filepath.Join(filepath.Dir(path), "orders.0*.ss")); err != nil {
		t.Fatal(err)
	}
	for _, p := range old {
		if err := osfile.Remove(p); err != nil {
			t.Fatal(err)
		}
	}
	open(t, settings.Settings{Path: path}, pluginapi.Usage{}).expectGroupRefused(core.FaultConflict, "(ms) no longer exists", "rotate.keep", "remove")
}

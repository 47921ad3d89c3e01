// SPDX-License-Identifier: Apache-2.0

package position

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func openTracker(t *testing.T, folder, group, name string) *Tracker {
	t.Helper()
	tr, err := Open(folder, group, name, "archive")
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

func closeTracker(t *testing.T, tr *Tracker) {
	t.Helper()
	if err := tr.Close(); err != nil {
		t.Error(err)
	}
}

func refundAttempts(t *testing.T, tr *Tracker, but ...*Entry) {
	t.Helper()
	if err := tr.RefundAttempts(but...); err != nil {
		t.Error(err)
	}
}

func attempts(tr *Tracker) []uint32 {
	var ns []uint32
	for tr.PeekRedelivery() != nil {
		ns = append(ns, tr.Redeliver().Attempt)
	}
	return ns
}

func TestAttempts(t *testing.T) {
	folder, s := t.TempDir(), stream(10)
	tr := openTracker(t, folder, "billing", "orders")
	if !tr.IsNew() {
		t.Error("a new group is not fresh")
	}
	if err := tr.Reset(s[0].Place); err != nil || tr.IsNew() {
		t.Fatalf("begin: %v, fresh %v", err, tr.IsNew())
	}
	es := tr.Deliver(nil, s[:4], s[4].Place)
	if err := tr.Settle([]Verdict{{Entry: es[1]}, {Entry: es[2], Requeue: true}}); err != nil {
		t.Fatal(err)
	}
	tr.Release(es[3])
	closeTracker(t, tr)

	tr = openTracker(t, folder, "billing", "orders")
	if tr.IsNew() || tr.Next() != s[4].Place || tr.Unsettled() != 3 {
		t.Errorf("fresh %v, next %v, %d unsettled", tr.IsNew(), tr.Next(), tr.Unsettled())
	}
	if last, ok := tr.Last(); !ok || last != s[3] {
		t.Errorf("last %v, %v, want %v", last, ok, s[3])
	}
	if d := cmp.Diff([]uint32{2, 2, 2}, attempts(tr)); d != "" {
		t.Errorf("attempts after one reopen (-want +got):\n%s", d)
	}
	if err := tr.Save(); err != nil {
		t.Fatal(err)
	}
	closeTracker(t, tr)

	tr = openTracker(t, folder, "billing", "orders")
	if d := cmp.Diff([]uint32{3, 3, 3}, attempts(tr)); d != "" {
		t.Errorf("attempts after two reopens (-want +got):\n%s", d)
	}
	closeTracker(t, tr)
}

// RefundAttempts undoes the attempt of each in-flight delivery. Deliveries that were released, requeued or
// passed as arguments keep their count.
func TestRefundAttempts(t *testing.T) {
	folder, s := t.TempDir(), stream(20)
	tr := openTracker(t, folder, "billing", "orders")
	if err := tr.Reset(s[0].Place); err != nil {
		t.Fatal(err)
	}
	es := tr.Deliver(nil, s[:6], s[6].Place)
	if err := tr.Settle([]Verdict{{Entry: es[0]}, {Entry: es[1], Requeue: true}, {Entry: es[2], Requeue: true}}); err != nil {
		t.Fatal(err)
	}
	again := tr.Redeliver()
	tr.Release(es[3])
	refundAttempts(t, tr, es[4], es[2], es[0])
	if again.Attempt != 1 || es[5].Attempt != 0 {
		t.Errorf("attempts %d and %d are left", again.Attempt, es[5].Attempt)
	}
	closeTracker(t, tr)
	for range 3 {
		tr = openTracker(t, folder, "billing", "orders")
		if tr.Next() != s[6].Place || tr.Unsettled() != 5 {
			t.Errorf("next %v, %d unsettled", tr.Next(), tr.Unsettled())
		}
		if d := cmp.Diff([]uint32{2, 2, 2, 2, 1}, attempts(tr)); d != "" {
			t.Errorf("attempts (-want +got):\n%s", d)
		}
		refundAttempts(t, tr)
		closeTracker(t, tr)
	}
	// A refund applies only once. If the tracker closes without calling RefundAttempts, its deliveries count as attempts.
	tr = openTracker(t, folder, "billing", "orders")
	attempts(tr)
	closeTracker(t, tr)
	tr = openTracker(t, folder, "billing", "orders")
	if d := cmp.Diff([]uint32{3, 3, 3, 3, 2}, attempts(tr)); d != "" {
		t.Errorf("attempts after a close without a refund (-want +got):\n%s", d)
	}
	closeTracker(t, tr)
}

// If the refund cannot be saved, no record is lost and every delivery counts as an attempt.
func TestRefundAttemptsOnAFullDisk(t *testing.T) {
	s, d := stream(10), &fakeDisk{}
	tr := mustOpen(t, d)
	if err := tr.Reset(s[0].Place); err != nil {
		t.Fatal(err)
	}
	tr.Deliver(nil, s[:3], s[3].Place)
	refundAttempts(t, tr)
	d.fail, d.short = 1, 50
	if err := tr.Close(); !errors.Is(err, errFull) || !d.closed {
		t.Errorf("close: %v, closed %v", err, d.closed)
	}
	tr = mustOpen(t, d.clone())
	if d := cmp.Diff([]uint32{2, 2, 2}, attempts(tr)); d != "" || tr.Next() != s[3].Place {
		t.Errorf("next %v, attempts (-want +got):\n%s", tr.Next(), d)
	}
}

func TestOneReaderForEachName(t *testing.T) {
	folder := t.TempDir()
	tr := openTracker(t, folder, "billing", "orders.*")
	_, err := Open(folder, "billing", "orders.*", "second")
	var locked *LockedError
	if !errors.As(err, &locked) || locked.Group != "billing" || locked.Name != "orders.*" || locked.Path != tr.Path() {
		t.Fatalf("opened twice: %v", err)
	}
	if want := pid() + " archive"; locked.Holder != want {
		t.Errorf("holder %q, want %q", locked.Holder, want)
	}
	others := []*Tracker{openTracker(t, folder, "billing", "orders.a"), openTracker(t, folder, "audit", "orders.*"), openTracker(t, folder, "billing", "*")}
	closeTracker(t, tr)
	closeTracker(t, openTracker(t, folder, "billing", "orders.*"))
	for _, o := range others {
		closeTracker(t, o)
	}
}

func TestNames(t *testing.T) {
	long := string(make([]byte, maxNameLen+1))
	for _, tt := range []struct{ group, name, field string }{
		{"", "orders", "group"},
		{"..", "orders", "group"},
		{"a/b", "orders", "group"},
		{long, "orders", "group"},
		{"g", "", "name"},
		{"g", "a/b", "name"},
		{"g", "a*b", "name"},
		{"g", "a**", "name"},
	} {
		var bad *NameError
		if _, err := Open(t.TempDir(), tt.group, tt.name, ""); !errors.As(err, &bad) || bad.Field != tt.field {
			t.Errorf("group %q, name %q: %v", tt.group, tt.name, err)
		}
	}
	folder := t.TempDir()
	for _, name := range []string{"..", ".", "*", "-", "a*"} {
		closeTracker(t, openTracker(t, folder, "g", name))
	}
	if found, err := filepath.Glob(filepath.Join(folder, "g", "*.pos")); err != nil || len(found) != 5 {
		t.Errorf("files %q, %v", found, err)
	}
}

func TestInvalidPositionFilesAreRefused(t *testing.T) {
	folder := t.TempDir()
	tr := openTracker(t, folder, "g", "orders")
	if err := tr.Reset(Place{Created: 1, Offset: 128}); err != nil {
		t.Fatal(err)
	}
	closeTracker(t, tr)
	good := filetest.Read(t, tr.Path())
	for name, spoil := range map[string]func(b []byte) []byte{
		"text":           func([]byte) []byte { return []byte("orders at 128") },
		"version":        func(b []byte) []byte { b[7]++; return b },
		"head":           func(b []byte) []byte { b[11] ^= 1; return b },
		"state":          func(b []byte) []byte { b[slotsOffset+slotHeadLen] ^= 1; return b },
		"cut":            func(b []byte) []byte { return b[:len(b)-1] },
		"another name":   func(b []byte) []byte { copy(b, appendHead(nil, "g", "Orders")); return b },
		"too much":       func(b []byte) []byte { b = append(b, 7); fillSlotHead(b[slotsOffset:], 9); return b },
		"unknown change": func(b []byte) []byte { return withChange(b, 99, 1) },
		"no such record": func(b []byte) []byte { return withChange(b, changeSettled, 1, 0, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			filetest.Write(t, tr.Path(), spoil(append([]byte(nil), good...)))
			var corrupt *CorruptError
			if _, err := Open(folder, "g", "orders", ""); !errors.As(err, &corrupt) || corrupt.Path != tr.Path() {
				t.Errorf("opened: %v", err)
			}
		})
	}
	// If the newer slot is corrupt, the tracker loads the older one.
	filetest.Write(t, tr.Path(), good)
	tr = openTracker(t, folder, "g", "orders")
	if err := tr.Reset(Place{Created: 1, Offset: 999}); err != nil {
		t.Fatal(err)
	}
	closeTracker(t, tr)
	f, err := os.OpenFile(tr.Path(), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, slotsOffset+slotSize+5); err != nil {
		t.Fatal(err)
	}
	f.Close()
	tr = openTracker(t, folder, "g", "orders")
	if tr.Next().Offset != 128 {
		t.Errorf("next %v", tr.Next())
	}
	closeTracker(t, tr)
}

// withChange appends a change to the encoded position b.
func withChange(b []byte, body ...byte) []byte {
	s, err := decodeSlot(b[slotsOffset:])
	if err != nil {
		panic(err)
	}
	c := append(make([]byte, changeHeadLen), body...)
	fillChangeHead(c, s.checksum)
	return append(b[:slotsOffset+s.end], c...)
}

// A full disk loses nothing. An unsaved ack is saved by the next write, or else its record is redelivered.
func TestWritesThatFail(t *testing.T) {
	s, d := stream(10), &fakeDisk{}
	tr := mustOpen(t, d)
	d.fail, d.short = 1, 30
	if err := tr.Reset(s[0].Place); !errors.Is(err, errFull) {
		t.Fatalf("begin: %v", err)
	}
	if again := mustOpen(t, d.clone()); !again.IsNew() {
		t.Error("a partly written state was loaded as a position")
	}
	es := tr.Deliver(nil, s[:4], s[4].Place)
	if err := tr.Save(); err != nil {
		t.Fatal(err)
	}
	d.fail, d.short = 1, 5
	vs := []Verdict{{Entry: es[0]}, {Entry: es[1], Requeue: true}}
	if err := tr.Settle(vs); !errors.Is(err, errFull) || vs[0].Outcome != Done || vs[1].Outcome != Done {
		t.Fatalf("settle: %v, %+v", err, vs)
	}
	if n := mustOpen(t, d.clone()).Unsettled(); n != 4 {
		t.Errorf("%d unsettled on disk, want 4", n)
	}
	if err := tr.Save(); err != nil {
		t.Fatal(err)
	}
	want := []savedEntry{{s[1].Place, 1}, {s[2].Place, 1}, {s[3].Place, 1}}
	if diff := cmp.Diff(want, pending(mustOpen(t, d.clone())), cmp.AllowUnexported(savedEntry{})); diff != "" {
		t.Errorf("unsettled (-want +got):\n%s", diff)
	}
}

func TestFirstPositionAndSeeksSurviveAPowerFailure(t *testing.T) {
	disk, s := &fakeDisk{}, stream(10)
	tr := mustOpen(t, disk)
	for _, start := range []int{5, 2} {
		if err := tr.Reset(s[start].Place); err != nil {
			t.Fatal(err)
		}
		tr.Deliver(nil, s[start:start+1], s[start+1].Place)
		if err := tr.Save(); err != nil {
			t.Fatal(err)
		}
		restarted := mustOpen(t, &fakeDisk{bytes: disk.synced})
		if got, want := restarted.Next(), s[start].Place; restarted.IsNew() || got != want {
			t.Errorf("got the position %v after a power failure, want %v", got, want)
		}
	}
}

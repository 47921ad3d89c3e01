// SPDX-License-Identifier: Apache-2.0

package position

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// forcePathCheck makes the tracker's next write check whether the position file was deleted or replaced.
func forcePathCheck(tr *Tracker) {
	if f, ok := tr.store.disk.(*file); ok {
		f.lastCheck = time.Time{}
	}
}

// If the position file is deleted or replaced while in use, the tracker recreates it, locks the new file
// and reports that once.
func TestRemovedPositionFileIsRecreated(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, path string){
		"the file": func(t *testing.T, path string) { filetest.RemoveLocked(t, path) },
		"the folder of all groups": func(t *testing.T, path string) {
			filetest.RemoveLocked(t, filepath.Dir(filepath.Dir(path)))
		},
		"replaced by an older one": func(t *testing.T, path string) {
			b := filetest.Read(t, path)
			filetest.RemoveLocked(t, path)
			filetest.Write(t, path, b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			folder := filepath.Join(t.TempDir(), "groups")
			tr := openAtStart(t, folder)
			all := stream(6)
			es := tr.Deliver(nil, all[:5], all[5].Place)
			if err := tr.Settle(acks(es[0])); err != nil {
				t.Fatal(err)
			}
			spoil(t, tr.Path())
			forcePathCheck(tr)
			var renewed *RecreatedError
			if err := tr.Settle(acks(es[1], es[3])); !errors.As(err, &renewed) || renewed.Path != tr.Path() {
				t.Fatalf("settle: %v", err)
			}
			forcePathCheck(tr)
			if err := tr.Settle(acks(es[4])); err != nil {
				t.Fatal(err)
			}
			var locked *LockedError
			if _, err := Open(folder, "billing", "orders", "another"); !errors.As(err, &locked) {
				t.Errorf("opened once more: %v", err)
			}
			if err := tr.Close(); err != nil {
				t.Fatal(err)
			}
			again, err := Open(folder, "billing", "orders", "")
			if err != nil {
				t.Fatal(err)
			}
			if got, want := pending(again), []savedEntry{{all[2].Place, 1}}; !slices.Equal(got, want) || again.Next() != all[5].Place {
				t.Errorf("found %v at %v", got, again.Next())
			}
			if err := again.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// If the position file is deleted and another reader creates a new one, the first reader gets a LockedError
// and does not overwrite it.
func TestPositionIsTakenOver(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "groups")
	tr := openAtStart(t, folder)
	all := stream(3)
	es := tr.Deliver(nil, all[:2], all[2].Place)
	if err := tr.Save(); err != nil {
		t.Fatal(err)
	}
	filetest.RemoveLocked(t, folder)
	other := openAtStart(t, folder)
	forcePathCheck(tr)
	var locked *LockedError
	for _, e := range es {
		if err := tr.Settle(acks(e)); !errors.As(err, &locked) {
			t.Errorf("settle: %v", err)
		}
	}
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}
	var renewed *RecreatedError
	if err := tr.Close(); !errors.As(err, &renewed) {
		t.Errorf("close: %v", err)
	}
}

func openAtStart(t *testing.T, folder string) *Tracker {
	t.Helper()
	tr, err := Open(folder, "billing", "orders", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := tr.Reset(stream(1)[0].Place); err != nil {
		t.Fatal(err)
	}
	return tr
}

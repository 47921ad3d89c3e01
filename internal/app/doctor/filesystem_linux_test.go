// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

func reportOnJournal(t *testing.T, path string, offline bool) *Report {
	r := new(Report)
	r.CheckService(t.Context(), Service{
		NewHost: func(opts ...host.Option) (*host.Host, []host.Finding) {
			h := host.New(opts...)
			h.Endpoint("shop", hosttest.NewBroker().Plugin(hosttest.Session()), nil)
			return h, nil
		},
		Journal: storage.Config{Path: path}, Offline: offline,
		Format: host.Finding.String, Log: slog.New(slog.DiscardHandler), Timeout: DefaultTimeout,
	})
	return r
}

func TestJournalOnTmpfsIsARisk(t *testing.T) {
	memory := tempdir.In(t, "/dev/shm")
	j, err := journal.Open(memory + "/old.db")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	err = errors.Join(
		j.Close(),
		os.Mkdir(memory+"/inner", 0o700),
		os.Mkdir("links", 0o700),
		os.Symlink(memory+"/inner", "directory"),
		os.Symlink(memory+"/old.db", "file"),
		os.Symlink(memory+"/new.db", "dangling"),
		os.Symlink("../file", "links/relative"),
	)
	if err != nil {
		t.Fatal(err)
	}
	for name, path := range map[string]string{
		"existing file":              memory + "/old.db",
		"new file":                   memory + "/new.db",
		"link to the directory":      "directory/new.db",
		"parent of a link":           "directory/../new.db",
		"link to the file":           "file",
		"link to a new file":         "dangling",
		"relative link to that link": "links/relative",
	} {
		t.Run(name, func(t *testing.T) {
			r := reportOnJournal(t, path, false)
			if risk := r.findRisk("journal:file_system"); risk == nil || !strings.Contains(risk.Detail, "tmpfs") || r.Err(true) == nil {
				t.Fatalf("got %+v, want a risk that names tmpfs", r.Checks)
			}
			r.Accept([]string{"journal:file_system"})
			if err := r.Err(true); err != nil {
				t.Errorf("got %v after accepting the risk: %+v", err, r.Checks)
			}
			if r := reportOnJournal(t, path, true); r.Risks != 0 {
				t.Errorf("got %+v, want no risk with --offline", r.Checks)
			}
		})
	}
}

// Any writable directory may be on overlayfs, so /proc stands in for a disk.
func TestLinkFromTmpfsToAnotherFileSystemIsNoRisk(t *testing.T) {
	link := tempdir.In(t, "/dev/shm") + "/orders.db"
	if err := os.Symlink("/proc/orders.db", link); err != nil {
		t.Fatal(err)
	}
	if r := reportOnJournal(t, link, false); r.Risks != 0 {
		t.Errorf("got %+v, want no risk", r.Checks)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package doctor

import (
	"net"
	"os"
	"testing"
)

func TestBindCheckCreatesAndRemovesNoSocketFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	live, err := net.ListenUnix("unix", &net.UnixAddr{Name: "live"})
	if err != nil {
		t.Fatal(err)
	}
	defer live.Close()
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: "stale"})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	stale.Close()
	os.WriteFile("text", nil, 0o600)
	for bind, want := range map[string]string{
		"ipc://new": "ok", "ipc://stale": "ok", "ipc://live": "warn",
		"ipc://text": "fail", "ipc://missing/q": "fail",
	} {
		var r Report
		r.Add(bind, "", checkBind(t.Context(), bind))
		if r.Checks[0].Status != want {
			t.Errorf("got %v, want %s", r.Checks[0], want)
		}
	}
	if files, _ := os.ReadDir("."); len(files) != 3 {
		t.Errorf("got %v, want live, stale and text", files)
	}
}

// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"net"
	"os"
	"testing"
)

func TestBindCheckCreatesAndRemovesNoSocketFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	listen := func(network, address string) string {
		l, err := new(net.ListenConfig).Listen(t.Context(), network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l.Addr().String()
	}
	port, live := "tcp://"+listen("tcp", "127.0.0.1:0"), "ipc://"+listen("unix", "live")
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: "stale"})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	stale.Close()
	os.WriteFile("text", nil, 0o600)
	for bind, want := range map[string]string{
		"tcp://127.0.0.1:*": "ok", "ipc://new": "ok", "ipc://stale": "ok",
		port: "warn", live: "warn",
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

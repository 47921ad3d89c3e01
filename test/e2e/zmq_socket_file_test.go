// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// After SIGKILL of a plugin, its replacement takes over the leftover IPC socket file. After SIGKILL of
// the host, the file is removed.
func TestKilledHostLeavesNoSocketFiles(t *testing.T) {
	t.Parallel()
	path := filepath.Join(tempdir.Short(t), "s.sock")
	c := childConfig{
		Endpoints:     []childEndpoint{{Name: "in", Plugin: "zmq", Path: zmqPlugin(t), Settings: bound(settings.PatternQueue, "ipc://"+path)}},
		Subscriptions: []childSubscription{{From: "in", Name: "jobs", IgnoresScript: true}},
	}
	push := libzmq.Start(t).Open("PUSH", libzmq.Options{Connect: []string{"ipc://" + path}})
	p := startChild(t, c, withRuntimeDir(tempdir.Short(t)))
	p.next("ready")
	push.AwaitEvent("HANDSHAKE_SUCCEEDED")
	push.Send("jobs", "", "x")
	p.next("run")
	waittest.Until(t, "the plugin's pid is logged", func() bool { return p.plugins()["in"] > 0 })
	if err := syscall.Kill(p.plugins()["in"], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	push.AwaitEvent("DISCONNECTED") // otherwise the next message could go to the dead plugin
	push.AwaitEvent("HANDSHAKE_SUCCEEDED")
	waittest.Until(t, "its plugin is started again", func() bool { return len(p.log.containing("INFO", "endpoint is up")) == 2 })
	push.Send("jobs", "", "y")
	p.next("run")
	p.kill()
	push.AwaitEvent("DISCONNECTED")
	waittest.Until(t, "the file is gone", func() bool {
		_, err := os.Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	})
}

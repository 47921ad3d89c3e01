// SPDX-License-Identifier: Apache-2.0

//go:build unix

package peering

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// leaveStaleSocket creates the socket file that a killed process would leave behind.
func leaveStaleSocket(t *testing.T, path string) {
	t.Helper()
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	l.Close()
}

func TestStaleFilesAreReplaced(t *testing.T) {
	folder := tempdir.Short(t)
	path := filepath.Join(folder, "s")
	leaveStaleSocket(t, path)
	s := serve(t, zmq4.Pull, withBind(t, "ipc://"+path))
	send(t, dialAs(t, "ipc://"+path, zmq4.Push), "m1")
	waittest.Until(t, "a message", func() bool { return s.received() == 1 })
	if got := filetest.Names(t, folder); len(got) != 1 {
		t.Errorf("directory contains %q, want only the socket", got)
	}
}

// When several listeners race to replace a stale socket file, exactly one wins and is reachable.
func TestOneOfManyGetsAStalePath(t *testing.T) {
	folder := tempdir.Short(t)
	path := filepath.Join(folder, "s")
	for range 40 {
		leaveStaleSocket(t, path)
		const many = 6
		starts := make([]*fixture, many)
		var all sync.WaitGroup
		for i := range many {
			all.Go(func() {
				s := &fixture{log: &logtest.Log{}}
				p, err := Start(context.Background(), s.config(zmq4.Pull, withBind(t, "ipc://"+path)))
				var f *core.Fault
				switch {
				case err == nil:
					s.Peering = p
					starts[i] = s
				case !errors.As(err, &f) || f.Code != core.FaultConflict:
					t.Errorf("Start failed with %v, want a conflict", err)
				}
			})
		}
		all.Wait()
		var winner *fixture
		for _, s := range starts {
			if s != nil && winner != nil {
				t.Fatal("two listeners share one path")
			}
			if s != nil {
				winner = s
			}
		}
		if winner == nil {
			t.Fatal("no listener got the path")
		}
		send(t, dialAs(t, "ipc://"+path, zmq4.Push), "m1")
		waittest.Until(t, "a message", func() bool { return winner.received() == 1 })
		winner.end(t)
		if got := filetest.Names(t, folder); len(got) != 0 {
			t.Fatalf("directory contains %q after Close, want nothing", got)
		}
	}
}

func TestLiveFilesAreAConflict(t *testing.T) {
	path := filepath.Join(tempdir.Short(t), "s")
	s := serve(t, zmq4.Pull, withBind(t, "ipc://"+path))
	f := startFault(t, withBind(t, "ipc://"+path))
	if f.Code != core.FaultConflict || !strings.Contains(f.Message, path) {
		t.Errorf("the fault is %d: %v", f.Code, f)
	}
	send(t, dialAs(t, "ipc://"+path, zmq4.Push), "m1")
	waittest.Until(t, "a message", func() bool { return s.received() == 1 })
	if got := s.log.Lines("level="); len(got) != 0 {
		t.Errorf("the first listener logged %q", got)
	}
}

// Dialing a live datagram socket does not fail with ECONNREFUSED, so its file is not treated as stale.
func TestDatagramSocketsAreAConflict(t *testing.T) {
	path := filepath.Join(tempdir.Short(t), "s")
	other, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if f := startFault(t, withBind(t, "ipc://"+path)); f.Code != core.FaultConflict || !strings.Contains(f.Message, path) {
		t.Errorf("the fault is %d: %v", f.Code, f)
	}
	if _, err := os.Lstat(path); err != nil {
		t.Error(err)
	}
}

// A file that is not a socket is never replaced.
func TestOtherFilesAreLeftAlone(t *testing.T) {
	for _, c := range []struct {
		name string
		make func(path string) error
	}{
		{"regular", func(path string) error { return os.WriteFile(path, []byte("mine"), 0o600) }},
		{"folder", func(path string) error { return os.Mkdir(path, 0o700) }},
		{"symbolic link", func(path string) error { return os.Symlink(path+".elsewhere", path) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(tempdir.Short(t), "s")
			if err := c.make(path); err != nil {
				t.Fatal(err)
			}
			before, err := os.Lstat(path)
			if err != nil {
				t.Fatal(err)
			}
			f := startFault(t, withBind(t, "ipc://"+path))
			if f.Code != core.FaultConflict || !strings.Contains(f.Message, path) {
				t.Errorf("the fault is %d: %v", f.Code, f)
			}
			after, err := os.Lstat(path)
			if err != nil || !os.SameFile(before, after) || after.Size() != before.Size() {
				t.Errorf("the file is %v, %v, and was %v", after, err, before)
			}
		})
	}
}

// Close does not remove a file that has replaced its socket file. A missing socket file is not an error.
func TestFilesThatChangeUnderAListener(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(path string) error
		stays  bool
	}{
		{"removed", os.Remove, false},
		{"replaced", func(path string) error {
			if err := os.WriteFile(path+".new", []byte("other"), 0o600); err != nil {
				return err
			}
			return os.Rename(path+".new", path)
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(tempdir.Short(t), "s")
			s := serve(t, zmq4.Pull, withBind(t, "ipc://"+path))
			if err := c.change(path); err != nil {
				t.Fatal(err)
			}
			s.end(t)
			if _, err := os.Lstat(path); (err == nil) != c.stays {
				t.Errorf("after Close: %v, stays: %t", err, c.stays)
			}
			if got := s.log.Lines("level=WARN"); len(got) != 0 {
				t.Errorf("lines: %q", got)
			}
		})
	}
}

func TestMissingFoldersAreNamed(t *testing.T) {
	folder := filepath.Join(tempdir.Short(t), "missing")
	f := startFault(t, withBind(t, "ipc://"+folder+"/s"))
	if f.Code != core.FaultNotFound || !strings.Contains(f.Message, folder+" does not exist") {
		t.Errorf("the fault is %d: %v", f.Code, f)
	}
}

// Closing the old instance does not remove the socket file that the new instance has created.
func TestRollingRestart(t *testing.T) {
	folder := tempdir.Short(t)
	path := filepath.Join(folder, "s")
	old := serve(t, zmq4.Pull, withBind(t, "ipc://"+path))
	kept := dialAs(t, "ipc://"+path, zmq4.Push)
	old.peers(t, 1)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	young := serve(t, zmq4.Pull, withBind(t, "ipc://"+path))
	send(t, kept, "of the old one")
	waittest.Until(t, "a message", func() bool { return old.received() == 1 })
	old.end(t)
	if got := filetest.Names(t, folder); len(got) != 1 || got[0] != "s" {
		t.Fatalf("directory contains %q after the old instance closed", got)
	}
	send(t, dialAs(t, "ipc://"+path, zmq4.Push), "m1")
	waittest.Until(t, "a message arrives", func() bool { return young.received() == 1 })
	if got := old.log.Lines("level=WARN"); len(got) != 0 {
		t.Errorf("the old instance logged %q", got)
	}
	young.end(t)
	if got := filetest.Names(t, folder); len(got) != 0 {
		t.Errorf("directory contains %q after the new instance closed", got)
	}
}

func TestIPCAddresses(t *testing.T) {
	t.Parallel()
	checkAddresses(t, []addressCase{
		{text: "ipc:///run/x.sock", want: "ipc:///run/x.sock"},
		{text: "ipc://x.sock", bind: true, want: "ipc://x.sock"},
		{text: "ipc://", reason: "file name is missing"},
		{text: "ipc:///run/", reason: "file name is missing"},
		{text: "ipc://@abstract", reason: "abstract socket"},
		{text: "ipc://*", bind: true, reason: "wildcard"},
		{text: "ipc:///" + strings.Repeat("x", maxPath), reason: "bytes; the limit is"},
		{text: "ipc:///a\x00b", reason: "zero byte"},
	})
}

// bindAddresses returns an address of each network.
func bindAddresses(t *testing.T) []string {
	return []string{fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t)), "ipc://" + tempdir.Short(t) + "/s"}
}

// If the socket file does not exist yet, the dialer retries until it appears.
func TestDialWaitsForTheSocketFile(t *testing.T) {
	path := filepath.Join(tempdir.Short(t), "s")
	s := serve(t, zmq4.Push, withConnect(t, "ipc://"+path))
	waittest.Until(t, "a failed dial is reported", func() bool { return len(s.links()) > 0 })
	if got := s.links(); len(got) != 1 || !strings.Contains(got[0], syscall.ENOENT.Error()) {
		t.Errorf("links: %q", got)
	}
	other := serve(t, zmq4.Pull, withBind(t, "ipc://"+path))
	s.peers(t, 1)
	other.end(t)
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Lstat after Close = %v, want ErrNotExist", err)
	}
}

// A SUB peer cannot talk to a PULL socket. It is disconnected, with a warning that names both types.
func TestPeersOfTheWrongTypeAreRefused(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "ipc://"+tempdir.Short(t)+"/s"))
	nc := dialRaw(t, s.Addresses()[0])
	began := time.Now()
	_, _ = zmtp.Open(t.Context(), nc, zmtp.Options{Type: zmq4.Sub, MaxMessage: 1})
	if !waitClosed(nc) {
		t.Error("the connection is still open")
	}
	waittest.Until(t, "a failed handshake", func() bool { return s.Counters().Failed == 1 })
	expectWarning(t, s, began, "SUB", "PULL", fmt.Sprintf("(process %d)", os.Getpid()))
}

// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// A new service has taken the path of an old one, which then stops: it
// leaves the socket that is not its own.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	path := filepath.Join(socketFolder(t), "s.sock")
	start := func() (*service, *tally) {
		s := newService(t)
		runs := s.notes(s.zmq("in", bound(settings.PatternQueue, "ipc://"+path)).Subscription("jobs"), acks)
		s.serve()
		return s, runs
	}
	old, former := start()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	next, runs := start()
	old.stops()
	p := newService(t)
	out := p.zmq("out", dialing(settings.PatternQueue, "ipc://"+path))
	jobs := p.to(out, "jobs")
	p.serve()
	want := numbered(10)
	p.sends(t.Context(), jobs, want...)
	waittest.Until(t, "all have run", func() bool { n, _ := runs.total(); return n == len(want) })
	if diff := cmp.Diff(want, runs.keys()); diff != "" {
		t.Errorf("handled (-want +got):\n%s", diff)
	}
	if n, _ := former.total(); n > 0 {
		t.Errorf("%d were handled by the old one", n)
	}
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
	p.stops()
	next.stops()
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file stays after its owner: %v", err)
	}
}

// Passwords, and encryption, are no settings that are silently ignored.
func TestZeroMQCredentialsAreRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, field string
		set         map[string]any
	}{
		{"plain", "security", map[string]any{"security": "plain"}},
		{"curve", "security", map[string]any{"security": "curve"}},
		{"user and password", "username", map[string]any{"username": "u", "password": "p"}},
		{"in the address", "bind", map[string]any{"bind": "tcp://u:p@127.0.0.1:0"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			set := map[string]any{"pattern": settings.PatternQueue, "bind": anyPort}
			for k, v := range tt.set {
				set[k] = v
			}
			s := newService(t)
			in := s.Endpoint("in", host.Plugin{Name: "zmq", Path: zmqPlugin(t)}, set)
			s.notes(in.Subscription("jobs"), acks)
			e := s.refused()
			if text := e.Error(); !strings.Contains(text, tt.field) || !strings.Contains(text, "in") {
				t.Errorf("%q does not name %s", text, tt.field)
			}
			t.Log(e)
			if n := len(s.log.having("", "listens")); n > 0 {
				t.Error("it has listened")
			}
		})
	}
}

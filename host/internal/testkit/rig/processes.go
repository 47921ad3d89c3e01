// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"os"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Processes is a memory broker whose plugins run as real processes. Dir holds their sockets,
// so that tests can check for leftover files.
type Processes struct {
	*memtest.Fixture
	Ctx context.Context
	Dir string
}

// Service is like NewService, with start and connect timeouts long enough for a busy machine.
func (b *Processes) Service(t *testing.T, opts ...host.Option) *Service {
	t.Helper()
	return NewService(t, append([]host.Option{
		host.WithStartLimit(waittest.Timeout), host.WithConnectLimit(waittest.Timeout),
	}, opts...)...)
}

// Attach adds an endpoint that runs the memory plugin.
func (b *Processes) Attach(h *host.Host, name string, s settings.Settings) *host.Endpoint {
	s.Control = true
	return h.Endpoint(name, host.Plugin{Name: "memory", Path: b.Path, Env: []string{memory.EnvAddress}}, s)
}

// NothingLeft checks that the given plugin processes have exited and left no files.
func (b *Processes) NothingLeft(t *testing.T, pids ...int) {
	t.Helper()
	for _, pid := range pids {
		waittest.Until(t, "the plugin is gone", func() bool { return programtest.Gone(pid) })
	}
	if files := b.files(t); len(files) > 0 {
		t.Errorf("left behind: %v", files)
	}
}

// files lists the files in the plugins' socket directory.
func (b *Processes) files(t *testing.T) []string {
	t.Helper()
	var out []string
	entries, err := os.ReadDir(b.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		inner, _ := os.ReadDir(b.Dir + "/" + e.Name())
		if !e.IsDir() || len(inner) > 0 {
			out = append(out, e.Name())
		}
		for _, i := range inner {
			out = append(out, e.Name()+"/"+i.Name())
		}
	}
	return out
}

func (b *Processes) Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func NewProcesses(t *testing.T) *Processes {
	t.Helper()
	b := OpenProcesses(t, tempdir.ForPlugins(t))
	t.Setenv(memory.EnvAddress, b.Address)
	return b
}

// OpenProcesses is NewProcesses for parallel tests. Its plugins learn the broker's address only in
// Configure, so a test cannot inject a fault before that step.
func OpenProcesses(t *testing.T, dir string) *Processes {
	t.Helper()
	broker := memtest.Start(t) // may build the plugin, which must not use up the timeout
	ctx, cancel := context.WithTimeout(t.Context(), 2*waittest.Timeout)
	t.Cleanup(cancel)
	return &Processes{Fixture: broker, Ctx: ctx, Dir: dir}
}

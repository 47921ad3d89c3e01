// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	goservice "github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/app/storage"
)

func TestServiceDefaultsGiveThePlanOfAGoService(t *testing.T) {
	t.Parallel()
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			for _, s := range transportSetups[transport] {
				if diff := gocmp.Diff(s.explainGoService(t, transport), s.explainFile(t, transport)); diff != "" {
					t.Errorf("%s (-Go +file):\n%s", s.label, diff)
				}
			}
		})
	}
}

// explainFile returns the plan of a service file with a journal and an HTTP handler, without
// the outcomes of HTTP statuses.
func (s transportSetup) explainFile(t *testing.T, transport string) core.Table {
	t.Helper()
	file := service(t, fmt.Sprintf(`
journal: {path: unused.db}
memory_budget: 0
endpoints: {in: {transport: %s, stdio: %t, settings: %s}}
subscriptions: [{from: in, name: orders%s, options: %s, http: {url: "http://127.0.0.1:1"}}]
`, transport, transport == "pipe", cmp.Or(s.settings, "{}"), s.suffix, cmp.Or(s.options, "{}")))
	var tables []core.Table
	if err := json.Unmarshal([]byte(expect(t, 0, "", "explain", "-o=json", file)), &tables); err != nil {
		t.Fatal(err)
	}
	for i := range tables[0].Profiles {
		p := &tables[0].Profiles[i]
		p.Rows = slices.DeleteFunc(p.Rows, func(r core.Row) bool { return strings.HasPrefix(r.Outcome, "HTTP ") })
		p.Overview.Results = slices.DeleteFunc(p.Overview.Results, func(r core.OverviewRow) bool { return strings.HasPrefix(r.Result, "HTTP ") })
	}
	return tables[0]
}

// explainGoService returns the plan of a Go service without rules.
func (s transportSetup) explainGoService(t *testing.T, transport string) core.Table {
	t.Helper()
	s.retryTo = false
	program := goservice.Service{
		Logger:   slog.New(slog.DiscardHandler),
		Register: func(h *host.Host) { s.register(t, h, transport, nil) },
	}
	tables, err := program.NewHost(storage.Config{Path: "unused.db"}.Unopened(), host.WithMemoryBudget(0)).Explain(t.Context())
	if err != nil {
		t.Fatalf("%s: %v", s.label, err)
	}
	return tables[0]
}

func TestDrainLimitFlagOverridesServiceDefaults(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		lossy      bool
		flag, want string
	}{
		{true, "", "limit=none"},
		{false, "", "limit=20s"},
		{false, "--drain-limit=1h", "limit=1h0m0s"},
		{false, "--drain-limit=0", "limit=none"},
	} {
		fields := fmt.Sprintf("defaults: {lossy: %t}\njournal: {path: %q}", tt.lossy, filepath.Join(t.TempDir(), "journal.db"))
		s := start(t, service(t, fields+forwardingService), strings.Fields(tt.flag)...)
		s.signal(t, syscall.SIGTERM)
		s.wantExit(t, 0)
		if len(s.log.Lines("host is shutting down", tt.want)) != 1 {
			t.Errorf("%+v: the log has another limit:\n%s", tt, s.log)
		}
	}
}

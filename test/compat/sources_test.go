// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func TestStoredSourcesRevealAChangeOfTransport(t *testing.T) {
	t.Parallel()
	each(t, "releases/*/sources.json", func(t *testing.T, path string) { checkSources(t, filepath.Dir(path)) })
}

func checkSources(t *testing.T, release string) {
	j, admin := openSQLite(t, copySQLite(t, filepath.Join(release, "sqlite.db")))
	wantFields(t, readSources(t, j.Sources()), filepath.Join(release, "sources.json"))

	s := newEmptyShop(t, j, admin)
	plugin := host.Plugin{Name: "file", Path: filepath.Join(bin, "longshore-transport-file")}
	bus := s.host.Endpoint("bus", plugin, settings.Settings{Path: filepath.Join(t.TempDir(), "log.ss")})
	invoices := bus.Subscription("invoices", host.Options(settings.Subscription{Group: "shop"}))
	host.Handle(invoices, s.handle, host.LocalRetries(), host.MaxAttempts(3), host.StoreDeadLetters())
	hosttest.Start(t, s.host)
	awaitProblem(t, s.host, "source_changed")
}

func readSources(t *testing.T, store sources.Store) *sources.Record {
	t.Helper()
	state, err := sources.Read(t.Context(), store)
	check(t, err)
	return state.Record
}

func awaitProblem(t *testing.T, h *host.Host, kind string) {
	t.Helper()
	waittest.Until(t, "the host reports the problem "+kind, func() bool {
		return slices.ContainsFunc(h.Health().Problems, func(p host.Problem) bool { return p.Kind == kind })
	})
}

// wantFields checks that the JSON of value has every field of a release's file, with the same content.
func wantFields(t *testing.T, value any, file string) {
	t.Helper()
	encoded, err := json.Marshal(value)
	check(t, err)
	var got, want any
	check(t, json.Unmarshal(encoded, &got))
	check(t, json.Unmarshal(read(t, file), &want))
	dropNewFields(got, want)
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("%s (-got +want):\n%s", file, diff)
	}
}

// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/plugins/postgres"
)

func TestHosttestImitatesPostgresWithAndWithoutKeepOrder(t *testing.T) {
	var latest *host.Host
	shop := func(plugin host.Plugin) service.Service {
		return service.Service{Name: "shop", Register: func(h *host.Host) {
			latest = h
			db := h.Endpoint("db", plugin, values{"url": "postgres://127.0.0.1:1"})
			group := host.Options(values{"group": "g"})
			handler := func(context.Context, *host.Message[[]byte]) error { return nil }
			host.Handle(db.Subscription("unordered", group), handler)
			host.Handle(db.Subscription("ordered", group), handler, host.ByKey(), host.KeepOrder())
		}}
	}
	sources := func(tables []core.Table) (all []string) {
		for _, table := range tables {
			all = append(all, table.Profiles[0].Source)
		}
		return all
	}
	want, err := shop(host.Plugin{InProcess: postgres.New()}).NewHost(storage.Config{Path: "unused.db"}.Unopened(), hosttest.Logger(t)).Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	hosttest.StartService(t, shop(host.Plugin{Name: "postgres"}), hosttest.NewBroker())
	got := latest.Describe()[0].Tables
	if diff := cmp.Diff(sources(got), sources(want)); diff != "" {
		t.Errorf("capabilities (-hosttest +plugin):\n%s", diff)
	}
}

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
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/sqs"
)

func TestHosttestImitatesPostgresWithAndWithoutKeepOrder(t *testing.T) {
	checkImitation(t, postgres.New(), values{"url": "postgres://127.0.0.1:1"}, func(db *host.Endpoint) {
		group := host.Options(values{"group": "g"})
		host.Handle(db.Subscription("unordered", group), ackAll)
		host.Handle(db.Subscription("ordered", group), ackAll, host.ByKey(), host.KeepOrder())
	})
}

func TestHosttestImitatesStandardAndFIFOQueues(t *testing.T) {
	checkImitation(t, sqs.New(), offlineSQS, func(queues *host.Endpoint) {
		host.Handle(queues.Subscription("standard"), ackAll)
		host.Handle(queues.Subscription("unordered.fifo"), ackAll)
		host.Handle(queues.Subscription("ordered.fifo"), ackAll, host.ByKey(), host.KeepOrder())
	})
}

func ackAll(context.Context, *host.Message[[]byte]) error { return nil }

// checkImitation compares the capabilities that subscriptions get from a transport and from hosttest.
func checkImitation(t *testing.T, transport pluginapi.Transport, settings values, subscribe func(*host.Endpoint)) {
	t.Helper()
	var latest *host.Host
	shop := func(plugin host.Plugin) service.Service {
		return service.Service{Name: "shop", Register: func(h *host.Host) {
			latest = h
			subscribe(h.Endpoint("in", plugin, settings))
		}}
	}
	sources := func(tables []core.Table) (all []string) {
		for _, table := range tables {
			all = append(all, table.Profiles[0].Source)
		}
		return all
	}
	want, err := shop(host.Plugin{InProcess: transport}).NewHost(storage.Config{Path: "unused.db"}.Unopened(), hosttest.Logger(t)).Explain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	hosttest.StartService(t, shop(host.Plugin{Name: transport.Describe().Name}), hosttest.NewBroker())
	got := latest.Describe()[0].Tables
	if diff := cmp.Diff(sources(got), sources(want)); diff != "" {
		t.Errorf("capabilities (-hosttest +plugin):\n%s", diff)
	}
}

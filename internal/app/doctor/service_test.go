// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestProbeOmitsTheIdentityThatATransportDeclares(t *testing.T) {
	type settings struct {
		Member string `json:"member"`
		Wait   string `json:"wait"`
		Size   int64  `json:"size"`
	}
	var got settings
	transport := driver.Driver[settings]{
		Name: "other", Tools: &pluginapi.Tools{Identity: []string{"member"}, Timeout: "wait"},
		Dial: func(_ context.Context, e driver.Endpoint[settings]) (driver.Session, error) {
			got = *e.Settings
			return nil, &core.Fault{Code: core.FaultDenied, Message: "denied"}
		},
	}.Transport()
	var r Report
	r.CheckService(t.Context(), Service{
		NewHost: func(opts ...host.Option) (*host.Host, []host.Finding) {
			h := host.New(opts...)
			h.Endpoint("e", host.Plugin{InProcess: transport}, settings{Member: "service", Size: 1<<53 + 1})
			return h, nil
		},
		Format: host.Finding.String, Log: slog.New(slog.DiscardHandler), Timeout: DefaultTimeout,
	})
	if want := (settings{Wait: "10s", Size: 1<<53 + 1}); got != want {
		t.Errorf("got %+v, want %+v; checks: %+v", got, want, r.Checks)
	}
}

func TestRetriesOfARenamedSubscriptionGetAWarning(t *testing.T) {
	path := filepath.Join(t.TempDir(), "orders.db")
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	if err := j.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{{Endpoint: "e", Subscription: "old"}, {Endpoint: "e", Subscription: "new"}}}); err != nil {
		t.Fatal(err)
	}
	var r Report
	r.checkJournal(t.Context(), path, configuredNames{tables: func() []core.Table { return []core.Table{{Endpoint: "e", Subscription: "new"}} }})
	if len(r.Checks) != 2 || r.Checks[0].Status != "warn" || !strings.Contains(r.Checks[0].Detail, `"old"`) || r.Failed > 0 {
		t.Errorf("got %+v, want one warning about the subscription old", r.Checks)
	}
}

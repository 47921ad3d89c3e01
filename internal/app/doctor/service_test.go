// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/pluginapi"
)

// namedTransport is a transport that has only a name.
type namedTransport struct {
	pluginapi.Transport
	name string
}

func (n namedTransport) Describe() pluginapi.Spec { return pluginapi.Spec{Name: n.name} }

func TestProbeOfAnInProcessTransportHasNoIdentity(t *testing.T) {
	settings := struct {
		ClientID string `json:"client_id"`
		Size     int64  `json:"size"`
	}{"service", 1<<53 + 1}
	got, err := endpoint{plugin: host.Plugin{InProcess: namedTransport{name: "mqtt"}}, settings: settings}.anonymousSettings(DefaultTimeout)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := pluginapi.EncodeSettings(got)
	if want := `{"connect_timeout":"10s","size":9007199254740993}`; err != nil || string(encoded) != want {
		t.Errorf("got %s, %v, want %s", encoded, err, want)
	}
}

func TestRetriesOfARenamedSubscriptionAreNamed(t *testing.T) {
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

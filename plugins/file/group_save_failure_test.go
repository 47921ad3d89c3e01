// SPDX-License-Identifier: Apache-2.0

package file

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/position"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// Repeated failures to save the position are reported only once, until a save succeeds. Acks still succeed.
func TestGroupReportsASaveFailureOnce(t *testing.T) {
	tracker, err := position.Open(t.TempDir(), "billing", "orders", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := tracker.Reset(position.Place{Created: 1, Offset: 128}); err != nil {
		t.Fatal(err)
	}
	if err := tracker.Close(); err != nil { // every later save fails
		t.Fatal(err)
	}
	g := &group{name: "orders", settings: settings.Subscription{Group: "billing"}, tracker: tracker, wake: make(chan struct{}, 1)}
	marks := []position.RecordRef{{Place: position.Place{Created: 1, Offset: 128}}, {Place: position.Place{Created: 1, Offset: 200}}}
	es := tracker.Deliver(nil, marks, position.Place{Created: 1, Offset: 300})
	g.reportSave(tracker.Save())
	for _, e := range es {
		if r := g.Settle(t.Context(), []pluginapi.Verdict{{Handle: e, Kind: core.VerdictAck}}); r[0].Status != pluginapi.ResultDone {
			t.Errorf("ack: %+v", r)
		}
	}
	got, err := g.Receive(t.Context(), pluginapi.Room{})
	if err != nil || len(got.Reports) != 1 || got.Reports[0].Position != tracker.Path() {
		t.Fatalf("received %+v, %v", got, err)
	}
	g.reportSave(nil)
	g.reportSave(tracker.Save())
	if rs := g.takeReports(); len(rs) != 1 {
		t.Errorf("got %d reports for the second failure, want 1", len(rs))
	}
	if r := g.Settle(t.Context(), []pluginapi.Verdict{{Handle: es[0], Kind: core.VerdictReject}, {Handle: 7, Kind: core.VerdictAck}}); r[0].Status != pluginapi.ResultUnsupported || r[1].Status != pluginapi.ResultUnsupported {
		t.Errorf("a reject, and a foreign handle: %+v", r)
	}
}

// A deleted position file is reported as recreated. Nothing was lost, so the report does not warn of redelivery.
func TestGroupReportsARecreatedPositionFile(t *testing.T) {
	tracker, err := position.Open(t.TempDir(), "billing", "orders", "")
	if err != nil {
		t.Fatal(err)
	}
	g := &group{name: "orders", settings: settings.Subscription{Group: "billing"}, tracker: tracker, wake: make(chan struct{}, 1)}
	for range 2 {
		g.reportSave(&position.RecreatedError{Path: tracker.Path()})
	}
	rs := g.takeReports()
	if len(rs) != 2 || g.saveFailing || strings.Contains(rs[0].Fault.Error(), "redelivers") || !strings.Contains(rs[0].Fault.Error(), "recreated") {
		t.Errorf("reports %+v", rs)
	}
	if err := tracker.Close(); err != nil {
		t.Fatal(err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package core_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

var update = flag.Bool("update", false, "write the golden files of testdata/explain")

// goldenCases are the configurations whose Explain output is in testdata/explain.
var goldenCases = []struct {
	name     string
	p        core.Policy
	profiles []core.Capabilities
	retry    core.Route
	dead     core.Route
	d        core.Declared
}{
	{
		"pipe", core.Policy{MaxAttempts: 3, DeadLetter: true, RetryTo: true, Backoff: true},
		[]core.Capabilities{{Order: core.OrderTotal}},
		core.Route{To: core.Destination{Endpoint: "in", Name: "orders"}, State: core.RouteOpen, Own: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Headers: core.HeadersEnveloped}},
		core.Route{To: core.Destination{Endpoint: "in", Name: "dead"}, State: core.RouteOpen, Own: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Headers: core.HeadersEnveloped}},
		core.Declared{Cap: true, RetryTo: true, DeadLetter: true, LongestBackoff: 5 * time.Second},
	},
	{
		"lease", core.Policy{MaxAttempts: 3, DeadLetter: true},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: 10 * time.Second, MaxHold: 10 * time.Second, Counts: core.CountNative, Unsettled: core.UnsettledOnTimeout, Durable: true}},
		core.Route{},
		core.Route{To: core.Destination{Endpoint: "in", Name: "q"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		core.Declared{Cap: true, DeadLetter: true},
	},
	{ // the source requeues and counts, so the retry route stays unused
		"group", core.Policy{MaxAttempts: 3, DeadLetter: true, Backoff: true},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Address: "own", Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal}},
		core.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: core.RetainTransport, Headers: core.HeadersEnveloped}},
		core.Route{To: core.Destination{Endpoint: "in", Name: "dead"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: core.RetainTransport, Headers: core.HeadersEnveloped}},
		core.Declared{Cap: true, DeadLetter: true, LongestBackoff: 5 * time.Second},
	},
	{
		"journal", core.Policy{},
		[]core.Capabilities{outcometable.Kinds()["M"], {Address: "own"}},
		core.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		core.Route{},
		core.Declared{Floor: time.Second, Journal: true, BatchJournal: true},
	},
	{
		"log", core.Policy{RetryTo: true},
		[]core.Capabilities{{Ack: core.AckCumulative, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderPerScope}},
		core.Route{To: core.Destination{Endpoint: "other", Name: "t"}, State: core.RouteOpen, Caps: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxDelay: time.Minute}},
		core.Route{},
		core.Declared{RetryTo: true, Workers: 4, ByKey: true},
	},
	{
		"forward", core.Policy{MaxAttempts: 3},
		[]core.Capabilities{outcometable.Kinds()["A"]},
		core.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		core.Route{},
		core.Declared{Cap: true, Forward: core.Route{To: core.Destination{Endpoint: "other", Name: "next"}, State: core.RouteOpen, Restarts: true, Caps: outcometable.DefaultPublishing()}},
	},
	{
		"reactions", core.Policy{DeadLetter: true, Backoff: true, Elapsed: true},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops, MaxHold: 30 * time.Second, Address: "own", Unsettled: core.UnsettledOnTimeout, Durable: true, Order: core.OrderTotal}},
		core.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		core.Route{To: core.Destination{Endpoint: "in", Name: "q"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		core.Declared{
			DeadLetter: true, LongestBackoff: time.Minute, MaxElapsed: time.Hour, Workers: 8, Batch: 64,
			Panic:       core.Reaction{Outcome: core.Outcome{Kind: core.OutcomeFailFast}},
			Undecodable: core.Reaction{Outcome: core.Outcome{Kind: core.OutcomeDeadLetter}},
			Errors: []core.ErrorClass{
				{Match: "Is(file does not exist)", Reaction: core.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetry}, Spent: true}},
				{Match: "As(*net.OpError)", Reaction: core.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: 5 * time.Second}}},
				{Match: "When(main.go:12)", Reaction: core.Reaction{Outcome: core.Outcome{Kind: core.OutcomeAck}}},
			},
			Snooze: core.SnoozeLimits{Times: 100, Total: time.Hour},
			Reply:  core.Route{State: core.RouteOpen, Restarts: true, Own: true, Caps: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport}},
			Publishes: []core.Route{
				{To: core.Destination{Endpoint: "other", Name: "audit"}, State: core.RouteOpen, Restarts: true, Caps: core.Publishing{Confirms: core.ConfirmQueued, Retains: core.RetainTransport}},
			},
		},
	},
	{ // a requeue rewinds the partition
		"rewinds", core.Policy{},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderPerScope, Rewinds: true}},
		core.Route{}, core.Route{}, core.Declared{},
	},
	{
		"budget", core.Policy{MaxAttempts: 5, Elapsed: true},
		[]core.Capabilities{outcometable.Kinds()["C"]}, core.Route{}, core.Route{},
		core.Declared{Cap: true, MaxElapsed: 10 * time.Minute, Workers: 4, ByKey: true, Snooze: core.SnoozeLimits{Times: 3, Total: time.Minute}},
	},
	{ // MQTT, whose copies come back to this host
		"returns", core.Policy{MaxAttempts: 3, Backoff: true},
		[]core.Capabilities{outcometable.Kinds()["M"]},
		core.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: core.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing(), Drops: true, Returns: true},
		core.Route{},
		core.Declared{Cap: true, LongestBackoff: time.Minute, Journal: true, BatchJournal: true},
	},
	{
		"local-stored", core.Policy{MaxAttempts: 3, DeadLetter: true, Backoff: true, Local: true},
		[]core.Capabilities{outcometable.Kinds()["C"]}, localStored, deadStore,
		core.Declared{Cap: true, DeadLetter: true, LongestBackoff: time.Minute, Journal: true, BatchJournal: true, Workers: 4, ByKey: true, KeepOrder: true, HoldKey: true},
	},
	{
		"local-in-place", core.Policy{MaxAttempts: 3, Backoff: true, Local: true},
		[]core.Capabilities{outcometable.Kinds()["M"], {}}, localInPlace, core.Route{},
		core.Declared{Cap: true, LongestBackoff: time.Minute, LocalRetries: true},
	},
	{ // retries are local because the source has no address for copies
		"local-chosen", core.Policy{},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueNow, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderTotal}},
		localStored, core.Route{},
		core.Declared{Floor: time.Second, Journal: true, BatchJournal: true},
	},
}

func TestExplainGolden(t *testing.T) {
	for _, e := range goldenCases {
		t.Run(e.name, func(t *testing.T) {
			table := core.Explain(e.p, e.profiles, e.retry, e.dead, e.d)
			table.Endpoint, table.Subscription = "in", "orders"
			js, err := json.MarshalIndent(table, "", "  ")
			if err != nil {
				t.Fatal(err)
			}
			golden(t, e.name+".summary.txt", table.Summary())
			golden(t, e.name+".txt", table.String())
			golden(t, e.name+".brief.txt", table.Brief())
			golden(t, e.name+".md", table.Markdown())
			golden(t, e.name+".json", string(js)+"\n")
		})
	}
}

// Explain's row for a first retry shows the plan that BuildPlan returns.
func TestExplainPrintsThePlan(t *testing.T) {
	p := core.Policy{MaxAttempts: 3}
	c := core.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: core.Outcome{Kind: core.OutcomeRetry}}
	var plan core.Plan
	core.BuildPlan(&p, &c, &plan)
	table := core.Explain(p, []core.Capabilities{c.Source}, c.Retry, core.Route{}, core.Declared{Cap: true})
	want := plan.Path(func(core.Step) core.Result { return core.ResultDone }, nil).Text(core.Names{
		Retry: open.To.String(),
		Count: func(uint64) string { return "n" },
	})
	for _, row := range table.Profiles[0].Rows {
		if row.Outcome == "retry" && strings.HasPrefix(row.Attempt, "first") {
			if row.Plan != want {
				t.Errorf("explained as %s, decided as %s", row.Plan, want)
			}
			return
		}
	}
	t.Error("there is no row for a first retry")
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	file := filepath.Join("testdata", "explain", name)
	if *update {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want := filetest.Read(t, file)
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("%s differs; if that is intended, run with -update (-want +got):\n%s", file, d)
	}
}

// A retry copy that stays in this process waits only for the messages already in flight. A copy that goes
// through a broker joins the end of the broker's queue.
func TestExplainOrderOfOwnCopies(t *testing.T) {
	for retains, want := range map[core.Retention]string{
		core.RetainProcess:   "the copy arrives after the messages in flight",
		core.RetainTransport: "the copy is queued last at its destination",
	} {
		own := core.Route{
			To: core.Destination{Endpoint: "in", Name: "own"}, State: core.RouteOpen, Own: true,
			Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: retains, Headers: core.HeadersNativeText},
		}
		table := core.Explain(core.Policy{MaxAttempts: 3}, []core.Capabilities{{Address: "own"}}, own, core.Route{}, core.Declared{Cap: true})
		copies := 0
		for _, r := range table.Profiles[0].Rows {
			if r.Copy == "" {
				continue
			}
			copies++
			if r.Order != want {
				t.Errorf("%v: %s, %s", retains, r.Outcome, r.Order)
			}
		}
		if copies == 0 {
			t.Errorf("%v: no copy in %+v", retains, table)
		}
	}
}

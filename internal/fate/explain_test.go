// SPDX-License-Identifier: Apache-2.0

package fate_test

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
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

var update = flag.Bool("update", false, "write the golden files of testdata/explain")

// goldenCases are the configurations whose Explain output is in testdata/explain.
var goldenCases = []struct {
	name     string
	p        fate.Policy
	profiles []core.Capabilities
	retry    fate.Route
	dead     fate.Route
	d        fate.Declared
}{
	{
		"pipe", fate.Policy{MaxAttempts: 3, DeadLetter: true, RetryTo: true, Backoff: true},
		[]core.Capabilities{{Order: core.OrderTotal}},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "orders"}, State: fate.RouteOpen, Own: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Headers: core.HeadersEnveloped}},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "dead"}, State: fate.RouteOpen, Own: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Headers: core.HeadersEnveloped}},
		fate.Declared{Cap: true, RetryTo: true, DeadLetter: true, LongestBackoff: 5 * time.Second},
	},
	{
		"lease", fate.Policy{MaxAttempts: 3, DeadLetter: true},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: 10 * time.Second, MaxHold: 10 * time.Second, Counts: core.CountNative, Unsettled: core.UnsettledOnTimeout, Durable: true}},
		fate.Route{},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "q"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		fate.Declared{Cap: true, DeadLetter: true},
	},
	{ // the source requeues and counts, so the retry route stays unused
		"group", fate.Policy{MaxAttempts: 3, DeadLetter: true, Backoff: true},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Address: "own", Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal}},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: core.RetainTransport, Headers: core.HeadersEnveloped}},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "dead"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: core.RetainTransport, Headers: core.HeadersEnveloped}},
		fate.Declared{Cap: true, DeadLetter: true, LongestBackoff: 5 * time.Second},
	},
	{
		"journal", fate.Policy{},
		[]core.Capabilities{outcometable.Kinds()["M"], {Address: "own"}},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		fate.Route{},
		fate.Declared{Floor: time.Second, Journal: true},
	},
	{
		"log", fate.Policy{RetryTo: true},
		[]core.Capabilities{{Ack: core.AckCumulative, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderPerScope}},
		fate.Route{To: core.Destination{Endpoint: "other", Name: "t"}, State: fate.RouteOpen, Caps: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxDelay: time.Minute}},
		fate.Route{},
		fate.Declared{RetryTo: true, Workers: 4, ByKey: true},
	},
	{
		"forward", fate.Policy{MaxAttempts: 3},
		[]core.Capabilities{outcometable.Kinds()["A"]},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		fate.Route{},
		fate.Declared{Cap: true, Forward: fate.Route{To: core.Destination{Endpoint: "other", Name: "next"}, State: fate.RouteOpen, Restarts: true, Caps: outcometable.DefaultPublishing()}},
	},
	{
		"reactions", fate.Policy{DeadLetter: true, Backoff: true, Elapsed: true},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops, MaxHold: 30 * time.Second, Address: "own", Unsettled: core.UnsettledOnTimeout, Durable: true, Order: core.OrderTotal}},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "q"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing()},
		fate.Declared{
			DeadLetter: true, LongestBackoff: time.Minute, MaxElapsed: time.Hour, Workers: 8, Batch: 64,
			Panic:       fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeFailFast}},
			Undecodable: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeDeadLetter}},
			Errors: []fate.ErrorClass{
				{Match: "Is(file does not exist)", Reaction: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetry}, Spent: true}},
				{Match: "As(*net.OpError)", Reaction: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: 5 * time.Second}}},
				{Match: "When(main.go:12)", Reaction: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeAck}}},
			},
			Snooze: fate.SnoozeLimits{Times: 100, Total: time.Hour},
			Reply:  fate.Route{State: fate.RouteOpen, Restarts: true, Own: true, Caps: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport}},
			Publishes: []fate.Route{
				{To: core.Destination{Endpoint: "other", Name: "audit"}, State: fate.RouteOpen, Restarts: true, Caps: core.Publishing{Confirms: core.ConfirmQueued, Retains: core.RetainTransport}},
			},
		},
	},
	{ // a requeue rewinds the partition
		"rewinds", fate.Policy{},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderPerScope, Rewinds: true}},
		fate.Route{}, fate.Route{}, fate.Declared{},
	},
	{
		"budget", fate.Policy{MaxAttempts: 5, Elapsed: true},
		[]core.Capabilities{outcometable.Kinds()["C"]}, fate.Route{}, fate.Route{},
		fate.Declared{Cap: true, MaxElapsed: 10 * time.Minute, Workers: 4, ByKey: true, Snooze: fate.SnoozeLimits{Times: 3, Total: time.Minute}},
	},
	{ // MQTT, whose copies come back to this host
		"returns", fate.Policy{MaxAttempts: 3, Backoff: true},
		[]core.Capabilities{outcometable.Kinds()["M"]},
		fate.Route{To: core.Destination{Endpoint: "in", Name: "own"}, State: fate.RouteOpen, Own: true, Restarts: true, Caps: outcometable.DefaultPublishing(), Drops: true, Returns: true},
		fate.Route{},
		fate.Declared{Cap: true, LongestBackoff: time.Minute, Journal: true},
	},
	{
		"local-stored", fate.Policy{MaxAttempts: 3, DeadLetter: true, Backoff: true, Local: true},
		[]core.Capabilities{outcometable.Kinds()["C"]}, localStored, deadStore,
		fate.Declared{Cap: true, DeadLetter: true, LongestBackoff: time.Minute, Journal: true, Workers: 4, ByKey: true, KeepOrder: true, HoldKey: true},
	},
	{
		"local-in-place", fate.Policy{MaxAttempts: 3, Backoff: true, Local: true},
		[]core.Capabilities{outcometable.Kinds()["M"], {}}, localInPlace, fate.Route{},
		fate.Declared{Cap: true, LongestBackoff: time.Minute, LocalRetries: true},
	},
	{ // retries are local because the source has no address for copies
		"local-chosen", fate.Policy{},
		[]core.Capabilities{{Ack: core.AckSingle, Requeue: core.RequeueNow, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderTotal}},
		localStored, fate.Route{},
		fate.Declared{Floor: time.Second, Journal: true},
	},
}

func TestExplainGolden(t *testing.T) {
	for _, e := range goldenCases {
		t.Run(e.name, func(t *testing.T) {
			table := fate.Explain(e.p, e.profiles, e.retry, e.dead, e.d)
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
	p := fate.Policy{MaxAttempts: 3}
	c := fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: core.Outcome{Kind: core.OutcomeRetry}}
	var plan fate.Plan
	fate.BuildPlan(&p, &c, &plan)
	table := fate.Explain(p, []core.Capabilities{c.Source}, c.Retry, fate.Route{}, fate.Declared{Cap: true})
	want := plan.Path(func(fate.Step) fate.Result { return fate.ResultDone }, nil).Text(fate.Names{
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
		own := fate.Route{
			To: core.Destination{Endpoint: "in", Name: "own"}, State: fate.RouteOpen, Own: true,
			Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: retains, Headers: core.HeadersNativeText},
		}
		table := fate.Explain(fate.Policy{MaxAttempts: 3}, []core.Capabilities{{Address: "own"}}, own, fate.Route{}, fate.Declared{Cap: true})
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

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/golden"
)

// Run this test with -update to regenerate the capability table in the manual.
func TestCapabilityTableMatchesThePlugins(t *testing.T) {
	t.Parallel()
	const page = "../../docs/reference/capabilities.md"
	j, err := journal.Open(filepath.Join(t.TempDir(), "retries.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	var rows []byte
	for _, transport := range transports {
		if len(transportSetups[transport]) == 0 {
			t.Fatalf("%s has no setup", transport)
		}
		for _, s := range transportSetups[transport] {
			cells := s.capabilityCells(t, transport, j)
			rows = fmt.Appendf(rows, "| [%[1]s](transports/%[1]s.md): %s | %s |\n", transport, s.label, strings.Join(cells, " | "))
		}
	}
	text, err := os.ReadFile(page)
	table := regexp.MustCompile(`(?m)(^\| \[.*\n)+`)
	if !table.Match(text) {
		t.Fatalf("%s has no table: %v", page, err)
	}
	golden.Compare(t, page, table.ReplaceAllLiteral(text, rows))
}

func TestRetryRoutesWithoutAJournal(t *testing.T) {
	t.Parallel()
	want := map[string]string{ // in the order of transportSetups
		"file": "nack copy", "kafka": "local", "mqtt": "copy copy copy", "nats": "nack", "pipe": "copy copy",
		"postgres": "nack", "pulsar": "nack nack nack", "rabbitmq": "nack copy", "sqs": "nack nack", "zmq": "copy copy",
	}
	for _, transport := range transports {
		var routes []string
		for _, s := range transportSetups[transport] {
			routes = append(routes, string(s.explain(t, transport, s.limitedPolicy()).Profiles[0].Route))
		}
		if got := strings.Join(routes, " "); got != want[transport] {
			t.Errorf("%s: got the routes %q, want %q", transport, got, want[transport])
		}
	}
}

func (s transportSetup) capabilityCells(t *testing.T, transport string, j *journal.Journal) []string {
	s.retryTo = false // local retries need no retry destination
	profile := s.explain(t, transport, nil, host.WithJournal(j)).Profiles[0]
	c, publishing := s.inspect(t, transport, false)
	ordered, _ := s.inspect(t, transport, true)

	yesNo := map[bool]string{true: "Yes", false: "No"}
	order := map[core.OrderMode]string{core.OrderNone: "None", core.OrderPerScope: "Partition", core.OrderTotal: "Total"}[ordered.Order]
	if ordered.OrdersKeys {
		order = "Key"
	}
	return []string{
		map[core.AckMode]string{core.AckNone: "No", core.AckSingle: "Single", core.AckCumulative: "Cumulative"}[c.Ack],
		map[core.RequeueMode]string{core.RequeueNone: "No", core.RequeueNow: "Immediate", core.RequeueDelayed: "Delayed"}[c.Requeue],
		yesNo[c.Counts != core.CountNone], yesNo[c.Address != ""], yesNo[publishing.MaxDelay > 0], order,
		retryRoute(profile),
	}
}

// inspect returns the plugin's capabilities for a subscription, and for a destination of the same name.
func (s transportSetup) inspect(t *testing.T, transport string, keepOrder bool) (core.Capabilities, core.Publishing) {
	o := process.Options{Name: transport, Path: plugin(transport)}
	if transport == "pipe" {
		o.Stdio = &process.Stdio{In: os.Stdin, Out: os.Stdout}
	}
	p, err := process.Start(t.Context(), 1, o)
	if err != nil {
		t.Fatal(err)
	}
	defer p.End(t.Context())
	configure := &transportpb.ConfigureRequest{Endpoint: "in", Generation: 1, Settings: []byte(cmp.Or(s.settings, "{}")), Stdio: o.Stdio != nil}
	if _, err := p.Link().Configure(t.Context(), configure); err != nil {
		t.Fatal(err)
	}
	name := "orders" + s.suffix
	r, err := p.Link().Inspect(t.Context(), &transportpb.InspectRequest{
		Registrations: []*transportpb.Registration{{Name: name, Options: []byte(s.options), Workers: 1, MaxWindow: 1, KeepOrder: keepOrder}},
		Destinations:  []*transportpb.Target{{Name: name, Purpose: transportpb.Purpose_PURPOSE_APPLICATION}},
	})
	if err != nil || len(r.GetRegistrations()[0].GetProfiles()) == 0 {
		t.Fatalf("%s: got %v, %v", s.label, r, err)
	}
	return convert.ToProfiles(r.GetRegistrations()[0].GetProfiles())[0], convert.ToPublishing(r.GetDestinations()[0].GetPublishing())
}

func retryRoute(p core.Profile) string {
	route := strings.ToUpper(string(p.Route[:1])) + string(p.Route[1:])
	if p.Route == core.RetryNack {
		return route
	}
	return route + ": " + strings.TrimPrefix(p.RouteReason, "the transport ")
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// route is a subscription of the gateway whose backlog is stored with each release.
type route struct {
	name     string
	uplink   string // the endpoint that it forwards to
	ordered  bool
	template bool // the topic is chosen per message
}

// routes must not change, because the stored messages are keyed by their names. While a backlog is recorded,
// the uplink "down" refuses connections, and the uplink "slow" confirms no publish.
var routes = []route{
	{name: "down-fixed", uplink: "down"},
	{name: "down-fixed-ordered", uplink: "down", ordered: true},
	{name: "down-template", uplink: "down", template: true},
	{name: "down-template-ordered", uplink: "down", template: true, ordered: true},
	{name: "slow-fixed", uplink: "slow"},
	{name: "slow-fixed-ordered", uplink: "slow", ordered: true},
	{name: "slow-template", uplink: "slow", template: true},
	{name: "slow-template-ordered", uplink: "slow", template: true, ordered: true},
}

// Each route's backlog has the readings 1 to storedReadings of each sensor. A reading's key is its sensor.
var sensors = []string{"a", "b"}

const storedReadings = 3

func TestSQLiteGatewaysForwardTheirBacklog(t *testing.T) {
	t.Parallel()
	each(t, "releases/*/gateway-sqlite.db", func(t *testing.T, path string) { checkGatewaySQLite(t, filepath.Dir(path)) })
}

func checkGatewaySQLite(t *testing.T, release string) {
	j, admin := openSQLite(t, copySQLite(t, filepath.Join(release, "gateway-sqlite.db")))
	forwardBacklog(t, j, admin)
}

// forwardBacklog starts the gateway on a recorded journal with working uplinks, and checks that it
// forwards every stored reading once.
func forwardBacklog(t *testing.T, j host.Journal, admin journal.Inspector) {
	uplink := hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))
	g := newGateway(t, j, admin, uplink.Plugin(), uplink.Plugin())
	g.result = func(payload string) error {
		if slices.Contains(storedWithPublish(), payload) {
			t.Errorf("%q was handled again, want its stored publish sent", payload)
		}
		return nil
	}
	service := hosttest.Start(t, g.host)
	deliverReadings(g, storedReadings+1) // these must not overtake the backlog of their key
	for _, r := range routes {
		g.broker.WaitVerdicts(t, r.name, len(sensors))
	}
	g.wantEmptyJournal()
	check(t, service.Stop())

	for _, r := range routes {
		for _, sensor := range sensors {
			var got []string
			for _, m := range uplink.Published(r.topic(sensor)) {
				wantSampleHeaders(t, m.Headers)
				if m.Endpoint == r.uplink && m.Header("partition-key") == sensor {
					got = append(got, m.Text())
				}
			}
			r.wantReadings(t, got, sensor, storedReadings+1)
		}
	}
}

// newSite returns a shop whose broker is a local one that drops its overflow. It has no handlers yet.
func newSite(t *testing.T, j host.Journal, admin journal.Inspector) *shop {
	g := newEmptyShop(t, j, admin)
	g.broker = hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))
	local := g.broker.Plugin(hosttest.Session())
	local.InProcess = droppingTransport{local.InProcess}
	g.bus = g.host.Endpoint("local", local, nil)
	return g
}

// newGateway returns a site that forwards the readings of every route.
func newGateway(t *testing.T, j host.Journal, admin journal.Inspector, down, slow host.Plugin) *shop {
	g := newSite(t, j, admin)
	g.host.Endpoint("down", down, nil)
	g.host.Endpoint("slow", slow, nil)
	for _, r := range routes {
		to := core.Destination{Endpoint: r.uplink, Name: r.topic("{header:partition-key}")}
		forward := host.Forward(to)
		if r.template {
			forward = host.Forward(to, host.ForwardByTemplate())
		}
		rules := []host.Rule{forward, host.LocalRetries(), host.MaxAttempts(3), host.StoreDeadLetters()}
		if r.ordered {
			rules = append(rules, host.ByKey(), host.KeepOrder())
		}
		host.Handle(g.bus.Subscription(r.name), g.handle, rules...)
	}
	return g
}

// droppingTransport declares that its broker drops messages when a queue is full, as an MQTT broker does.
// With another source, the host would leave messages unacked during an outage instead of storing them.
type droppingTransport struct{ pluginapi.Transport }

func (t droppingTransport) Describe() pluginapi.Spec {
	spec := t.Transport.Describe()
	spec.Publishing.Drops = true
	return spec
}

// deliverReadings delivers reading n of each sensor to each route.
func deliverReadings(g *shop, n int) {
	for _, r := range routes {
		for _, sensor := range sensors {
			g.broker.Deliver(r.name, sample(r.reading(sensor, n)).With("partition-key", sensor))
		}
	}
}

// storedWithPublish returns the readings whose handler has already run. The others wait behind their key.
func storedWithPublish() (readings []string) {
	for _, r := range routes {
		for _, sensor := range sensors {
			all := r.readings(sensor, storedReadings)
			if r.ordered {
				all = all[:1]
			}
			readings = append(readings, all...)
		}
	}
	return readings
}

// readings returns the payloads of a sensor's readings 1 to last.
func (r route) readings(sensor string, last int) (all []string) {
	for n := 1; n <= last; n++ {
		all = append(all, r.reading(sensor, n))
	}
	return all
}

func (r route) reading(sensor string, n int) string {
	return fmt.Sprintf("%s \x00\xff %s%d", r.name, sensor, n)
}

// topic returns the name under which the route forwards a sensor's readings.
func (r route) topic(sensor string) string {
	if r.template {
		return "site." + r.name + "." + sensor
	}
	return "site." + r.name
}

// wantReadings checks that got holds a sensor's readings 1 to last, in that order if the route keeps it.
func (r route) wantReadings(t *testing.T, got []string, sensor string, last int) {
	t.Helper()
	if !r.ordered {
		slices.Sort(got)
	}
	servicetest.Expect(t, "readings on "+r.topic(sensor), got, r.readings(sensor, last)...)
}

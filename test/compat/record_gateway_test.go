// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/pluginapi"
)

func recordGatewaySQLite(t *testing.T, release string) {
	path := filepath.Join(t.TempDir(), "sqlite.db")
	j, admin := openSQLite(t, path)
	leaveBacklog(t, j, admin)
	check(t, admin.Close())
	check(t, j.Close())
	write(t, filepath.Join(release, "gateway-sqlite.db"), read(t, path))
}

func recordGatewayPostgres(t *testing.T, server *postgres.Server, release string) {
	url := server.Database(t)
	j := openPostgres(t, postgres.Pool(t, url))
	leaveBacklog(t, j, j.Admin())
	check(t, j.Close(t.Context()))
	recordDump(t, url, filepath.Join(release, "gateway-postgres.sql"))
}

func recordRelay(t *testing.T, release string) {
	path := filepath.Join(t.TempDir(), "sqlite.db")
	j, admin := openSQLite(t, path)
	uplink := hosttest.NewBroker()
	r := newRelay(t, j, admin, uplink)
	service := hosttest.Start(t, r.host)
	uplink.Down()
	for _, reading := range relayed {
		r.deliver("readings", sample(reading))
	}
	check(t, service.Stop())
	check(t, admin.Close())
	check(t, j.Close())
	write(t, filepath.Join(release, "relay-sqlite.db"), read(t, path))
}

// leaveBacklog stores the readings that [forwardBacklog] expects.
func leaveBacklog(t *testing.T, j host.Journal, admin journal.Inspector) {
	down := hosttest.NewBroker()
	slow := hosttest.NewBroker().Plugin()
	slow.InProcess = slowTransport{slow.InProcess}
	g := newGateway(t, j, admin, down.Plugin(), slow)
	service := hosttest.Start(t, g.host)
	down.Down()
	for n := 1; n <= storedReadings; n++ {
		deliverReadings(g, n)
	}
	for _, r := range routes {
		g.broker.WaitVerdicts(t, r.name, storedReadings*len(sensors))
	}
	// A graceful shutdown would wait for the publishes in flight.
	g.host.Abort()
	if err := service.Ended(); !errors.As(err, new(*host.AbandonedError)) {
		check(t, err)
	}
}

// slowTransport, slowEndpoint and slowConn wrap a transport so that its publishes stay in flight.
type (
	slowTransport struct{ pluginapi.Transport }
	slowEndpoint  struct{ pluginapi.Endpoint }
	slowConn      struct{ pluginapi.Conn }
)

// Describe leaves out the optional interfaces, which slowConn hides.
func (t slowTransport) Describe() pluginapi.Spec {
	spec := t.Transport.Describe()
	spec.Requests = false
	spec.LinkStates = false
	return spec
}

func (t slowTransport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	e, err := t.Transport.Configure(s)
	return slowEndpoint{e}, err
}

func (e slowEndpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	c, err := e.Endpoint.Connect(ctx, resume)
	return slowConn{c}, err
}

func (slowConn) Publish(context.Context, []pluginapi.Outgoing, func(int, pluginapi.Receipt)) {}

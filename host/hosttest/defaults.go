// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"cmp"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/pluginapi"
)

// HostBuilder is implemented by service.Service. This package does not import that one, so that
// other tests need not link its database drivers.
type HostBuilder interface {
	NewHost(opts ...host.Option) *host.Host
}

// StartService is like [Start] for a service.Service. It runs the service with its defaults on b and
// on a new in-memory journal, and logs to the test's output. It does not call the service's Setup.
//
// Subscriptions get the usual capabilities of their transport, unless [Broker.Source] sets others:
// [Kafka], [NATS], [RabbitMQ], [CountingTopic] for Pulsar, [Session] for MQTT, [Group] for files,
// [Stream] for pipes and ZeroMQ, and [Queue] for any other. PostgreSQL is like [NATS], but has
// OrdersKeys if the handler has KeepOrder. An SQS queue has a redrive policy, and OrdersKeys if its
// name ends in ".fifo". An in-process transport can declare its own, in [pluginapi.Spec.Typical].
//
// The journal has the retries, dead letters, scheduled messages, inbox and outbox of the PostgreSQL
// journal, but cannot run SQL. A query on pgjournal.InboxTx or InboxSQLTx fails the test. To use a
// real database, pass [host.WithJournal] in opts.
func StartService(tb testing.TB, service HostBuilder, b *Broker, opts ...host.Option) *Service {
	tb.Helper()
	if service == nil || b == nil {
		tb.Fatalf("hosttest: StartService got nil; pass a service.Service and the result of NewBroker")
	}
	j := newMemoryJournal(tb)
	logger := Logger(tb)
	replace := host.WithPlugins(func(_ string, p host.Plugin, settings any) (host.Plugin, any) {
		if _, ok := p.InProcess.(*fakeTransport); ok {
			return p, settings // the test has chosen this endpoint's broker
		}
		return b.substitute(p, settings, usualSource(p))
	})
	nextHost := func() *host.Host {
		defaults := host.WithServiceDefaults(host.WithJournal(j.openReplica(tb.Name())), logger)
		return service.NewHost(append(slices.Clip(opts), defaults, replace)...)
	}
	s := Start(tb, nextHost(), b)
	s.nextHost = nextHost
	if j.used.Load() {
		s.journal = j.db
	}
	return s
}

func usualSource(p host.Plugin) core.Capabilities {
	spec := specOf(p)
	c := *cmp.Or(spec.Typical, fallback.For(spec.Name).Typical, new(Queue()))
	if c.Address != "" {
		c.Address = Own
	}
	return c
}

// specOf returns as much of the plugin's Spec as is known without running the plugin. A test must not depend
// on which plugins are installed.
func specOf(p host.Plugin) pluginapi.Spec {
	if p.InProcess == nil {
		return pluginapi.Spec{Name: p.Name}
	}
	return p.InProcess.Describe()
}

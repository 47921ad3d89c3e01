// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/pluginapi"
)

// Broker is an in-memory message broker for a host's endpoints. It can outlive
// hosts, is idle without one, and needs no cleanup. It is safe for concurrent use,
// but methods that take a testing.TB can call Fatal and must run on the test's
// goroutine.
type Broker struct {
	queues       *memory.Broker
	match        func(subscription, name string) bool
	waitTimeout  time.Duration
	messageLimit int
	returnLimit  int

	mu           sync.Mutex
	sources      map[string][]core.Capabilities
	destinations map[string]core.Publishing
	running      map[string]process.Generation // the latest plugin instance of each endpoint, by endpoint name
	services     []*Service
	clash        string // see publishedClash
}

// BrokerOption configures a broker.
type BrokerOption func(*Broker)

// WaitLimit sets the timeout of every wait on the broker and its services. The
// default is one minute, or 24 hours of fake time in a synctest bubble. It panics
// if d is not positive.
func WaitLimit(d time.Duration) BrokerOption {
	if d <= 0 {
		panic(fmt.Sprintf("hosttest: WaitLimit: %v is not a valid timeout; use a positive duration", d))
	}
	return func(b *Broker) { b.waitTimeout = d }
}

// MessageLimit limits how many messages the broker accepts and how many deliveries
// it makes, so that an endless loop fails the test. The default is 100,000 of each.
// It panics if n is less than 1.
func MessageLimit(n int) BrokerOption {
	if n < 1 {
		panic(fmt.Sprintf("hosttest: MessageLimit: %d is not a valid limit; use 1 or more", n))
	}
	return func(b *Broker) { b.messageLimit = n }
}

// ReturnLimit limits the deliveries of a single message, counting retry copies by
// their count header. It makes endless retries, as under [Broker.FailPublishes]
// with [Always], fail the test quickly. The default is 1,000. It panics if n is
// less than 1.
func ReturnLimit(n int) BrokerOption {
	if n < 1 {
		panic(fmt.Sprintf("hosttest: ReturnLimit: %d is not a valid limit; use 1 or more", n))
	}
	return func(b *Broker) { b.returnLimit = n }
}

// Matching sets how subscriptions match destination names other than their own. By
// default a trailing * matches any suffix. Use [Topics] for MQTT filters.
func Matching(match func(subscription, name string) bool) BrokerOption {
	return func(b *Broker) { b.match = match }
}

// The default limits. They are far above what a test needs, but an endless loop reaches
// them within seconds.
const (
	defaultMessageLimit = 100_000
	defaultReturnLimit  = 1_000
)

// NewBroker returns an empty broker. Queues are created on first use. With
// testing/synctest, call it inside the bubble.
func NewBroker(opts ...BrokerOption) *Broker {
	b := &Broker{
		queues: memory.New(), messageLimit: defaultMessageLimit, returnLimit: defaultReturnLimit,
		sources: map[string][]core.Capabilities{}, destinations: map[string]core.Publishing{},
		running: map[string]process.Generation{},
	}
	for _, o := range opts {
		if o != nil {
			o(b)
		}
	}
	b.queues.KeepVerdicts()
	b.queues.SyncWithHost()
	b.queues.Limit(b.messageLimit)
	b.queues.LimitRedeliveries(b.returnLimit)
	if b.match == nil {
		b.match = memory.Matches
	} else {
		b.queues.Match(b.match)
	}
	return b
}

// Replace returns an option that connects all of a host's endpoints to the broker
// instead of their plugins, so that tests can run the service's real setup code.
// Transport settings and options are not validated.
//
// The endpoints share the broker's queues. If two of them use the same name for
// different things, use [ReplaceEach]. The test fails if a destination on one transport
// would reach a subscription on another.
func (b *Broker) Replace() host.Option {
	return host.WithPlugins(func(_ string, p host.Plugin, s any) (host.Plugin, any) { return b.substitute(p, s) })
}

// ReplaceEach is like [Broker.Replace] but takes a broker for each endpoint name.
// Endpoints that are not in the map keep their plugins.
func ReplaceEach(brokers map[string]*Broker) host.Option {
	brokers = maps.Clone(brokers)
	return host.WithPlugins(func(endpoint string, p host.Plugin, s any) (host.Plugin, any) {
		if b := brokers[endpoint]; b != nil {
			return b.substitute(p, s)
		}
		return p, s
	})
}

// substitute returns the broker's replacement for an endpoint's plugin and settings.
func (b *Broker) substitute(p host.Plugin, s any, source ...core.Capabilities) (host.Plugin, any) {
	fake := newTransport(b, source)
	spec := specOf(p)
	fake.eventPrefix, fake.replaced = spec.CloudEventsPrefix, fallback.For(spec.Name)
	if spec.Name != transportName {
		fake.realName = spec.Name
	}
	plugin := host.Plugin{Name: transportName, InProcess: fake, Optional: p.Optional}
	if _, err := pluginapi.EncodeSettings(s); err != nil {
		return plugin, s // keep settings that cannot be encoded, so that startup reports them
	}
	return plugin, nil
}

// Plugin returns a plugin that connects one endpoint to the broker. Its
// subscriptions have the given capability sets, or those of [Queue] by default.
// [Broker.Source] overrides them per subscription.
func (b *Broker) Plugin(source ...core.Capabilities) host.Plugin {
	return host.Plugin{Name: transportName, InProcess: newTransport(b, source)}
}

// Source sets a subscription's capabilities. With several sets, each message
// selects one through [Message].Profile. The change takes effect the next time a
// plugin starts. Source panics if a set is invalid.
func (b *Broker) Source(subscription string, profiles ...core.Capabilities) {
	for _, c := range profiles {
		if err := c.Valid(); err != nil {
			panic(fmt.Sprintf("hosttest: source %s: %v", subscription, err))
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sources[subscription] = slices.Clone(profiles)
}

// Destination sets a destination's capabilities. The default is [Stored]. The
// change takes effect the next time a plugin starts.
func (b *Broker) Destination(name string, p core.Publishing) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.destinations[name] = p
}

// settings returns the memory transport's settings. source is the default for
// subscriptions that Broker.Source has not configured.
func (b *Broker) settings(source []core.Capabilities, replaced fallback.Transport) settings.Settings {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(source) == 0 {
		source = []core.Capabilities{Queue()}
	}
	rest := settings.Source{OrdersOnRequest: replaced.OrdersOnRequest, OrderedSuffix: replaced.OrderedSuffix}
	s := settings.Settings{Address: "in process"}.WithSource(Rest, rest).With(Rest, source...)
	for name, profiles := range b.sources {
		s = s.With(name, profiles...)
	}
	for name, p := range b.destinations {
		s = s.WithDestination(name, settings.DestinationOf(p))
	}
	return s
}

// recordPlugin remembers a plugin that has started, so that Crash can kill it.
func (b *Broker) recordPlugin(endpoint string, g process.Generation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running[endpoint] = g
}

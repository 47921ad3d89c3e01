// SPDX-License-Identifier: Apache-2.0

// Package transport is the plugin side of the memory transport. It connects to a test's
// broker and acts out the faults that the test injects.
//
// A link owns the broker connection and reconnects it. Deliveries arrive on the link
// and wait in a subscription until Receive hands them off to the host. Verdicts and
// publishes go back over the same link.
package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/localnet"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/pluginapi"
)

// Name is the transport's name.
const Name = "memory"

// Option tunes a Transport.
type Option func(*Transport)

// Dial replaces the default Unix socket dialer. Pass Broker.Dial if the transport and
// the broker run in the same process.
func Dial(dial func(ctx context.Context, address string) (net.Conn, error)) Option {
	return func(t *Transport) { t.dial = dial }
}

// Match replaces memory.Matches for matching subscriptions to queues. The broker must
// use the same function.
func Match(match func(subscription, name string) bool) Option {
	return func(t *Transport) { t.match = match }
}

// ReportHandoffs makes the transport tell the broker how many deliveries it has passed
// to the host.
func ReportHandoffs() Option { return func(t *Transport) { t.reportsHandoffs = true } }

// SubscribeWith replaces the transport's subscriptions with those from subscribe. Publishing is unchanged.
func SubscribeWith(subscribe func(context.Context, pluginapi.Registration) (pluginapi.Subscription, error)) Option {
	return func(t *Transport) { t.subscribe = subscribe }
}

// ReportStats makes the transport's subscriptions report the result of stats.
func ReportStats(stats func() pluginapi.Stats) Option { return func(t *Transport) { t.stats = stats } }

// OnInspect makes the transport call f with the subscriptions and destinations that the host declares.
func OnInspect(f func(pluginapi.Usage)) Option { return func(t *Transport) { t.onInspect = f } }

// OnPublish makes the transport call f with each message's destination, before it sends the message.
func OnPublish(f func(name string)) Option { return func(t *Transport) { t.onPublish = f } }

// Transport is the memory transport.
type Transport struct {
	dial            func(ctx context.Context, address string) (net.Conn, error)
	match           func(subscription, name string) bool
	subscribe       func(context.Context, pluginapi.Registration) (pluginapi.Subscription, error)
	stats           statsFunc
	onInspect       func(pluginapi.Usage)
	onPublish       func(name string)
	reportsHandoffs bool
	earlyLink       *link // the broker connection that DialEarly opened, if any
}

// New returns the transport.
func New(opts ...Option) *Transport {
	t := &Transport{dial: localnet.Dial, match: memory.Matches, onInspect: func(pluginapi.Usage) {}, onPublish: func(string) {}}
	for _, o := range opts {
		o(t)
	}
	return t
}

// DialEarly connects to the broker named by memory.EnvAddress, so that a test can pause
// the plugin before its handshake. Call it from main. It does nothing if the variable
// is unset.
func (t *Transport) DialEarly(ctx context.Context) error {
	address := os.Getenv(memory.EnvAddress)
	if address == "" {
		return nil
	}
	l := newLink(t, address, nil)
	if err := l.open(ctx, "", 0); err != nil {
		return fmt.Errorf("dial the memory broker of %s: %w", memory.EnvAddress, err)
	}
	t.earlyLink = l
	return l.reachPoint(ctx, memory.AtExec, "")
}

// settingsSchema is built once, because tests start thousands of these transports.
var settingsSchema = sync.OnceValue(pluginapi.SchemaOf[settings.Settings])

// Describe declares every capability.
func (t *Transport) Describe() pluginapi.Spec {
	if t.earlyLink != nil {
		// Describe cannot return an error.
		_ = t.earlyLink.reachPoint(context.Background(), memory.AtDescribe, "")
	}
	return pluginapi.Spec{
		Name:       Name,
		Version:    "0.1.0",
		Settings:   settingsSchema(),
		Ceilings:   ceilings(),
		Publishing: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxDelay: 1 << 62, Dedups: true, Headers: core.HeadersNativeBytes, Repeats: true},
		Requests:   true,
		Seeks:      true,
		LinkStates: true,
	}
}

// ceilings returns the strongest capability sets that the transport can offer. Some
// modes are mutually exclusive, so it returns one set for each valid combination.
func ceilings() []core.Capabilities {
	const unlimited = 1 << 62
	var cs []core.Capabilities
	for _, u := range []core.Unsettled{core.UnsettledOnResume, core.UnsettledOnDisconnect, core.UnsettledOnTimeout, core.UnsettledOnRebalance} {
		for _, reject := range []core.RejectMode{core.RejectDrops, core.RejectDeadLetters} {
			for _, hold := range []bool{false, true} {
				if u == core.UnsettledOnTimeout && !hold {
					continue
				}
				c := core.Capabilities{
					Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: reject, Counts: core.CountNative,
					Address: settings.Own, Unsettled: u, Durable: true, Order: core.OrderTotal, OrdersKeys: true,
				}
				if hold {
					c.MaxHold, c.Extend = unlimited, true
				}
				cs = append(cs, c)
			}
		}
		c := core.Capabilities{
			Ack: core.AckCumulative, Counts: core.CountNative, Address: settings.Own, Unsettled: u,
			Durable: true, Order: core.OrderTotal, OrdersKeys: true,
		}
		if u == core.UnsettledOnTimeout {
			c.MaxHold, c.Extend = unlimited, true
		}
		cs = append(cs, c)
	}
	return append(cs, core.Capabilities{Address: settings.Own, Durable: true, Order: core.OrderTotal})
}

// Configure binds the settings.
func (t *Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	var set settings.Settings
	if err := s.Bind(&set); err != nil {
		return nil, err
	}
	return t.ConfigureWith(set, s)
}

// ConfigureWith is like Configure, but takes the transport's settings directly instead of decoding them from s.
func (t *Transport) ConfigureWith(set settings.Settings, s pluginapi.Settings) (pluginapi.Endpoint, error) {
	if err := validateSettings(set); err != nil {
		return nil, err
	}
	e := &endpoint{transport: t, settings: set, name: s.Endpoint, generation: s.Generation, log: s.Logger}
	ctx := context.Background() // Configure has no context; the host kills the process on timeout
	switch {
	case t.earlyLink != nil:
		e.link = t.earlyLink
		e.link.log = e.logger()
		if err := e.link.sendHello(ctx, s.Endpoint, s.Generation); err != nil {
			return nil, err
		}
	case set.Control:
		e.link = newLink(t, set.Address, e.logger())
		if err := e.link.open(ctx, s.Endpoint, s.Generation); err != nil {
			return nil, unavailable("dial the memory broker", err)
		}
	}
	if err := e.link.reachPoint(ctx, memory.AtConfigure, ""); err != nil {
		return nil, err
	}
	return e, nil
}

// validateSettings parses every source and destination, and reports all errors
// together.
func validateSettings(set settings.Settings) error {
	var diagnostics []core.Diagnostic
	add := func(err error) {
		var f *core.Fault
		if errors.As(err, &f) {
			diagnostics = append(diagnostics, f.Diagnostics...)
		}
	}
	for name, src := range set.Sources {
		for i, p := range src.Profiles {
			_, err := p.Capabilities(name, fmt.Sprintf("sources.%s.profiles[%d]", name, i))
			add(err)
		}
		for i, p := range src.Started {
			_, err := p.Capabilities(name, fmt.Sprintf("sources.%s.started[%d]", name, i))
			add(err)
		}
	}
	for name, d := range set.Destinations {
		_, err := d.Publishing("destinations." + name)
		add(err)
	}
	if len(diagnostics) > 0 {
		return &core.Fault{Code: core.FaultInvalid, Message: "read memory settings", Diagnostics: diagnostics}
	}
	return nil
}

func unavailable(operation string, err error) *core.Fault {
	return &core.Fault{Code: core.FaultUnavailable, Message: operation + ": " + err.Error(), Transient: true}
}

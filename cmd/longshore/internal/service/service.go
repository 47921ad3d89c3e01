// SPDX-License-Identifier: Apache-2.0

// Package service builds a host from a service file.
//
// [Build] declares the file's endpoints and subscriptions, and converts each policy to
// host rules. The host passes each message to a handler that calls package command (for
// exec) or package webhook (for http). The handler maps the exit status, reply or HTTP
// status to an outcome, and replaces the payload if the subscription forwards it.
//
// The host's findings name options of the Go API. [FormatFinding] and [RewordTables]
// translate those names to fields of the service file.
package service

import (
	"cmp"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// The defaults of [host.WithPublishWindow]. It needs both limits, but a file may set only one.
const (
	defaultPublishMessages = 1024
	defaultPublishBytes    = 8 << 20
)

// Options configures Build.
type Options struct {
	Logger  *slog.Logger
	Host    []host.Option // additional host options
	Environ []string      // the environment for exec handlers
	// Tracer, if set, traces the host, and passes each attempt's span to its handler.
	Tracer host.PropagatingTracer
	// Resources collects the processes and connections that handlers keep open. It is
	// nil if the host will not be run, as in longshore explain.
	Resources *Resources
}

// Build returns a new host with the endpoints and subscriptions of f. It also returns
// the problems that the host's own startup check cannot detect, such as a missing
// command.
func Build(f *config.File, o Options) (*host.Host, []host.Finding) {
	for _, warning := range f.Warnings() {
		o.Logger.Warn(warning, "code", fate.LogCheck.String())
	}
	opts := append(slices.Clone(o.Host), LockOption(f), host.WithLogger(slog.New(yamlNameHandler{o.Logger.Handler()})))
	if o.Tracer != nil {
		opts = append(opts, host.WithTracer(o.Tracer))
	}
	if f.Defaults != nil {
		opts = append(opts, host.WithDefaults(policyRules(&f.Defaults.Policy)...))
	}
	if f.Journal != nil && f.Journal.Retention > 0 {
		opts = append(opts, host.WithDeadLetterRetention(time.Duration(f.Journal.Retention)))
	}
	if f.Journal != nil && f.Journal.OutboxByKey {
		opts = append(opts, host.WithOutboxOrderByKey())
	}
	if f.MemoryBudget != nil {
		opts = append(opts, host.WithMemoryBudget(*f.MemoryBudget))
	}
	if w := f.PublishWindow; w != nil {
		opts = append(opts, host.WithPublishWindow(cmp.Or(int(w.Messages), defaultPublishMessages), cmp.Or(w.Bytes, defaultPublishBytes)))
	}
	h := host.New(opts...)
	endpoints := make(map[string]*host.Endpoint, len(f.Endpoints))
	for _, name := range slices.Sorted(maps.Keys(f.Endpoints)) {
		e := f.Endpoints[name]
		p := host.Plugin{Name: e.Transport, Path: e.Path, Checksum: e.Checksum, Env: e.Env, Optional: e.Optional}
		if e.Stdio {
			p.Stdio = &host.Stdio{In: os.Stdin, Out: os.Stdout}
		}
		var settings any
		if e.Settings != nil {
			settings = settingvalue.Object(e.Settings)
		}
		endpoints[name] = h.Endpoint(name, p, settings)
		if e.CloudEventsPrefix != "" {
			endpoints[name].CloudEventsPrefix(e.CloudEventsPrefix)
		}
		if e.Defaults != nil {
			endpoints[name].Defaults(policyRules(&e.Defaults.Policy)...)
		}
	}
	var findings []host.Finding
	subs := make(map[*config.Subscription]*host.Subscription)
	for _, s := range f.Subscriptions {
		sub := endpoints[s.From].Subscription(s.Name, subscriptionOptions(f, s)...)
		if s.Paused {
			sub.Pause()
		}
		subs[s] = sub
		if s.Collect == nil {
			findings = append(findings, registerHandlers(h, sub, f, s, o)...)
		}
	}
	for _, s := range f.Subscriptions {
		// Collectors come last, because one may refer to a subscription later in the
		// file.
		if s.Collect != nil {
			host.CollectDeadLetters(subs[s], subs[f.CollectedFor(s)])
		}
	}
	return h, findings
}

// subscriptionOptions returns a subscription's transport options and window.
func subscriptionOptions(f *config.File, s *config.Subscription) []host.SubscriptionOption {
	var opts []host.SubscriptionOption
	if s.Options != nil {
		opts = append(opts, host.Options(settingvalue.Object(s.Options)))
	}
	if w := f.WindowOf(s); w != (config.Window{}) {
		opts = append(opts, host.Window(int(w.Messages), w.Bytes))
	}
	return opts
}

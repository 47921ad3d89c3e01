// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/consume/replay"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/relay"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/convert"
)

// build creates the host's runtime components. Of these, it starts only the clock.
func (r *run) build() {
	o := r.opts
	r.clock, r.messages = clock.New(), budget.New(r.memory.Messages(), r.memory.StuckMessages())
	routes := &storedRoutes{topology: &r.topology}
	for _, a := range r.endpoints {
		a.sharesJournalServer = o.journal.SharesServer(a.settings)
	}
	r.durable = durable.New(durable.Options{
		Journal: o.journal, Log: o.logger, Clock: r.clock, PublishTimeout: o.publishLimit,
		WaitingMessages: o.maxWaitingMessages, WaitingBytes: o.maxWaitingBytes, Route: routes.routeOf, Reader: routes.readerOf,
		Retention: o.retention, OutboxByKey: o.outboxByKey, Changed: r.notifyChanged, Memory: r.messages,
	})
	for _, a := range r.endpoints {
		a.build()
	}
	for _, s := range r.subs {
		s.build()
	}
	for _, a := range r.endpoints {
		r.durable.AddSources(a.movable())
	}
	r.host.setBuiltRun(r)
}

// build creates the endpoint's supervisor, and hands it the plugin process that startup has configured.
func (a *attachedEndpoint) build() {
	r, o, name := a.run, a.run.opts, a.config.name
	a.supervisor = endpoint.New(endpoint.Options{
		Host: endpoint.Host{
			Lifetime: r.lifetime, Abort: r.host.abortCtx, Goroutines: &r.goroutines, Stopping: r.stopping, Changed: r.notifyChanged,
		},
		Name: name, Log: a.log, Transport: a.plugin(), InProcess: a.config.plugin.InProcess != nil, Since: a.created,
		First: a.initialPlugin, Spawn: a.spawn, Configure: a.reconfigure, ConnectTimeout: o.connectLimit,
		Restart: process.RestartPolicy{
			Never: !a.restarts(), First: o.backoffFirst, Max: o.backoffMax,
			Crashes: o.maxCrashes, Within: o.crashesWithin, Optional: a.config.plugin.Optional,
		},
		Stdio: a.config.plugin.Stdio != nil,
		Publish: publish.Options{
			Log: a.log, Messages: o.publishWindowMessages, Bytes: o.publishWindowBytes, Answered: a.publishObserver(), Delayer: r.durable.Delayer(name),
			Recovered: r.durable.EndpointRecovered, IsReplyTo: a.isReplyTo,
		},
		Attaching:    func() { r.durable.Copies().Restarted(name) },
		StateChanged: a.onStateChanged,
		Failed:       a.onFailure,
	})
	caps := convert.ToPublishing(a.spec.GetPublishing())
	a.initialPlugin, a.window = nil, a.supervisor.Window()
	a.requests.capacity.maxMessages, a.requests.capacity.maxBytes = maxRequests, maxRequestBytes
	r.durable.AddEndpoint(durable.Endpoint{
		Endpoint: relay.Endpoint{
			Name: name, Window: a.window, Caps: caps,
			Ready: a.supervisor.Ready, AbortPublishes: a.supervisor.AbortPublishes,
		},
		Lost: a.supervisor.Lost,
	})
}

// build creates the subscription's consumer, and adds it to the endpoint's supervisor.
func (s *servedSubscription) build() {
	a := s.endpoint
	s.hooks, s.versions = newHooks(s), newVersionWatch(s)
	s.config.handler.runner.bind(s)
	s.consumer = s.config.pauseState.newConsumer(s.consumerOptions(), a.spec.GetSeeks())
	registration := a.usage.request.Registrations[s.id]
	registration.MaxWindow = s.registration().GetMaxWindow() // recompute this, now that Inspect has returned the capabilities
	s.stream = a.supervisor.AddSubscription(endpoint.SubscriptionOptions{
		Registration: registration, Consumer: s.consumer, Profiles: s.profiles, Check: s.checkOpened,
	})
}

func (s *servedSubscription) consumerOptions() engine.Options {
	r, rules := s.endpoint.run, s.rules()
	o := engine.Options{
		Endpoint: s.endpoint.config.name, Subscription: s.config.name, Clock: r.clock,
		Window: s.declaredWindow(), Broken: s.endpoint.supervisor.StreamBroken, Changed: r.notifyChanged,
		DrainLimit: r.opts.drainLimit, NeedsJournal: s.rulesNeedJournal(),
	}
	_, o.FixedWindow = s.endpoint.config.plugin.InProcess.(hostlink.Repeatable)
	o.Config = dispatch.Config{
		Handle: s.config.handler.runner.handle, Exited: s.config.handler.runner.exited, Batch: s.config.handler.runner.batch(),
		Workers: rules.workers, Key: rules.keyFunc, KeyHeader: rules.keyHeader, Circuit: rules.circuit, Pace: s.pacer(),
		KeepOrder: rules.keepOrder, EndpointSubscriptions: len(s.endpoint.subs),
	}
	o.Rate = rules.highestRate()
	if rules.inbox != nil && rules.keepOrder {
		o.GivingUp = s.config.handler.runner.markGivenUp
	}
	o.Options = settlement.Options{
		Policy: s.policy, RetryTo: s.retryRoute, Dead: s.deadLetterRoute, Causes: s.causeHeaders, Collect: rules.collectFor,
		NoFloor: rules.noFloor, Floor: rules.floor, MaxElapsed: rules.maxElapsed, MaxElapsedAt: string(s.locationOf("MaxElapsed")),
		SnoozeLimit: rules.maxSnoozes, SnoozeTotal: rules.maxSnoozeTime,
		LetterReservesKey: rules.holdOnDeadLetter, Inbox: rules.inbox != nil, DropsOverflow: s.declared.DropsOverflow,
		Spools:         s.sendersCannotWait(),
		OriginFormat:   s.endpoint.spec.GetOriginFormat(),
		PublishWindows: r.durable.Window, Copies: r.durable.Copies(), PublishTimeout: r.opts.publishLimit,
		PublishFailed: s.config.handler.runner.publishFailed,
		Failed:        func(err error) { r.fail(s.stopError(err)) },
	}
	if s.windowExemption() == "" {
		o.Memory = r.messages
	}
	var retryMemory *budget.Budget
	if !s.losesUnread() {
		retryMemory = r.messages
	}
	o.Local, o.Crashes = r.durable.AddSubscription(durable.Subscription{
		At: s.endpoint.config.To(s.config.name), KeepOrder: rules.keepOrder, LetterReservesKey: rules.holdOnDeadLetter,
		Collects: rules.collectFor != nil, SetPaused: s.config.pause, Log: s.endpoint.log, Memory: retryMemory,
		SetCutOff: func(cutOff bool) { s.consumer.SetCutOff(cutOff) },
		Replays: replay.Target{
			NewInjector: func() *stream.Injector { return s.consumer.NewReplayInjector() },
			Capacity:    o.Concurrency(),
		},
	})
	o.Drains, o.InGroup = s.drains(o.Local != nil), s.group != nil && *s.group != ""
	if o.Local != nil && s.declared.DropsOverflow {
		o.Values = context.WithValue(context.Background(), cannotWaitKey{}, true)
	}
	if s.hooks != nil {
		o.Finished, o.Keep = s.hooks.finished, s.hooks.needsMessage
	}
	s.provideSchemas(&o)
	s.watchRegistry(&o)
	s.attachMeter(&o)
	if rules.retryFunc != nil {
		o.RetryFunc = newRetryFuncRoutes(s).route
	}
	return o
}

// stopError returns the result of Run if a failed message stops the host. A shell filter whose output was
// closed has lost an endpoint, even if the refused line is the first sign of that.
func (s *servedSubscription) stopError(cause error) error {
	if refused, ok := errors.AsType[*PublishError](cause); ok && s.rules().shellFilter {
		if fault, ok := errors.AsType[*core.Fault](refused); ok && fault.Code == core.FaultClosed {
			counters := s.consumer.Counters()
			return &EndpointError{Endpoint: refused.To.Endpoint, Received: counters.Received, Unsettled: counters.InWork, Err: cause}
		}
	}
	return &HandlerError{Endpoint: s.endpoint.config.name, Subscription: s.config.name, Err: cause}
}

// drains reports whether shutdown takes the messages that wait in the plugin; see engine.Options.Drains.
// Without a journal their handlers must all run, which a filter or a lossy subscription does not wait for.
func (s *servedSubscription) drains(hasJournal bool) bool {
	stdio := s.endpoint.config.plugin.Stdio
	if stdio == nil {
		return hasJournal || s.policy.Lossless
	}
	in, _ := stdio.files()
	info, err := in.Stat()
	return hasJournal && err == nil && !info.Mode().IsRegular() // a file keeps its lines, and can be huge
}

// dropsOverflow reports whether the source discards new messages if the host is slow to take them.
// Without acks a source has no flow control, unless it is a log or a pipe.
func (s *servedSubscription) dropsOverflow() bool {
	a := s.endpoint
	acks := slices.ContainsFunc(s.profiles, hasAcks)
	return a.spec.GetPublishing().GetDrops() || !acks && !a.spec.GetSeeks() && a.config.plugin.Stdio == nil
}

// sendersCannotWait reports whether nothing slows the source's senders before it drops messages. The senders
// to a shared queue wait for a reader, unless its broker says that it drops.
func (s *servedSubscription) sendersCannotWait() bool {
	return s.endpoint.spec.GetPublishing().GetDrops() || s.dropsOverflow() && !s.sharedQueue
}

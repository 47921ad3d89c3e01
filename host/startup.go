// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/durable"
	"github.com/longshore-go/longshore/host/internal/engine"
	"github.com/longshore-go/longshore/host/internal/kit"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/host/internal/replay"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/wire/convert"
)

// start validates the configuration, connects the endpoints, opens the subscriptions
// and starts deliveries. On failure it stops all plugins and returns a *StartError.
func (r *run) start(ctx context.Context) error {
	found := r.prepare(ctx)
	refused := errorsOnly(found)
	if ctx.Err() != nil || len(refused) > 0 {
		r.discardInitial()
		r.stopGoroutines()
		return startError(ctx, refused)
	}
	r.warnings = found
	r.logStartup(found)
	r.build()
	for _, a := range r.endpoints {
		a.startSupervisor()
	}
	refused = r.awaitOpen(ctx)
	if ctx.Err() != nil || len(refused) > 0 {
		r.abandonStart()
		return startError(ctx, refused)
	}
	if err := r.durable.Load(ctx); err != nil {
		r.abandonStart()
		return startError(ctx, []Finding{{
			Option: "WithJournal", Message: err.Error(), Err: err, Fix: "repair the journal, or start without it",
		}})
	}
	r.host.run.Store(r)
	r.bindPublishers() // before the host reports ready, and before any handler runs
	r.state.Store(stateServing)
	r.host.setState(StateServing, nil)
	for _, s := range r.subs {
		s.consumer.Grant()
	}
	r.log.Info("host is ready", "endpoints", len(r.endpoints), "subscriptions", len(r.subs))
	r.durable.Start()
	return nil
}

// startError returns the error for a startup that failed validation or was interrupted.
func startError(ctx context.Context, refused []Finding) error {
	if err := ctx.Err(); err != nil {
		// The findings are omitted, because they may only reflect the cancellation.
		return &StartError{Err: fmt.Errorf("interrupted: %w", err)}
	}
	return &StartError{Findings: refused}
}

func (r *run) logStartup(found []Finding) {
	for _, f := range found {
		r.log.Warn("check: "+f.Message, "code", core.LogCheck.String(), "endpoint", f.Endpoint,
			"subscription", f.Subscription, "option", f.Option, "fix", f.Fix,
			"place", strings.Join(f.Places, " and "))
	}
	for _, s := range r.subs {
		log := s.endpoint.log.With("subscription", s.config.name)
		if !s.policy.Empty() {
			attrs := []any{
				"code", core.LogDeclared.String(),
				"max_attempts", s.policy.MaxAttempts, "dead_letter", s.deadLetterRoute.To.String(), "applied_by", "host",
			}
			if s.policy.Elapsed {
				attrs = append(attrs, "max_elapsed", s.declared.MaxElapsed)
			}
			log.Info("retry policy configured", attrs...)
		}
		for _, p := range s.profiles {
			if p.Ack != core.AckNone && p.Unsettled == core.UnsettledLost {
				log.Info("the transport does not guarantee redelivery of unacked messages")
				break
			}
		}
	}
}

// build creates the settlement engine's components.
func (r *run) build() {
	o := r.opts
	r.clock = clock.New()
	routes := &storedRoutes{run: r}
	r.durable = durable.New(durable.Options{
		Journal: o.journal, Log: o.logger, Clock: r.clock, PublishTimeout: o.publishLimit,
		WaitingMessages: o.maxWaitingMessages, WaitingBytes: o.maxWaitingBytes, Route: routes.routeOf, Reader: routes.readerOf,
		Retention: o.retention, Changed: r.notifyChanged,
	})
	for _, a := range r.endpoints {
		a.firstOpenResult = make(chan error, 1)
		a.requests.capacity.maxMessages, a.requests.capacity.maxBytes = maxRequests, maxRequestBytes
		a.window = publish.New(publish.Options{
			Endpoint: a.config.name, Messages: o.publishWindowMessages, Bytes: o.publishWindowBytes,
			Broken: a.onStreamBroken, Answered: a.publishObserver(), Delayer: r.durable.Delayer(a.config.name),
		})
		r.durable.AddEndpoint(durable.Endpoint{
			Name: a.config.name, Window: a.window, Caps: convert.ToPublishing(a.spec.GetPublishing()),
			Ready: a.ready, Lost: a.isPermanentlyLost,
		})
	}
	for _, s := range r.subs {
		s.hooks = newHooks(s)
		s.config.handler.runner.bind(s)
		s.consumer = s.config.pauseState.newConsumer(s.consumerOptions(), s.endpoint.spec.GetSeeks())
	}
	r.host.setBuiltRun(r)
}

func (s *servedSubscription) consumerOptions() engine.Options {
	r, rules := s.endpoint.run, s.rules()
	o := engine.Options{
		Endpoint: s.endpoint.config.name, Subscription: s.config.name, Clock: r.clock,
		Window: s.declaredWindow(), Broken: s.endpoint.onStreamBroken, Changed: r.notifyChanged,
	}
	_, o.FixedWindow = s.endpoint.config.plugin.InProcess.(kit.Repeatable)
	o.Config = dispatch.Config{
		Handle: s.config.handler.runner.handle, Exited: s.config.handler.runner.exited, Batch: s.config.handler.runner.batch(),
		Workers: rules.workers, Key: rules.keyFunc, KeyHeader: rules.keyHeader, Circuit: rules.circuit, Pace: s.pacer(), Rate: float64(rules.rateLimit),
		SnoozeLimit: rules.maxSnoozes, SnoozeTotal: rules.maxSnoozeTime, KeepOrder: rules.keepOrder,
	}
	o.Options = settlement.Options{
		Policy: s.policy, RetryTo: s.retryRoute, Dead: s.deadLetterRoute, Causes: s.causeHeaders, Collect: rules.collectFor,
		NoFloor: rules.noFloor, Floor: rules.floor, MaxElapsed: rules.maxElapsed, MaxElapsedAt: string(s.locationOf("MaxElapsed")),
		LetterReservesKey: rules.holdOnDeadLetter, Inbox: rules.inbox != nil,
		PublishWindows: r.durable.Window, Copies: r.durable.Copies(), PublishTimeout: r.opts.publishLimit,
		Failed: func(err error) {
			r.fail(&HandlerError{Endpoint: s.endpoint.config.name, Subscription: s.config.name, Err: err})
		},
	}
	o.Local, o.Crashes = r.durable.AddSubscription(durable.Subscription{
		At: s.endpoint.config.To(s.config.name), KeepOrder: rules.keepOrder, LetterReservesKey: rules.holdOnDeadLetter,
		Collects: rules.collectFor != nil, SetPaused: s.config.pause, Log: s.endpoint.log,
		Replays: replay.Target{
			NewInjector: func() *stream.Injector { return s.consumer.NewReplayInjector() },
			Capacity:    o.Concurrency(),
		},
	})
	if s.hooks != nil {
		o.Finished, o.Keep = s.hooks.finished, s.hooks.needsMessage
	}
	s.attachMeter(&o)
	if rules.retryFunc != nil {
		o.RetryFunc = newRetryFuncRoutes(s).route
	}
	return o
}

func (a *attachedEndpoint) startSupervisor() {
	ctx, cancel := context.WithCancel(context.Background())
	exitWait, stopWaiting := context.WithCancel(context.Background())
	a.stopSupervisor, a.cancelExitWait, a.permanentlyLost = cancel, stopWaiting, false
	a.supervisorDone = make(chan struct{})
	go func() {
		defer close(a.supervisorDone)
		a.supervise(ctx, exitWait)
	}()
}

// awaitOpen waits for each endpoint's first attempt to open, and returns the errors
// that prevent startup. It ignores transient failures of optional endpoints.
func (r *run) awaitOpen(ctx context.Context) []Finding {
	return errorsOnly(r.eachEndpoint(func(a *attachedEndpoint) []Finding {
		var err error
		select {
		case err = <-a.firstOpenResult:
		case <-ctx.Done():
			return nil
		}
		if err == nil {
			return nil
		}
		found := a.openFindings(err)
		if a.config.plugin.Optional && !slices.ContainsFunc(found, isPermanent) {
			a.log.Warn("optional endpoint is not up yet", slog.Any("error", err))
			return nil
		}
		return found
	}))
}

// isPermanent reports whether a failure to open would recur on another attempt.
// Findings without an error come from validation.
func isPermanent(f Finding) bool {
	var fault *core.Fault
	return f.Err == nil || errors.As(f.Err, &fault) && !fault.Transient
}

// openFindings converts a failure to open an endpoint into findings that cover
// every subscription that failed.
func (a *attachedEndpoint) openFindings(err error) []Finding {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var found []Finding
		for _, e := range joined.Unwrap() {
			found = append(found, a.openFindings(e)...)
		}
		return found
	}
	var refused *refusedError
	if errors.As(err, &refused) {
		return refused.findings
	}
	var one *openError
	if !errors.As(err, &one) {
		return a.errorFindings("Connect", err)
	}
	found := a.errorFindings("Subscription", one.err)
	for i := range found {
		found[i].Subscription, found[i].Places = one.sub.config.name, locationStrings(one.sub.config.location)
	}
	return found
}

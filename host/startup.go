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
	"github.com/longshore-go/longshore/host/internal/crash"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/engine"
	"github.com/longshore-go/longshore/host/internal/kit"
	"github.com/longshore-go/longshore/host/internal/local"
	"github.com/longshore-go/longshore/host/internal/outbox"
	"github.com/longshore-go/longshore/host/internal/retry"
	"github.com/longshore-go/longshore/host/internal/settlement"
)

// start prepares, connects and subscribes everything, and grants the first
// credit. Its error is a *StartError; nothing is left then.
func (r *run) start(ctx context.Context) error {
	found := r.prepare(ctx)
	refused := refusals(found)
	if ctx.Err() != nil || len(refused) > 0 {
		r.discard()
		r.finish()
		return startError(ctx, refused)
	}
	r.warnings = found
	r.announce(found)
	r.build()
	for _, a := range r.endpoints {
		a.startSupervisor()
	}
	refused = r.awaitOpen(ctx)
	if ctx.Err() != nil || len(refused) > 0 {
		r.abandonStart()
		return startError(ctx, refused)
	}
	if err := r.restore(ctx); err != nil {
		r.abandonStart()
		return startError(ctx, []Finding{{
			Option: "WithJournal", Message: err.Error(), Err: err, Fix: "repair the journal, or start without it",
		}})
	}
	r.host.run.Store(r)
	r.bindPublishers() // before anybody may hold the host for ready, and before the first handler
	r.state.Store(stateServing)
	r.host.enter(StateServing, nil)
	for _, s := range r.subs {
		s.consumer.Grant()
	}
	r.log.Info("host is ready", "endpoints", len(r.endpoints), "subscriptions", len(r.subs))
	r.local.Start()
	r.relay.Start()
	r.replays = r.startReplays()
	return nil
}

// startError is the error of a start that found something or was cut short.
func startError(ctx context.Context, refused []Finding) error {
	if err := ctx.Err(); err != nil {
		// What a cancelled call says is no finding.
		return &StartError{Err: fmt.Errorf("interrupted: %w", err)}
	}
	return &StartError{Findings: refused}
}

// announce logs startup warnings and retry policies.
func (r *run) announce(found []Finding) {
	for _, f := range found {
		r.log.Warn("check: "+f.Message, "code", core.LogCheck.String(), "endpoint", f.Endpoint,
			"subscription", f.Subscription, "option", f.Option, "fix", f.Fix,
			"place", strings.Join(f.Places, " and "))
	}
	for _, s := range r.subs {
		log := s.on.log.With("subscription", s.sub.name)
		if !s.policy.Empty() {
			attrs := []any{
				"code", core.LogDeclared.String(),
				"max_attempts", s.policy.MaxAttempts, "dead_letter", s.dead.To.String(), "applied_by", "host",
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
	r.retries = retry.New(retry.Options{
		Logger: o.logger, Clock: r.clock, Outboxes: r.outbox, PublishTimeout: o.publishLimit,
		Messages: o.waitMessages, Bytes: o.waitBytes, Store: r.newStore(), Route: r.routeOf, Reader: r.readerOf,
	})
	if store := r.localStore(); store != nil {
		r.local, r.crashes = local.NewFeeder(store, r.shared, o.logger), crash.NewGuard(store, r.shared, o.logger)
	}
	for _, a := range r.endpoints {
		a.opened = make(chan error, 1)
		a.requests.room.messages, a.requests.room.bytes = maxRequests, maxRequestBytes
		a.outbox = outbox.New(outbox.Options{
			Endpoint: a.endpoint.name, Messages: o.windowCount, Bytes: o.windowBytes,
			Broken: a.broken, Answered: a.published(), Delayer: a.newDelayer(),
		})
	}
	r.relay = r.newRelay()
	for _, s := range r.subs {
		s.hooks = newHooks(s)
		s.sub.handled.runs.serve(s)
		s.consumer = s.sub.pausing.begin(s.consumerOptions(), s.on.spec.GetSeeks())
	}
	r.host.show(r)
}

// consumerOptions describe the subscription to the engine.
func (s *subscribed) consumerOptions() engine.Options {
	r, rules, at := s.on.run, s.rules(), s.on.endpoint.To(s.sub.name)
	o := engine.Options{
		Endpoint: s.on.endpoint.name, Subscription: s.sub.name, Clock: r.clock,
		Window: s.credit(), Broken: s.on.broken, Changed: r.nudge,
	}
	_, o.FixedWindow = s.on.endpoint.plugin.InProcess.(kit.Repeatable)
	o.Config = dispatch.Config{
		Handle: s.sub.handled.runs.handle, Exited: s.sub.handled.runs.exited, Batch: s.sub.handled.runs.batch(),
		Workers: rules.workers, Key: rules.key, KeyHeader: rules.header, Circuit: rules.circuit, Pace: s.pace(), Rate: float64(rules.limit),
		SnoozeLimit: rules.snoozes, SnoozeTotal: rules.snoozedIn, KeepOrder: rules.keepOrder,
	}
	o.Options = settlement.Options{
		Policy: s.policy, RetryTo: s.retry, Dead: s.dead, Causes: s.causes, Collect: rules.collect,
		NoFloor: rules.noFloor, Floor: rules.floor, MaxElapsed: rules.maxElapsed, MaxElapsedAt: string(s.placeOf("MaxElapsed")),
		Local: r.local.Queue(at, rules.keepOrder, rules.holdKey), Crashes: r.crashes.Watch(at), HoldKey: rules.holdKey, Inbox: rules.inbox != nil,
		Outboxes: r.outbox, Retries: r.retries, PublishTimeout: r.opts.publishLimit,
		Failed: func(err error) {
			r.fail(&HandlerError{Endpoint: s.on.endpoint.name, Subscription: s.sub.name, Err: err})
		},
	}
	if s.hooks != nil {
		o.Finished, o.Keep = s.hooks.finished, s.hooks.keep
	}
	s.metered(&o)
	if rules.retryFunc != nil {
		o.RetryFunc = newRetryFuncRoutes(s).route
	}
	return o
}

// startSupervisor starts the endpoint's supervisor.
func (a *attached) startSupervisor() {
	ctx, cancel := context.WithCancel(context.Background())
	ending, giveUp := context.WithCancel(context.Background())
	a.release, a.giveUp, a.gone = cancel, giveUp, false
	a.supervised = make(chan struct{})
	go func() {
		defer close(a.supervised)
		a.supervise(ctx, ending)
	}()
}

// awaitOpen waits until every endpoint has tried to open, and returns what
// keeps the host from starting. An optional endpoint may heal later.
func (r *run) awaitOpen(ctx context.Context) []Finding {
	return refusals(r.each(func(a *attached) []Finding {
		var err error
		select {
		case err = <-a.opened:
		case <-ctx.Done():
			return nil
		}
		if err == nil {
			return nil
		}
		found := a.openFindings(err)
		if a.endpoint.plugin.Optional && !slices.ContainsFunc(found, permanent) {
			a.log.Warn("optional endpoint is not up yet", slog.Any("error", err))
			return nil
		}
		return found
	}))
}

// permanent reports whether a failure to open would recur on another attempt.
// Findings without an error come from validation.
func permanent(f Finding) bool {
	var fault *core.Fault
	return f.Err == nil || errors.As(f.Err, &fault) && !fault.Transient
}

// openFindings converts a failure to open an endpoint into findings that cover
// every subscription that failed.
func (a *attached) openFindings(err error) []Finding {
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
		return a.failed("Connect", err)
	}
	found := a.failed("Subscription", one.err)
	for i := range found {
		found[i].Subscription, found[i].Places = one.on.sub.name, places(one.on.sub.place)
	}
	return found
}

// restore takes over what previous runs left in the journal.
func (r *run) restore(ctx context.Context) error {
	if err := r.join(ctx); err != nil {
		return err
	}
	if err := r.local.Load(ctx); err != nil {
		return err
	}
	if err := r.crashes.Load(ctx); err != nil {
		return err
	}
	if store := r.retries.Store(); store != nil {
		return store.Load(ctx, r.retries)
	}
	return nil
}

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
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/text/term"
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
	r.durable.Sources().BeforeConnect(ctx)
	for _, a := range r.endpoints {
		a.supervisor.Start(a.recordSubscriptions(ctx))
	}
	refused = r.awaitOpen(ctx)
	if ctx.Err() != nil || len(refused) > 0 {
		return r.abandonStart(startError(ctx, refused))
	}
	if err := r.durable.Load(ctx); err != nil {
		return r.abandonStart(startError(ctx, []Finding{{
			Option: "WithJournal", Message: err.Error(), Err: err, Fix: "repair the journal, or start without it",
		}}))
	}
	r.checkDestinations(ctx)
	r.host.run.Store(r)
	r.bindPublishers() // this must precede the first handler call, and the host reporting ready
	r.state.Store(stateServing)
	r.host.setState(StateServing, nil)
	for _, started := range r.host.link.onStarted {
		started()
	}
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

func (r *run) logWarning(f Finding) {
	r.log.Warn("check: "+f.Message, "code", fate.LogCheck.String(), "endpoint", f.Endpoint,
		"subscription", f.Subscription, "option", f.Option, "fix", f.Fix,
		"place", strings.Join(f.Places, " and "))
}

func (r *run) logStartup(found []Finding) {
	for _, f := range found {
		r.logWarning(f)
	}
	if r.memory.Total > 0 {
		r.log.Info("memory budget configured", "budget", r.describeBudget(), "messages", term.Size(r.memory.Messages()))
	}
	for _, s := range r.subs {
		log := s.endpoint.log.With("subscription", s.config.name)
		if !s.policy.Empty() {
			attrs := []any{
				"code", fate.LogDeclared.String(),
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

// awaitOpen waits for each endpoint's first attempt to open, and returns the errors
// that prevent startup. It ignores optional endpoints that are slow or fail transiently.
func (top *topology) awaitOpen(ctx context.Context) []Finding {
	return errorsOnly(top.eachEndpoint(func(a *attachedEndpoint) []Finding {
		err := a.supervisor.AwaitOpen(ctx)
		if err == nil || ctx.Err() != nil {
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
	var one *endpoint.OpenError
	if !errors.As(err, &one) {
		return a.errorFindings("Connect", err)
	}
	found := a.errorFindings("Subscription", one.Err)
	s := a.subs[one.Registration.GetId()]
	for i := range found {
		found[i].Subscription, found[i].Places = s.config.name, locationStrings(s.config.location)
	}
	return found
}

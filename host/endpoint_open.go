// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/process"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// refusedError reports that a plugin instance failed validation. It is permanent.
type refusedError struct{ findings []Finding }

func (e *refusedError) Error() string {
	return (&StartError{Findings: e.findings}).Error()
}

// Unwrap returns a permanent fault, so that the supervisor does not restart the plugin.
func (e *refusedError) Unwrap() error {
	return &core.Fault{Code: core.FaultInvalid, Message: "refused"}
}

type protocolError struct{ detail string }

func (e *protocolError) Error() string { return "the plugin violated the protocol: " + e.detail }

// open connects a generation and opens its streams. A restarted plugin is first
// configured and inspected again.
func (a *attachedEndpoint) open(ctx context.Context, p process.Generation) error {
	if p.Generation() > 1 {
		if err := a.reconfigure(ctx, p); err != nil {
			return err
		}
	}
	g := &generation{Generation: p}
	g.ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := a.connect(ctx, g); err != nil {
		g.cancel()
		return fmt.Errorf("connect: %w", err)
	}
	a.mu.Lock()
	a.opening, a.killReason = g, nil
	a.mu.Unlock()
	err := a.openStreams(ctx, g)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.opening = nil
	if err == nil {
		a.live = g
		return nil
	}
	g.cancel()
	if a.killReason != nil {
		return fmt.Errorf("open streams: %w", a.killReason) // the kill caused err, so report its reason
	}
	return err
}

func (a *attachedEndpoint) openStreams(ctx context.Context, g *generation) error {
	publish, cancel := context.WithCancel(g.ctx)
	out, err := callCancelable(ctx, cancel, func() (link.PublishStream, error) { return g.Link().Publish(publish) })
	if err != nil {
		cancel()
		return fmt.Errorf("open publish stream: %w", err)
	}
	a.run.durable.Copies().Restarted(a.config.name)
	a.window.Attach(out, g.Generation.Generation(), cancel)
	if err := a.subscribe(ctx, g); err != nil {
		a.window.Detach(err)
		return err
	}
	return nil
}

func (a *attachedEndpoint) reconfigure(ctx context.Context, p process.Generation) error {
	found, err := a.configure(ctx, p)
	if err != nil {
		return fmt.Errorf("configure: %w", err)
	}
	if len(found) > 0 {
		return &refusedError{found}
	}
	report, err := a.inspect(ctx, p.Link())
	if err != nil {
		return fmt.Errorf("inspect: %w", err)
	}
	for i, r := range report.GetRegistrations() {
		for _, f := range r.GetFindings() {
			found = append(found, pluginFinding(a.subs[i].newFinding(), f, nil))
		}
	}
	found = errorsOnly(found)
	if len(found) > 0 {
		return &refusedError{found}
	}
	return nil
}

// connect calls the plugin's Connect, passing the previous generation's resume state.
func (a *attachedEndpoint) connect(ctx context.Context, g *generation) error {
	ctx, cancel := context.WithTimeout(ctx, a.run.opts.connectLimit)
	defer cancel()
	a.mu.Lock()
	resume := a.resumeState
	a.mu.Unlock()
	r, err := g.Link().Connect(ctx, &transportpb.ConnectRequest{Resume: resume})
	if err != nil {
		return err
	}
	if len(r.GetResume()) > 0 {
		a.setResume(r.GetResume())
	}
	a.setAddresses(g, r.GetAddresses())
	return nil
}

func (a *attachedEndpoint) setAddresses(g *generation, all []string) {
	kept, ignored := convert.Addresses(all)
	if ignored > 0 {
		a.log.Warn("ignoring plugin addresses that are unprintable or exceed the protocol's limits",
			"generation", g.Generation.Generation(), "addresses", ignored)
	}
	g.addresses = kept
	if len(kept) > 0 {
		a.log.Info("endpoint is listening", "generation", g.Generation.Generation(), "addresses", kept)
	}
}

func (a *attachedEndpoint) setResume(resume []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.resumeState = append([]byte(nil), resume...)
}

// subscribe opens all subscriptions that have not ended, and attaches their
// consumers once all of them are open.
func (a *attachedEndpoint) subscribe(ctx context.Context, g *generation) error {
	if a.run.stopping() {
		return nil // shutdown may still publish copies, but receives no more messages
	}
	attachments := make([]*stream.Attachment, len(a.subs))
	errs := make([]error, len(a.subs))
	var all sync.WaitGroup
	for i, s := range a.subs {
		if s.reachedEnd() {
			continue
		}
		all.Go(func() { attachments[i], errs[i] = s.open(ctx, g) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		for _, at := range attachments {
			if at != nil {
				at.Cancel()
			}
		}
		return err
	}
	for i, s := range a.subs {
		if attachments[i] != nil {
			a.mu.Lock()
			s.fatalErr = nil
			a.mu.Unlock()
			s.consumer.Attach(*attachments[i])
		}
	}
	return nil
}

// reachedEnd reports whether the subscription has ended without an error. Such a
// subscription is not reopened after a plugin restart, because it would read everything
// again.
func (s *servedSubscription) reachedEnd() bool {
	state := s.consumer.State()
	return state.Ended && state.Fault == nil
}

type openError struct {
	sub *servedSubscription
	err error
}

func (e *openError) Error() string {
	return fmt.Sprintf("open subscription %s: %v", e.sub.config.name, e.err)
}

func (e *openError) Unwrap() error { return e.err }

// open opens the subscription's stream on a generation and validates the capabilities
// that the plugin reports for it.
func (s *servedSubscription) open(ctx context.Context, g *generation) (*stream.Attachment, error) {
	ctx, done := context.WithTimeout(ctx, s.endpoint.run.opts.connectLimit)
	defer done()
	sctx, cancel := context.WithCancel(g.ctx)
	at, err := callCancelable(ctx, cancel, func() (*stream.Attachment, error) { return s.startStream(sctx, g) })
	if err != nil {
		cancel()
		return nil, &openError{s, err}
	}
	at.Cancel = cancel
	return at, nil
}

func (s *servedSubscription) startStream(ctx context.Context, g *generation) (*stream.Attachment, error) {
	sub, err := g.Link().Subscribe(ctx)
	if err != nil {
		return nil, err
	}
	if err := sub.Send(&frame.SubscribeRequest{
		Start: &transportpb.SubscribeStart{Registration: s.endpoint.usage.request.Registrations[s.id]},
	}); err != nil {
		return nil, err
	}
	var r frame.SubscribeResponse
	if err := sub.Recv(&r); err != nil {
		return nil, err
	}
	if f := r.Ended.GetFault(); f != nil {
		return nil, convert.ToFault(f)
	}
	if r.Deliveries != nil {
		r.Deliveries.Release()
	}
	if r.Started == nil {
		return nil, &protocolError{"its first response on a subscription is not Started"}
	}
	profiles := convert.ToProfiles(r.Started.GetProfiles())
	if len(profiles) == 0 {
		profiles = s.profiles
	}
	found := s.checkWithinDeclared(profiles)
	found = append(found, errorsOnly(s.checkPolicy(profiles, nil))...)
	if len(found) > 0 {
		return nil, &refusedError{found}
	}
	return &stream.Attachment{
		Stream: sub, Profiles: profiles, Plugin: s.endpoint.plugin(), Number: g.Generation.Generation(), Copies: s.endpoint.window.Retries(),
	}, nil
}

// callCancelable calls f, and calls cancel to interrupt it if ctx is done first. The
// error then wraps ctx's cause. It lets a timeout cover the opening of a stream that
// outlives ctx.
func callCancelable[T any](ctx context.Context, cancel context.CancelFunc, f func() (T, error)) (T, error) {
	stop := context.AfterFunc(ctx, cancel)
	v, err := f()
	if stop() {
		return v, err
	}
	var zero T
	if err == nil {
		return zero, context.Cause(ctx)
	}
	return zero, fmt.Errorf("%w (%w)", err, context.Cause(ctx))
}

// reopen reopens a subscription that ended with a transient fault.
func (s *servedSubscription) reopen(ctx context.Context) error {
	g := s.endpoint.current()
	if g == nil {
		return ErrEndpointDown // the subscription is opened when the plugin restarts
	}
	at, err := s.open(ctx, g)
	if err != nil {
		return err
	}
	s.endpoint.mu.Lock()
	defer s.endpoint.mu.Unlock()
	if s.endpoint.live != g {
		at.Cancel()
		return ErrEndpointDown
	}
	s.consumer.Attach(*at)
	return nil
}

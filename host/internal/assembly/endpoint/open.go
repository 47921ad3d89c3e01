// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// open connects a generation and opens its streams. A restarted plugin is first
// configured and inspected again.
func (s *Supervisor) open(ctx context.Context, p process.Generation) error {
	if p.Generation() > 1 {
		if err := s.o.Configure(ctx, p); err != nil {
			return err
		}
	}
	g := &Generation{Generation: p}
	g.Context, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := s.connect(ctx, g); err != nil {
		g.cancel()
		return fmt.Errorf("connect: %w", err)
	}
	s.mu.Lock()
	s.opening, s.killReason = g, nil
	s.mu.Unlock()
	err := s.openStreams(ctx, g)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opening = nil
	if err == nil {
		s.live = g
		return nil
	}
	g.cancel()
	if s.killReason != nil {
		return fmt.Errorf("open streams: %w", s.killReason) // the kill caused err, so report its reason
	}
	return err
}

func (s *Supervisor) openStreams(ctx context.Context, g *Generation) error {
	streamCtx, cancel := context.WithCancel(g.Context)
	out, err := callCancelable(ctx, cancel, func() (link.PublishStream, error) { return g.Link().Publish(streamCtx) })
	if err != nil {
		cancel()
		return fmt.Errorf("open publish stream: %w", err)
	}
	s.o.Attaching()
	s.window.Attach(out, g.Generation.Generation(), cancel)
	if err := s.subscribe(ctx, g); err != nil {
		s.window.Detach(err)
		return err
	}
	return nil
}

// connect calls the plugin's Connect, passing the previous generation's resume state.
func (s *Supervisor) connect(ctx context.Context, g *Generation) error {
	ctx, cancel := context.WithTimeout(ctx, s.o.ConnectTimeout)
	defer cancel()
	s.mu.Lock()
	resume := s.resumeState
	s.mu.Unlock()
	r, err := g.Link().Connect(ctx, &transportpb.ConnectRequest{Resume: resume, RecordedSubscriptions: s.recorded})
	if err != nil {
		return err
	}
	if len(r.GetResume()) > 0 {
		s.setResume(r.GetResume())
	}
	s.setAddresses(g, r.GetAddresses())
	g.FindsDestinations = r.GetFindsDestinations()
	g.FindsSources = r.GetFindsSources()
	g.FindsSchemas = r.GetFindsSchemas()
	g.abortsPublishes = r.GetAbortsPublishes()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queueStore = r.GetQueueStore()
	return nil
}

// QueueStore returns the identity of the broker that the latest plugin has connected to, if it has one.
func (s *Supervisor) QueueStore() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queueStore
}

func (s *Supervisor) setAddresses(g *Generation, all []string) {
	kept, ignored := convert.Addresses(all)
	if ignored > 0 {
		s.o.Log.Warn("ignoring plugin addresses that are unprintable or exceed the protocol's limits",
			"generation", g.Generation.Generation(), "addresses", ignored)
	}
	g.Addresses = kept
	if len(kept) > 0 {
		s.o.Log.Info("endpoint is listening", "generation", g.Generation.Generation(), "addresses", kept)
	}
}

func (s *Supervisor) setResume(resume []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resumeState = append([]byte(nil), resume...)
}

// subscribe opens all subscriptions that have not ended, and attaches their consumers once all
// of them are open. After startup, a subscription that the broker temporarily refuses is left to
// ReopenFailed, so that the rest of the endpoint can work.
func (s *Supervisor) subscribe(ctx context.Context, g *Generation) error {
	if s.o.Host.Stopping() {
		return nil // shutdown may still publish copies, but receives no more messages
	}
	s.mu.Lock()
	wasUp := s.history.Generation > 0
	s.mu.Unlock()
	// Retry here only during startup, and only for a required endpoint. An optional one restarts its plugin instead.
	retries := !wasUp && !s.o.Restart.Optional
	retrying, stopRetrying := context.WithTimeout(ctx, s.o.ConnectTimeout)
	defer stopRetrying()
	attachments := make([]*stream.Attachment, len(s.subs))
	errs := make([]error, len(s.subs))
	var all sync.WaitGroup
	for i, sub := range s.subs {
		if sub.ReachedEnd() || sub.o.Consumer.State().StaysAway {
			continue
		}
		all.Go(func() {
			attachments[i], errs[i] = sub.open(ctx, g)
			if retries && isTransient(errs[i]) {
				attachments[i], errs[i] = sub.retryOpen(retrying, g, errs[i])
			}
			if errs[i] != nil && !isTransient(errs[i]) {
				stopRetrying() // startup will fail anyway
			}
		})
	}
	all.Wait()
	afterStartup := wasUp || s.o.Restart.Optional && !s.answersStartup(g.Generation)
	if slices.ContainsFunc(errs, func(err error) bool { return err != nil && (!afterStartup || !mayRecover(err)) }) {
		for _, at := range attachments {
			if at != nil {
				at.Cancel()
			}
		}
		return errors.Join(errs...)
	}
	for i, sub := range s.subs {
		switch {
		case attachments[i] != nil:
			sub.setFatalError(nil)
			sub.attach(attachments[i])
		case errs[i] != nil:
			sub.setUnopened(sub.unopened.Load(), errs[i])
			sub.setFatalError(nil)
		}
	}
	return nil
}

// retryOpen tries to open the subscription until it succeeds, the fault is permanent or ctx ends.
// cause is the error of the first attempt.
func (sub *Subscription) retryOpen(ctx context.Context, g *Generation, cause error) (*stream.Attachment, error) {
	sub.supervisor.o.Log.Warn("subscription could not be opened; trying again", "subscription", sub.name(), "error", cause)
	delays := backoff.Sequence{First: minReopenDelay, Limit: maxStartupDelay}
	for backoff.Sleep(ctx, delays.Next()) {
		at, err := sub.open(ctx, g)
		switch {
		case err != nil && ctx.Err() != nil:
			return nil, cause // the broker's last error is more useful than the timeout
		case !isTransient(err):
			return at, err
		}
		cause = err
	}
	return nil, cause
}

// isTransient reports whether err is a transient fault from the plugin.
func isTransient(err error) bool {
	f, ok := errors.AsType[*core.Fault](err)
	return ok && f.Transient
}

// mayRecover reports whether a subscription that was open before should keep trying after err. Its topic
// may be created again, and its permissions or limits restored.
func mayRecover(err error) bool {
	f, ok := errors.AsType[*core.Fault](err)
	return isPolicyError(err) || ok && (f.Transient || f.Code == core.FaultNotFound || f.Code == core.FaultDenied)
}

func (sub *Subscription) attach(at *stream.Attachment) {
	sub.o.Consumer.Attach(*at)
	sub.unopened.Store(nil)
}

// open opens the subscription's stream on a generation and validates the capabilities
// that the plugin reports for it.
func (sub *Subscription) open(ctx context.Context, g *Generation) (*stream.Attachment, error) {
	ctx, done := context.WithTimeout(ctx, sub.supervisor.o.ConnectTimeout)
	defer done()
	sctx, cancel := context.WithCancel(g.Context)
	at, err := callCancelable(ctx, cancel, func() (*stream.Attachment, error) { return sub.startStream(sctx, g) })
	if err != nil {
		cancel()
		return nil, &OpenError{Registration: sub.o.Registration, Err: err}
	}
	at.Cancel = cancel
	return at, nil
}

func (sub *Subscription) startStream(ctx context.Context, g *Generation) (*stream.Attachment, error) {
	messages, err := g.Link().Subscribe(ctx)
	if err != nil {
		return nil, err
	}
	if err := messages.Send(&frame.SubscribeRequest{
		Start: &transportpb.SubscribeStart{Registration: sub.o.Registration, AcceptsHandover: true, AcceptsProblem: true},
	}); err != nil {
		return nil, err
	}
	var r frame.SubscribeResponse
	if err := messages.Recv(&r); err != nil {
		return nil, err
	}
	if f := r.Ended.GetFault(); f != nil {
		return nil, convert.ToFault(f)
	}
	if r.Deliveries != nil {
		r.Deliveries.Release()
	}
	if r.Started == nil {
		return nil, &ProtocolError{"its first response on a subscription is not Started"}
	}
	profiles := convert.ToProfiles(r.Started.GetProfiles())
	if len(profiles) == 0 {
		profiles = sub.o.Profiles
	}
	if err := sub.o.Check(profiles); err != nil {
		return nil, err
	}
	return &stream.Attachment{
		Stream: messages, Profiles: profiles, Plugin: sub.supervisor.o.Transport, Number: g.Generation.Generation(), Copies: sub.supervisor.window.Retries(),
		ConfirmsOwnership: r.Started.GetConfirmsOwnership(),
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

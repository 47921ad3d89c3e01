// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/process"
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
	r, err := g.Link().Connect(ctx, &transportpb.ConnectRequest{Resume: resume})
	if err != nil {
		return err
	}
	if len(r.GetResume()) > 0 {
		s.setResume(r.GetResume())
	}
	s.setAddresses(g, r.GetAddresses())
	return nil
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

// subscribe opens all subscriptions that have not ended, and attaches their
// consumers once all of them are open.
func (s *Supervisor) subscribe(ctx context.Context, g *Generation) error {
	if s.o.Host.Stopping() {
		return nil // shutdown may still publish copies, but receives no more messages
	}
	attachments := make([]*stream.Attachment, len(s.subs))
	errs := make([]error, len(s.subs))
	var all sync.WaitGroup
	for i, sub := range s.subs {
		if sub.ReachedEnd() {
			continue
		}
		all.Go(func() { attachments[i], errs[i] = sub.open(ctx, g) })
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
	for i, sub := range s.subs {
		if attachments[i] != nil {
			sub.setFatalError(nil)
			sub.o.Consumer.Attach(*attachments[i])
		}
	}
	return nil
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
		Start: &transportpb.SubscribeStart{Registration: sub.o.Registration, AcceptsHandover: true},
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

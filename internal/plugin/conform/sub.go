// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The window for cases that do not test credit. No case grants a larger one.
const (
	defaultWindowMessages = 1024
	defaultWindowBytes    = 8 << 20
)

// Delivery is a received message with the suite's state for it.
type Delivery struct {
	frame.Delivery                   // a copy, because the frame's buffer is reused
	Key            string            // identifies the test message; empty for any other message
	Caps           core.Capabilities // the delivery's profile
	At             time.Time

	size          int64
	hasVerdict    bool // a verdict other than EXTEND was sent
	void          bool
	lastIDAtVoid  uint64 // id of the last delivery received before the void
	voidTime      time.Time
	willRedeliver bool // the void announced that the message will be redelivered
}

// verdict tracks a verdict that was sent for one delivery.
type verdict struct {
	id         uint64
	kind       core.VerdictKind
	wantResult bool // sent with want_result
	voided     bool // the delivery was voided before the result arrived
	resolved   bool // the result arrived, or a later result implied DONE
	result     frame.SettleResult
}

// Sub is the host's end of a Subscribe stream. A goroutine receives the plugin's
// messages and checks the rules that hold in every case.
type Sub struct {
	p         *Process
	t         *Trial
	stream    link.SubscribeStream
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	sendMu    sync.Mutex
	readPause sync.Mutex // a case holds it to stop reading the stream

	mu             sync.Mutex
	changed        chan struct{} // closed after each message from the plugin
	profiles       []core.Capabilities
	windows        []frame.Credit // every window that the plugin may still be using
	received       []*Delivery    // indexed by id - 1
	queue          []*Delivery    // deliveries that the case has not taken yet
	unsettled      int            // deliveries that are neither settled nor voided
	unsettledBytes int64          // total size of those deliveries
	verdicts       []*verdict     // in the order sent
	firstPending   int            // index of the first verdict that may still get a result
	voids          []*transportpb.Void
	reports        []*transportpb.Report
	seekReplies    []*transportpb.Sought
	identities     map[string]*Delivery // latest delivery of each identity
	caughtUp       []int                // number of deliveries received before each caught_up
	halfClosed     bool
	canceled       bool
	ended          *transportpb.Ended
	started        bool
	streamDone     bool
	err            error

	handovers         []*handover
	confirmsOwnership bool // the plugin's "started" message declared that it confirms ownership
	ownershipRequests int
	ownerships        []*transportpb.Ownership
}

// Subscribe opens the case's subscription and grants the default window. A failure ends
// the case.
func (p *Process) Subscribe() *Sub {
	s := p.Open(p.t.registration())
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	return s
}

// Open opens a subscription without credit.
func (p *Process) Open(r *transportpb.Registration) *Sub {
	s, err := p.open(r)
	if err != nil {
		p.t.abortf(p.t.withCaseFix(fixIfManyFail), "Subscribe failed, want a started message: %v", err)
	}
	return s
}

// open opens a subscription and waits for the plugin's "started" message.
func (p *Process) open(r *transportpb.Registration) (*Sub, error) {
	s, err := p.beginSubscribe(r)
	if err != nil {
		return nil, err
	}
	if !s.waitFor(func() bool { return s.started || s.streamDone }) {
		s.Cancel()
		return nil, fmt.Errorf("the plugin did not send started: %w", context.DeadlineExceeded)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started {
		return nil, s.err
	}
	return s, nil
}

// beginSubscribe opens a stream and sends the "start" message, without waiting for the
// reply.
func (p *Process) beginSubscribe(r *transportpb.Registration) (*Sub, error) {
	ctx, cancel := context.WithCancel(p.ctx)
	stream, err := p.link.Subscribe(ctx)
	if err == nil {
		start := &transportpb.SubscribeStart{Registration: r, AcceptsHandover: true, AcceptsProblem: true}
		err = stream.Send(&frame.SubscribeRequest{Start: start})
	}
	if err != nil {
		cancel()
		return nil, err
	}
	s := &Sub{p: p, t: p.t, stream: stream, cancel: cancel, changed: make(chan struct{})}
	p.mu.Lock()
	p.subs = append(p.subs, s)
	p.mu.Unlock()
	s.wg.Go(s.receive)
	return s, nil
}

// Profiles returns the profiles from the started message.
func (s *Sub) Profiles() []core.Capabilities { return s.profiles }

// receive handles the plugin's messages until the stream ends.
func (s *Sub) receive() {
	defer s.cancel()
	for {
		s.readPause.Lock()
		s.readPause.Unlock() //nolint:staticcheck // blocks while the case has paused reading
		var r frame.SubscribeResponse
		err := s.stream.Recv(&r)
		s.mu.Lock()
		if err != nil {
			s.handleEnd(err)
		} else {
			s.handleResponse(&r)
		}
		close(s.changed)
		s.changed = make(chan struct{})
		s.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// nextChange returns a channel that is closed after the plugin's next message.
func (s *Sub) nextChange() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// waitFor is waitUpTo with Subject.Wait as the timeout.
func (s *Sub) waitFor(ok func() bool) bool { return s.waitUpTo(s.t.Subject.Wait, ok) }

// waitUpTo reports whether ok becomes true within timeout. It calls ok with s.mu held.
func (s *Sub) waitUpTo(timeout time.Duration, ok func() bool) bool {
	ctx, cancel := context.WithTimeout(s.t.Ctx, timeout)
	defer cancel()
	return eventually(ctx, s.nextChange, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return ok()
	})
}

// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi/internal/ledger"
)

// Limits on the requests that a host may queue on one subscription. Exceeding them ends
// the stream. A host that respects its window stays far below them. A verdict run is
// one verdict for a range of consecutive delivery ids.
const (
	maxVerdictRuns = 1 << 17
	maxSeeks       = 16
)

// subscription serves one Subscribe stream with four goroutines:
//
//   - read queues the host's credit, verdicts and seeks, and never waits for the
//     transport.
//   - The receiver calls Receive and records each delivery in the ledger of unsettled
//     deliveries. It adds the delivery to the current frame, the next batch for the
//     host.
//   - runSender sends that frame to the host.
//   - The settler looks up each verdict in the ledger, calls Settle and sends the
//     results.
//
// A fifth goroutine runs if the transport is an [OwnershipConfirmer].
type subscription struct {
	server   *server
	log      *slog.Logger
	stream   link.ServerSubscribeStream
	source   Subscription
	profiles []core.Capabilities
	label    string // names the subscription in faults that blame the transport
	features features
	paused   bool // the last state set on the Pauser; used only by the goroutine that reads requests
	canSeek  bool

	ctx    context.Context //nolint:containedctx // passed to the transport; canceled when the stream ends
	cancel context.CancelFunc

	sendMu             sync.Mutex
	sendClosed         atomic.Bool             // the stream has ended, so every send fails
	deliveriesResponse frame.SubscribeResponse // reused to send deliveries
	sendingRefs        []*memoryRef            // the transport's buffers that the frame being sent refers to
	sendCopiesData     bool                    // stream.Send copies the data, so the transport can reuse its buffers afterwards

	// seekMu keeps Seek and verdicts from overlapping. A verdict that reached the
	// source after a seek could settle a message that must be redelivered. Lock it
	// before mu.
	seekMu sync.Mutex

	mu               sync.Mutex
	ledger           *ledger.Ledger
	frameBuilder     frameBuilder
	window           frame.Credit
	intakeStopped    bool        // Receive must not be called again
	abandonTimer     *time.Timer // ends the subscription if Receive does not return in time after stopIntake
	hasEnded         bool        // the host was told that the subscription ended, or the stream is gone
	halfClosed       bool        // the host will send no more verdicts
	endpointClosed   bool        // Close was called, so verdicts fail
	seeks            []seekRequest
	cancelReceive    context.CancelFunc // cancels the running Receive; nil if none
	receiveRoom      Room               // the Room passed to the running Receive
	queuedVerdicts   []frame.VerdictRun // verdicts, each for a range of ids, that wait for the settler
	totalRunsQueued  uint64             // number of verdict runs queued so far
	totalRunsApplied uint64             // number of verdict runs applied so far
	settling         bool               // the settler is applying verdicts
	lateAcks         lateAckTable
	notices          []*notice     // queued until the receiver goroutine sends them
	ledgerChanged    chan struct{} // closed when deliveries may have been settled; nil unless a handover waits

	wakeReceiver  chan struct{}
	wakeSettler   chan struct{}
	wakeSender    chan struct{}
	wakeConfirmer chan struct{}
	confirmerDone chan struct{} // closed when the confirmer exits
	receiverDone  chan struct{} // closed when the receiver exits
	settlerDone   chan struct{} // closed when the settler exits
	senderDone    chan struct{} // closed when the sender exits
	endedSent     chan struct{} // closed after the host is told that the subscription ended
	settlerIdle   chan struct{} // capacity 1; signaled when the settler has no work
	sendErr       chan error    // capacity 1; the first send error
	unregistered  chan struct{} // closed when the server has removed this subscription, so that it can be opened again

	receiver receiver
	settler  settler
}

// Subscribe serves one subscription until the host half-closes the stream or the stream
// fails.
func (s *server) Subscribe(stream link.ServerSubscribeStream) error {
	var r frame.SubscribeRequest
	if err := stream.Recv(&r); err != nil {
		if errors.Is(err, io.EOF) {
			return outOfOrderFault("subscribe", "the first message must be start")
		}
		return err
	}
	if r.Start == nil {
		return outOfOrderFault("subscribe", "the first message must be start")
	}
	sub, err := s.openSubscription(stream, r.Start)
	if err != nil {
		return err
	}
	defer s.unregister(r.Start.GetRegistration().GetId(), sub)
	health := s.supervision.watch(sub, r.Start.GetRegistration().GetId())
	defer health.close() // must run before unregister, which allows the subscription to be reopened
	return sub.run()
}

// openSubscription validates the registration, reserves its id and subscribes through
// the transport.
func (s *server) openSubscription(stream link.ServerSubscribeStream, start *transportpb.SubscribeStart) (*subscription, error) {
	d, conn, err := s.requireConn("subscribe")
	if err != nil {
		return nil, err
	}
	reg, diags := d.parseRegistration(start.GetRegistration())
	if len(diags) > 0 {
		return nil, invalidFault(fmt.Sprintf("options of subscription %q", reg.Name), diags)
	}
	sub := &subscription{
		server: s, stream: stream, sendCopiesData: link.CopiesDeliveries(stream),
		log:    s.log.With("subscription", reg.Name),
		label:  fmt.Sprintf("subscription %q of transport %s", reg.Name, d.spec.Name),
		ledger: ledger.New(0),

		wakeReceiver:  make(chan struct{}, 1),
		wakeSettler:   make(chan struct{}, 1),
		wakeSender:    make(chan struct{}, 1),
		wakeConfirmer: make(chan struct{}, 1),
		confirmerDone: make(chan struct{}),
		receiverDone:  make(chan struct{}),
		settlerDone:   make(chan struct{}),
		senderDone:    make(chan struct{}),
		endedSent:     make(chan struct{}),
		settlerIdle:   make(chan struct{}, 1),
		sendErr:       make(chan error, 1),
		unregistered:  make(chan struct{}),
	}
	sub.ctx, sub.cancel = context.WithCancel(context.WithValue(stream.Context(), heartbeatsKey{}, &s.supervision.beats))
	if err := s.register(sub.ctx, reg.ID, sub); err != nil {
		sub.cancel()
		return nil, err
	}
	if err := sub.start(d, conn, reg); err != nil {
		sub.cancel()
		s.unregister(reg.ID, sub)
		return nil, err
	}
	return sub, nil
}

// register records sub as the only open subscription for id. If the previous one was
// canceled, register waits for it to close.
func (s *server) register(ctx context.Context, id uint32, sub *subscription) error {
	timer := time.NewTimer(2 * defaultAbandonTimeout) // allow one timeout each for the old subscription's Receive and Close
	defer timer.Stop()
	for {
		old, err := s.tryRegister(id, sub)
		if old == nil {
			return err
		}
		if old.ctx.Err() == nil {
			return outOfOrderFault("subscribe", fmt.Sprintf("registration %d is already open", id))
		}
		select {
		case <-old.unregistered:
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return outOfOrderFault("subscribe", fmt.Sprintf("registration %d was canceled but has not closed yet", id))
		}
	}
}

// tryRegister records sub, unless id already has a subscription. In that case it
// returns the existing one.
func (s *server) tryRegister(id uint32, sub *subscription) (old *subscription, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, closedFault("subscribe")
	}
	old = s.subs[id]
	if old == nil {
		s.subs[id] = sub
	}
	return old, nil
}

// unregister removes sub, so that its registration can be opened again.
func (s *server) unregister(id uint32, sub *subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.subs[id] == sub {
		delete(s.subs, id)
		close(sub.unregistered)
	}
}

// start calls the transport's Subscribe, validates the profiles and tells the host that
// the subscription has started.
func (sub *subscription) start(d *description, conn Conn, reg Registration) error {
	var err error
	if f := guard.Transport(sub.log, "Subscribe", func() { sub.source, err = conn.Subscribe(sub.ctx, reg) }); f != nil {
		return f
	}
	switch {
	case err != nil:
		return toFault("subscribe", err)
	case sub.source == nil:
		return contractFault(sub.label, "subscription", "is nil without an error", "return a Subscription or an error")
	}
	sub.features = featuresOf(sub.source)
	if f := sub.checkProfiles(d, reg); f != nil {
		sub.close(false)
		return f
	}
	sub.receiver.init(sub)
	sub.settler.init(sub)
	if requester := sub.features.requester; requester != nil {
		if f := guard.Transport(sub.log, "SetHandoverFunc", func() { requester.SetHandoverFunc(sub.handOver) }); f != nil {
			sub.close(false)
			return f
		}
	}
	started := &transportpb.Started{Profiles: convert.FromProfiles(sub.profiles), ConfirmsOwnership: sub.features.confirmer != nil}
	if err := sub.send(&frame.SubscribeResponse{Started: started}); err != nil {
		sub.close(false)
		return err
	}
	return nil
}

// checkProfiles validates the subscription's profiles against those from Inspect, or
// against [Spec.Ceilings] if the registration was not inspected.
func (sub *subscription) checkProfiles(d *description, reg Registration) *core.Fault {
	var profiles []core.Capabilities
	if f := guard.Transport(sub.log, "Profiles", func() { profiles = sub.source.Profiles() }); f != nil {
		return f
	}
	if len(profiles) == 0 {
		return contractFault(sub.label, "profiles", "is empty", "return at least one capability set")
	}
	if f := checkProfileCount(sub.label, "profiles", len(profiles)); f != nil {
		return f
	}
	if sub.features.checkWrapped != nil {
		if f := sub.features.checkWrapped(sub.label); f != nil {
			return f
		}
	}
	bounds, boundName, exactAddress := d.spec.Ceilings, "ceiling", false
	sub.server.mu.Lock()
	if inspected := sub.server.inspected; inspected != nil {
		if ps, ok := inspected.profiles[reg.ID]; ok {
			bounds, boundName, exactAddress = ps, "profile of Inspect", true
		}
	}
	sub.server.mu.Unlock()
	for i, p := range profiles {
		if f := checkProfile(sub.label, fmt.Sprintf("profiles[%d]", i), p, bounds, exactAddress, boundName); f != nil {
			return f
		}
	}
	if d.spec.Seeks && sub.features.seeker == nil {
		return contractFault(sub.label, "seeks", "is declared, but the Subscription does not implement Seeker",
			"implement Seek or leave Spec.Seeks false")
	}
	sub.profiles = append([]core.Capabilities(nil), profiles...)
	sub.canSeek = d.spec.Seeks
	return nil
}

func (sub *subscription) run() error {
	go sub.receiver.run()
	go sub.settler.run()
	go sub.runSender()
	go sub.runConfirmer()
	err := sub.readUntilSendFails(sub.read)
	if errors.Is(err, io.EOF) {
		err = sub.drain()
	}
	select {
	case err = <-sub.sendErr:
	default:
	}
	sub.cancel()
	sub.stopIntake()
	received, settled := sub.waitOrAbandon(sub.receiverDone, "Receive"), sub.waitOrAbandon(sub.settlerDone, "Settle")
	sub.waitOrAbandon(sub.confirmerDone, "ConfirmOwnership")
	// From now on, discard anything sent by a Receive or Settle call that did not
	// return in time.
	sub.sendClosed.Store(true)
	sub.discardUnsent()
	sub.waitFor(sub.senderDone)
	sub.close(err == nil && received && settled)
	return err
}

// readUntilSendFails calls the function read on a new goroutine, and returns its error or an
// earlier send error. The goroutine exits when the stream ends.
func (sub *subscription) readUntilSendFails(read func() error) error {
	done := make(chan error, 1)
	go func() { done <- read() }()
	select {
	case err := <-done:
		return err
	case err := <-sub.sendErr:
		return err
	}
}

// discardUnsent marks the subscription as ended, stops its timer and releases the
// unsent frame.
func (sub *subscription) discardUnsent() {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.hasEnded = true
	if sub.abandonTimer != nil {
		sub.abandonTimer.Stop()
	}
	if f := sub.frameBuilder.take(); f != nil {
		f.Release()
	}
}

// drain runs after the host half-closes the stream. It stops receiving and waits until
// the remaining verdicts are applied and their results sent.
func (sub *subscription) drain() error {
	sub.stopIntake()
	select {
	case <-sub.endedSent:
	case <-sub.ctx.Done():
	}
	sub.mu.Lock()
	sub.halfClosed = true
	sub.mu.Unlock()
	monitor.Signal(sub.wakeReceiver)
	monitor.Signal(sub.wakeSettler)
	select {
	case <-sub.settlerDone:
	case <-sub.ctx.Done():
	}
	return sub.ctx.Err()
}

// waitOrAbandon is like waitFor, but logs an error naming the transport call if it
// times out.
func (sub *subscription) waitOrAbandon(done <-chan struct{}, call string) bool {
	if sub.waitFor(done) {
		return true
	}
	sub.log.Error("transport did not return from a canceled call; abandoning it", "in", call)
	return false
}

// waitFor reports whether done is closed within AbandonTimeout.
func (sub *subscription) waitFor(done <-chan struct{}) bool {
	return monitor.AwaitFor(context.Background(), done, sub.server.options.AbandonTimeout)
}

// read handles the host's messages until the host half-closes the stream (io.EOF), the
// stream fails or the host violates the protocol.
func (sub *subscription) read() error {
	var r frame.SubscribeRequest
	for {
		if err := sub.stream.Recv(&r); err != nil {
			return err
		}
		switch {
		case r.Credit != nil:
			sub.setWindow(*r.Credit)
		case len(r.Settle) > 0:
			if f := sub.queueVerdicts(r.Settle); f != nil {
				return f
			}
		case r.Seek != nil:
			if f := sub.queueSeek(r.Seek); f != nil {
				return f
			}
		case r.Stop.GetDrain() && sub.features.drainer != nil:
			_ = guard.Transport(sub.log, "Drain", sub.features.drainer.Drain)
		case r.Stop != nil:
			sub.stopIntake()
		case r.ConfirmOwnership:
			monitor.Signal(sub.wakeConfirmer)
		case r.Start != nil:
			return outOfOrderFault("subscribe", "start was already sent")
		}
	}
}

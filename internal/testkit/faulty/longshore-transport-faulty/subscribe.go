// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"maps"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxEntries limits the verdict runs, results or receipts in one frame.
const maxEntries = 4096

// longNameThreshold is the length in bytes above which a name triggers the
// HangsOnLongName and LongNameDisconnects defects.
const longNameThreshold = 255

// subscription serves one Subscribe stream. readLoop handles the host's requests in its
// own goroutine. Only the RPC's goroutine sends, because gRPC forbids concurrent sends.
type subscription struct {
	p        *plugin
	stream   grpc.ServerStream
	q        *queue
	behavior *faulty.Behavior
	done     chan struct{} // closed when the subscription has been cleaned up

	// The remaining fields are guarded by q.mu.
	window           *pb.Credit // the prefetch limit; nil until the host first grants credit
	unsettled        map[uint64]*entry
	released         []*entry // released messages, which are requeued when the connection ends
	messagesInFlight uint64   // deliveries that count against the window
	bytesInFlight    uint64
	nextID           uint64
	outbox           []*pb.SubscribeResponse
	deferredVerdicts []*pb.VerdictRun // verdicts that the DefersVerdicts defect has not applied yet
	stopped          bool             // no more deliveries will be sent
	ended            bool             // the Ended message has been queued for sending
	halfClosed       bool             // the host has closed its side of the stream
	err              error            // the error with which to end the stream
	finished         bool
	leaseDuration    time.Duration // lease duration; 0 means unlimited
	lastRead         time.Time     // when the host's last request arrived
	member           groupMember   // the consumer group state, used only in group mode
}

func (p *plugin) subscribe(stream grpc.ServerStream) error {
	if err := p.requireState("subscribe", stateConnected); err != nil {
		return err
	}
	first := &pb.SubscribeRequest{}
	if err := stream.RecvMsg(first); err != nil {
		return ignoreEOF(err)
	}
	if first.GetStart() == nil {
		return asError(fault(conflict, "subscribe: the first message has to be start"))
	}
	if p.behavior.Load().HangsOnLongName && len(first.GetStart().GetRegistration().GetName()) > longNameThreshold {
		<-stream.Context().Done()
		return nil
	}
	s, err := p.open(stream, first.GetStart())
	if err != nil {
		return err
	}
	defer s.finish()
	started := &pb.Started{Profiles: p.profiles(s.q.name), ConfirmsOwnership: s.behavior.Confirm != nil}
	if s.behavior.Started != nil {
		s.behavior.Started(started)
	}
	if err := stream.SendMsg(&pb.SubscribeResponse{Part: &pb.SubscribeResponse_Started{Started: started}}); err != nil {
		return err
	}
	if s.behavior.WritesStdout {
		_, _ = os.Stdout.WriteString("subscribed to " + s.q.name + "\n")
	}
	go s.readLoop()
	return s.sendLoop()
}

func (p *plugin) open(stream grpc.ServerStream, start *pb.SubscribeStart) (*subscription, error) {
	r := start.GetRegistration()
	if found := checkName("a subscription", r.GetName(), r.GetOptions()); len(found) > 0 {
		f := fault(invalid, "subscribe: the registration is wrong")
		for _, finding := range found {
			f.Diagnostics = append(f.Diagnostics, &pb.Diagnostic{Path: finding.GetOption(), Message: finding.GetMessage(), Fix: finding.GetFix()})
		}
		return nil, asError(f)
	}
	q, openFault := p.store.acquire(r.GetName())
	if openFault != nil {
		return nil, asError(openFault)
	}
	s := &subscription{p: p, stream: stream, q: q, behavior: p.behavior.Load(), done: make(chan struct{}),
		unsettled: map[uint64]*entry{}, nextID: 1, leaseDuration: p.leaseDuration(), lastRead: time.Now()}
	if s.behavior.InGroup {
		s.join(start)
	}
	if err := p.register(stream.Context(), r.GetId(), s); err != nil {
		p.store.release(q)
		return nil, err
	}
	if s.behavior.Leaks {
		p.leak()
	}
	return s, nil
}

// register makes s the only stream with the given subscription id. If the previous stream was
// cancelled, register waits for that stream to finish.
func (p *plugin) register(ctx context.Context, id uint32, s *subscription) error {
	for {
		p.mu.Lock()
		if err := p.requireStateLocked("subscribe", stateConnected); err != nil {
			p.mu.Unlock()
			return err
		}
		if s.behavior.OpensOnce || s.behavior.NoReopenAfterCancel {
			if _, retired := p.blockedRegistrations.Load(id); retired {
				p.mu.Unlock()
				return asError(fault(closed, "subscribe: registration %d is spent", id))
			}
			if s.behavior.OpensOnce {
				p.blockedRegistrations.Store(id, true)
			}
		}
		previous := p.subs[id]
		if previous == nil || s.behavior.AllowsRepeatedCalls {
			p.subs[id] = s
			p.mu.Unlock()
			return nil
		}
		p.mu.Unlock()
		if previous.stream.Context().Err() == nil {
			return asError(fault(conflict, "subscribe: registration %d has a stream already", id))
		}
		select {
		case <-previous.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// finish requeues the unsettled messages and unregisters the subscription. The end of
// the stream counts as this consumer's disconnect.
func (s *subscription) finish() {
	s.q.mu.Lock()
	s.finished = true
	if s.halfClosed && s.err == nil {
		s.settleOnClose()
	}
	s.requeueUnsettled(s.behavior.LosesUnsettled)
	s.q.mu.Unlock()
	if s.behavior.LeaksOnCancel && s.stream.Context().Err() != nil {
		s.p.leak()
	}

	s.p.store.release(s.q)
	s.p.mu.Lock()
	for id, sub := range s.p.subs {
		if sub == s {
			if s.behavior.NoReopenAfterCancel && s.stream.Context().Err() != nil {
				s.p.blockedRegistrations.Store(id, true)
			}
			delete(s.p.subs, id)
		}
	}
	s.p.mu.Unlock()
	close(s.done)
}

// requeueUnsettled returns all unsettled and released messages to the queue, or deletes
// them if discard is set. The caller holds the queue's lock.
func (s *subscription) requeueUnsettled(discard bool) {
	cancelled := s.stream.Context().Err() != nil
	if cancelled && s.behavior.AcksCancelledStream {
		s.p.cancelledDeliveries.Store(s.q.name, maps.Clone(s.unsettled))
	}
	for _, id := range s.unsettledIDs() {
		s.released = append(s.released, s.unsettled[id])
	}
	for _, e := range s.released {
		if !discard {
			e.due, e.acked = 0, false
			s.q.enqueue(e)
			if cancelled && s.behavior.DuplicatesOnCancel {
				duplicate := *e
				duplicate.identity = append(slices.Clone(e.identity), '2')
				s.q.enqueue(&duplicate)
			}
		} else if s.q.journal != nil {
			_ = s.q.remove(e)
		}
	}
	clear(s.unsettled)
	s.released = nil
	if !s.behavior.VoidKeepsCredit {
		s.messagesInFlight, s.bytesInFlight = 0, 0
	}
}

// unsettledIDs returns the sorted ids of unsettled deliveries. The caller holds the
// queue's lock.
func (s *subscription) unsettledIDs() []uint64 {
	ids := make([]uint64, 0, len(s.unsettled))
	for id := range s.unsettled {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// settleOnClose applies the VerdictOnClose defect. The caller holds the queue's lock.
func (s *subscription) settleOnClose() {
	if s.behavior.VerdictOnClose == pb.VerdictKind_VERDICT_KIND_UNSPECIFIED {
		return
	}
	for _, id := range s.unsettledIDs() {
		s.applyVerdict(id, &pb.VerdictRun{Kind: s.behavior.VerdictOnClose, Delay: int64(maxDelay) - 1})
	}
}

func (p *plugin) subscriptions() []*subscription {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Values(p.subs))
}

func (p *plugin) stopAll() {
	for _, s := range p.subscriptions() {
		s.stop()
	}
}

func (s *subscription) stop() {
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	s.stopped = true
	s.q.changed.Broadcast()
}

// drain waits until the verdicts that the host sent before Close are read, then calls
// settleOnClose.
func (s *subscription) drain(deadline time.Time) {
	waitQuiet(deadline, func() time.Time {
		s.q.mu.Lock()
		defer s.q.mu.Unlock()
		return s.lastRead
	})
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	s.settleOnClose()
}

// quietPeriod is how long a stream must be silent to count as fully read. gRPC does not
// report how many messages from before Close are still buffered.
const quietPeriod = 20 * time.Millisecond

// waitQuiet waits until there has been no activity for quietPeriod, or until the
// deadline.
func waitQuiet(deadline time.Time, lastActivity func() time.Time) {
	for time.Now().Before(deadline) {
		wait := time.Until(lastActivity().Add(quietPeriod))
		if wait <= 0 {
			return
		}
		time.Sleep(wait)
	}
}

func (p *plugin) leak() {
	f, err := os.Open(os.DevNull)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		leakedFiles = append(leakedFiles, f)
	}
	p.leakedMemory = append(p.leakedMemory, make([]byte, 64<<10))
}

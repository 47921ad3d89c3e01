// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// rebalanceTime is how long a process waits before it delivers, after taking the queues
// over from another process. Like a real rebalance, it is longer than the suite's
// default Subject.Quiet.
const rebalanceTime = time.Second

// handoverTimeout is how long a handover waits for the host.
const handoverTimeout = time.Minute

// groupMember is a subscription's state in consumer group mode; see faulty.Group.
type groupMember struct {
	maxWindow          uint64
	joining            bool  // the rebalance has not finished
	disconnectFileSize int64 // size of the disconnect file at the last ack
	disconnected       bool  // an ack has failed because of a disconnect
	handingOver        bool  // a Handover has been queued for sending
}

func groupCapabilities() []*pb.Capabilities {
	return []*pb.Capabilities{{
		Ack: pb.AckMode_ACK_MODE_CUMULATIVE, Unsettled: pb.Unsettled_UNSETTLED_ON_REBALANCE,
		Durable: true, Order: pb.OrderMode_ORDER_MODE_TOTAL, FansOut: true,
	}}
}

// joinGroup opens the store. If another process has the store open, joinGroup requests a
// handover by locking the file "join".
func (p *plugin) joinGroup(ctx context.Context) *pb.Fault {
	dir := p.settings.dir
	_ = os.MkdirAll(dir, 0o700) // OpenFile reports the problem
	join, err := os.OpenFile(filepath.Join(dir, "join"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return transientFault(unavailable, "connect: %v", err)
	}
	if lock, err := os.Open(filepath.Join(dir, "lock")); err == nil {
		p.tookOver.Store(!lockFile(lock, syscall.LOCK_EX|syscall.LOCK_NB))
		_ = lock.Close()
	}
	f := flock(ctx, join, dir)
	if f == nil {
		f = p.store.open(ctx, dir, &p.behavior.Load().Persistence)
	}
	if f != nil {
		_ = join.Close()
		return f
	}
	lockFile(join, syscall.LOCK_UN)
	go func() {
		for lockFile(join, syscall.LOCK_EX|syscall.LOCK_NB) {
			lockFile(join, syscall.LOCK_UN)
			time.Sleep(lockRetryInterval)
		}
		p.handOver()
	}()
	return nil
}

func lockFile(f *os.File, how int) bool { return syscall.Flock(int(f.Fd()), how) == nil }

// handOver voids all deliveries and closes the store. The process then stays idle: it
// does not take the queues back when the other process exits.
func (p *plugin) handOver() {
	for _, s := range p.subscriptions() {
		s.q.mu.Lock()
		if s.behavior.HandsOver {
			s.announceHandover()
		}
		s.member.joining = true
		if !s.behavior.SharesDuringHandover {
			s.voidAll()
		}
		s.q.mu.Unlock()
	}
	p.store.close()
}

// announceHandover sends a Handover, and waits for the host's verdicts or the timeout. The
// caller holds the queue's lock.
func (s *subscription) announceHandover() {
	s.member.handingOver = true
	s.member.joining = !s.behavior.DeliversDuringHandover
	handover := &pb.Handover{Scopes: []string{""}, Timeout: int64(handoverTimeout)}
	s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Handover{Handover: handover}})
	s.q.changed.Broadcast()
	if s.behavior.VoidsDuringHandover || s.behavior.SharesDuringHandover {
		return
	}
	deadline := time.Now().Add(handoverTimeout)
	defer time.AfterFunc(handoverTimeout, s.q.changed.Broadcast).Stop()
	for len(s.unsettled) > 0 && s.err == nil && time.Now().Before(deadline) {
		s.q.changed.Wait()
	}
}

// join prepares a new subscription for group mode.
func (s *subscription) join(start *pb.SubscribeStart) {
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	s.member = groupMember{
		maxWindow:          uint64(start.GetRegistration().GetMaxWindow()),
		joining:            s.p.tookOver.Swap(false) && !s.behavior.SharesDuringHandover,
		disconnectFileSize: fileSize(s.p.settings.disconnectFile),
	}
	if s.member.joining {
		time.AfterFunc(rebalanceTime, func() {
			s.q.mu.Lock()
			defer s.q.mu.Unlock()
			s.member.joining = false
			s.q.changed.Broadcast()
		})
	}
}

// applyInGroup applies a verdict in group mode. The caller has already removed e from
// the unsettled deliveries, and holds the queue's lock. The first ack after a
// disconnect fails.
func (s *subscription) applyInGroup(e *entry, kind pb.VerdictKind) (pb.SettleStatus, *pb.Fault) {
	s.released = append(s.released, e) // e stays in this list until it is committed
	switch size := fileSize(s.p.settings.disconnectFile); {
	case kind == pb.VerdictKind_VERDICT_KIND_RELEASE:
	case kind != pb.VerdictKind_VERDICT_KIND_ACK:
		return unsupportedResult("a group has only acks")
	case s.q.journal == nil:
		return pb.SettleStatus_SETTLE_STATUS_FAILED, fault(closed, "settle: the endpoint is closed")
	case size != s.member.disconnectFileSize && !s.behavior.VoidsOnDisconnect:
		s.member.disconnectFileSize, s.member.disconnected = size, true
		f := fault(unavailable, "settle: the connection is down")
		f.Transient = !s.behavior.FailsPermanently
		return pb.SettleStatus_SETTLE_STATUS_FAILED, f
	case s.member.handingOver && s.behavior.ForgetsHandoverAcks:
	case !s.member.disconnected || !s.behavior.StopsCommitting:
		e.acked = true
		s.commit(e)
	}
	return pb.SettleStatus_SETTLE_STATUS_DONE, nil
}

// commit removes all messages that precede the first unacked one. If a journal write
// fails, the message is redelivered after a restart. The caller holds the queue's lock.
func (s *subscription) commit(acked *entry) {
	firstUnacked := uint64(math.MaxUint64)
	for _, e := range s.unsettled {
		if !s.behavior.CommitsPastGaps {
			firstUnacked = min(firstUnacked, e.seq)
		} else if e.seq < acked.seq {
			_ = s.q.remove(e)
		}
	}
	for _, e := range s.released {
		if !e.acked && !s.behavior.CommitsPastGaps && !s.behavior.CommitsPastReleased {
			firstUnacked = min(firstUnacked, e.seq)
		}
	}
	s.released = slices.DeleteFunc(s.released, func(e *entry) bool { return e.seq < firstUnacked && s.q.remove(e) == nil })
}

// SPDX-License-Identifier: Apache-2.0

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

// rebalanceTime is how long a process that took over waits before it delivers. It is
// longer than the suite's default quiet period, as a real rebalance is.
const rebalanceTime = time.Second

// member is a subscription's state in group mode; see faulty.Group.
type member struct {
	maxWindow    uint64
	joining      bool  // the rebalance has not finished
	cutSize      int64 // size of the disconnect file at the last ack
	disconnected bool  // an ack has failed because of a disconnect
}

func groupCapabilities() []*pb.Capabilities {
	return []*pb.Capabilities{{
		Ack: pb.AckMode_ACK_MODE_CUMULATIVE, Unsettled: pb.Unsettled_UNSETTLED_ON_REBALANCE,
		Durable: true, Order: pb.OrderMode_ORDER_MODE_TOTAL, FansOut: true,
	}}
}

// joinGroup opens the store. While it waits, it locks the file "join", which asks the
// current owner to hand the store over.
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
// does not take the queues back when the newcomer leaves.
func (p *plugin) handOver() {
	for _, s := range p.subscriptions() {
		s.q.mu.Lock()
		s.member.joining = true
		s.voidAll()
		s.q.mu.Unlock()
	}
	p.store.close()
}

// join prepares a new subscription for group mode.
func (s *subscription) join(r *pb.Registration) {
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	s.member = member{maxWindow: uint64(r.GetMaxWindow()), joining: s.p.tookOver.Swap(false), cutSize: fileSize(s.p.settings.disconnectFile)}
	if s.member.joining {
		time.AfterFunc(rebalanceTime, func() {
			s.q.mu.Lock()
			defer s.q.mu.Unlock()
			s.member.joining = false
			s.q.changed.Broadcast()
		})
	}
}

// applyInGroup applies a verdict to e, which is no longer unsettled. The first ack after
// a disconnect fails. The caller holds the queue's lock.
func (s *subscription) applyInGroup(e *entry, kind pb.VerdictKind) (pb.SettleStatus, *pb.Fault) {
	s.released = append(s.released, e) // until it is committed
	switch size := fileSize(s.p.settings.disconnectFile); {
	case kind == pb.VerdictKind_VERDICT_KIND_RELEASE:
	case kind != pb.VerdictKind_VERDICT_KIND_ACK:
		return unsupportedResult("a group has only acks")
	case s.q.journal == nil:
		return pb.SettleStatus_SETTLE_STATUS_FAILED, fault(closed, "settle: the endpoint is closed")
	case size != s.member.cutSize && !s.behavior.VoidsOnDisconnect:
		s.member.cutSize, s.member.disconnected = size, true
		f := fault(unavailable, "settle: the connection is down")
		f.Transient = !s.behavior.FailsPermanently
		return pb.SettleStatus_SETTLE_STATUS_FAILED, f
	case !s.member.disconnected || !s.behavior.StopsCommitting:
		e.acked = true
		s.commit(e)
	}
	return pb.SettleStatus_SETTLE_STATUS_DONE, nil
}

// commit removes the messages before the first one that is not acked. If a journal write
// fails, the message is redelivered after a restart. The caller holds the queue's lock.
func (s *subscription) commit(acked *entry) {
	end := uint64(math.MaxUint64)
	for _, e := range s.unsettled {
		if !s.behavior.CommitsPastGaps {
			end = min(end, e.seq)
		} else if e.seq < acked.seq {
			_ = s.q.remove(e)
		}
	}
	for _, e := range s.released {
		if !e.acked && !s.behavior.CommitsPastGaps && !s.behavior.CommitsPastReleased {
			end = min(end, e.seq)
		}
	}
	s.released = slices.DeleteFunc(s.released, func(e *entry) bool { return e.seq < end && s.q.remove(e) == nil })
}

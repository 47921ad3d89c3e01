// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"errors"
	"io"
	"slices"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxOutbox limits the responses queued for a host that does not read them. It is
// larger than any window.
const maxOutbox = 1 << 18

// readLoop handles the host's requests until the stream ends. It never blocks on
// sending.
func (s *subscription) readLoop() {
	for {
		r := &pb.SubscribeRequest{}
		err := s.stream.RecvMsg(r)
		s.q.mu.Lock()
		s.lastRead = time.Now()
		switch {
		case errors.Is(err, io.EOF):
			s.stopped, s.halfClosed = true, true
		case err != nil:
			s.err = err
		default:
			s.err = s.handleRequest(r)
		}
		stop := err != nil || s.err != nil || s.finished
		s.q.changed.Broadcast()
		s.q.mu.Unlock()
		if stop {
			return
		}
	}
}

// handleRequest handles one request. An error ends the stream. The caller holds the
// queue's lock.
func (s *subscription) handleRequest(r *pb.SubscribeRequest) error {
	if len(s.outbox) > maxOutbox {
		return asError(fault(exhausted, "subscribe: the host does not read its results"))
	}
	switch part := r.GetPart().(type) {
	case *pb.SubscribeRequest_Start:
		return asError(fault(invalid, "subscribe: start came twice"))
	case *pb.SubscribeRequest_Credit:
		if s.behavior.InGroup && part.Credit.GetMessages() > s.member.maxWindow {
			return asError(fault(invalid, "subscribe: the window exceeds max_window"))
		}
		s.window = part.Credit
		if s.behavior.Window != nil {
			s.window = s.behavior.Window(part.Credit)
		}
	case *pb.SubscribeRequest_Settle:
		runs := part.Settle.GetRuns()
		if len(runs) > maxEntries {
			return asError(fault(invalid, "subscribe: %d runs in a frame, the limit is %d", len(runs), maxEntries))
		}
		if s.behavior.DefersVerdicts {
			s.deferredVerdicts = append(s.deferredVerdicts, runs...)
			return nil
		}
		s.settle(runs)
	case *pb.SubscribeRequest_Seek:
		sought := &pb.Sought{Next: s.nextID}
		if !s.behavior.AnswersUnsupported {
			sought.Fault = fault(unsupported, "seek: a queue has no positions")
		}
		s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Sought{Sought: sought}})
	case *pb.SubscribeRequest_ConfirmOwnership:
		if s.behavior.Confirm == nil {
			return asError(fault(invalid, "subscribe: the plugin does not confirm ownership"))
		}
		for _, answer := range s.behavior.Confirm() {
			s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Ownership{Ownership: answer}})
		}
	case *pb.SubscribeRequest_Stop:
		s.stopped = true
		if s.behavior.StopsAll {
			go s.p.stopAll()
		}
	}
	return nil
}

// settle applies verdicts in order. The caller holds the queue's lock.
func (s *subscription) settle(runs []*pb.VerdictRun) {
	if s.p.store.hostGone.Load() {
		return // the host is gone
	}
	var rs results
	for _, run := range runs {
		first, count := run.GetFirst(), max(run.GetCount(), 1)
		if first+count < first { // the range overflows uint64
			count = -first
		}
		for ; first == 0 && count > 0; first, count = first+1, count-1 {
			s.addResult(&rs, run, 0, 1, pb.SettleStatus_SETTLE_STATUS_STALE, nil)
		}
		for ; first < s.nextID && count > 0; first, count = first+1, count-1 {
			status, f := s.applyVerdict(first, run)
			s.addResult(&rs, run, first, 1, status, f)
		}
		if count > 0 { // the remaining ids were never delivered
			s.addResult(&rs, run, first, count, pb.SettleStatus_SETTLE_STATUS_STALE, nil)
		}
	}
	if s.behavior.ReversesResults {
		slices.Reverse(rs)
	}
	for part := range slices.Chunk(rs, maxEntries) {
		settled := &pb.Settled{Results: part}
		s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Settled{Settled: settled}})
	}
}

// addResult adds a result to rs. It omits DONE unless the host asked for it.
func (s *subscription) addResult(rs *results, run *pb.VerdictRun, first, count uint64, status pb.SettleStatus, f *pb.Fault) {
	if s.behavior.Status != nil {
		status = s.behavior.Status(run, status)
		switch status {
		case pb.SettleStatus_SETTLE_STATUS_UNSPECIFIED:
			return
		case pb.SettleStatus_SETTLE_STATUS_DONE:
			f = nil
		}
	}
	if status != pb.SettleStatus_SETTLE_STATUS_DONE || run.GetWantResult() || s.behavior.AlwaysSendsDone {
		rs.add(first, count, status, f)
	}
}

// results is an ordered list in which adjacent results with the same status are merged.
type results []*pb.SettleResult

func (rs *results) add(first, count uint64, status pb.SettleStatus, f *pb.Fault) {
	if n := len(*rs); n > 0 {
		last := (*rs)[n-1]
		if last.GetFirst() > 0 && last.GetFirst()+last.GetCount() == first && last.GetStatus() == status && last.GetFault() == nil && f == nil {
			last.Count += count
			return
		}
	}
	*rs = append(*rs, &pb.SettleResult{First: first, Count: count, Status: status, Fault: f})
}

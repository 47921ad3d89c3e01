// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// maxResults is the maximum number of results in one frame.
const maxResults = 1024

// settler is the goroutine that applies verdicts. The host sends them as runs, each a
// verdict for a range of ids. The settler expands the runs into single verdicts,
// validates them, calls Settle and sends the results. No other goroutine uses its
// buffers.
type settler struct {
	sub       *subscription
	releaser  Releaser
	lateAcker LateAcker

	runs           []frame.VerdictRun
	pendingResults []pendingResult // results not yet sent, in verdict order
	verdicts       []Verdict
	lateAcks       []any // handles for AckLate
	toRelease      []any // handles for Release
	results        []frame.SettleResult
	ids            []uint64
	staleCount     uint64 // number of verdicts that came too late to apply; logged when the settler exits
}

// pendingResult is the result, not yet sent, of one verdict or of a range of ids that
// are no longer outstanding.
type pendingResult struct {
	id         uint64
	count      uint64
	kind       core.VerdictKind
	origin     resultOrigin
	wantResult bool
	// If the SDK itself decides the result (origin is fromSDK), it sets status and
	// fault at once. Otherwise collectResults copies them from the transport's result.
	status frame.SettleStatus
	fault  *core.Fault
}

// resultOrigin identifies who supplies a pendingResult's status: the SDK, Settle or
// AckLate.
type resultOrigin uint8

const (
	fromSDK resultOrigin = iota
	fromSettle
	fromAckLate
)

func (s *settler) init(sub *subscription) {
	s.sub = sub
	s.releaser, s.lateAcker = sub.features.releaser, sub.features.lateAcker
	sub.lateAcks.enabled = s.lateAcker != nil
	if sub.features.deferrer != nil {
		sub.features.deferrer.setAcceptFunc(s.acceptDeferred)
	}
}

func (s *settler) run() {
	defer close(s.sub.settlerDone)
	defer func() {
		if s.staleCount > 0 {
			s.sub.log.Info("verdicts arrived too late", "stale", s.staleCount)
		}
	}()
	for s.waitForRuns() {
		s.applyRuns()
	}
}

// applyRuns applies s.runs. It holds seekMu, so it never overlaps a seek.
func (s *settler) applyRuns() {
	sub := s.sub
	sub.seekMu.Lock()
	defer sub.seekMu.Unlock()
	for i := range s.runs {
		s.expandRun(&s.runs[i])
	}
	s.applyBatch()
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.totalRunsApplied += uint64(len(s.runs))
	if len(sub.seeks) > 0 {
		monitor.Signal(sub.wakeReceiver)
	}
}

// waitForRuns waits for verdicts and moves them to s.runs. It returns false when the
// stream has ended.
func (s *settler) waitForRuns() bool {
	sub := s.sub
	for {
		sub.mu.Lock()
		if sub.ctx.Err() != nil {
			sub.mu.Unlock()
			return false
		}
		if len(sub.queuedVerdicts) > 0 {
			s.runs, sub.queuedVerdicts = sub.queuedVerdicts, s.runs[:0]
			sub.settling = true
			sub.mu.Unlock()
			return true
		}
		sub.settling = false
		halfClosed := sub.halfClosed
		sub.mu.Unlock()
		monitor.Signal(sub.settlerIdle)
		if halfClosed {
			return false
		}
		select {
		case <-sub.wakeSettler:
		case <-sub.ctx.Done():
		}
	}
}

// expandRun adds a pending result for each outstanding delivery in the run's range of
// ids, and a stale result for each gap between them.
func (s *settler) expandRun(run *frame.VerdictRun) {
	if s.releaser != nil && (run.Kind == core.VerdictRelease) != (len(s.toRelease) > 0) {
		s.applyBatch() // apply the batch so far, to keep releases in order with other verdicts
	}
	sub := s.sub
	sub.mu.Lock()
	defer sub.mu.Unlock()
	next := run.First
	last := run.First + max(run.Count, 1) - 1
	if last < run.First {
		last = 1<<64 - 1
	}
	s.ids = sub.ledger.AppendRange(s.ids[:0], run.First, last)
	if s.lateAcker != nil {
		s.ids = sub.lateAcks.appendRange(s.ids, run.First, last)
		slices.Sort(s.ids)
	}
	for _, id := range s.ids {
		s.addStale(next, id-next)
		s.addVerdict(run, id)
		next = id + 1
	}
	s.addStale(next, last-next+1)
}

func (s *settler) addStale(first, count uint64) {
	if count == 0 {
		return
	}
	if first > 0 { // do not count id 0, which the host sends as a barrier to wait for earlier verdicts
		s.staleCount += count
	}
	s.pendingResults = append(s.pendingResults, pendingResult{id: first, count: count, status: frame.SettleStale})
}

// addVerdict validates the verdict for one delivery and adds it to the current batch.
func (s *settler) addVerdict(run *frame.VerdictRun, id uint64) {
	sub := s.sub
	e := sub.ledger.Find(id)
	if e == nil {
		s.addLateAck(run, id)
		return
	}
	if e.Settling {
		s.addStale(id, 1)
		return
	}
	out := pendingResult{id: id, count: 1, kind: run.Kind, wantResult: run.WantResult}
	switch f := checkVerdict(&sub.profiles[e.Profile], run); {
	case f != nil && run.Kind == core.VerdictExtend:
		out.status, out.fault = frame.SettleUnsupported, f
	case f != nil:
		out.status, out.fault = frame.SettleUnsupported, f
		s.addRelease(e.Handle)
		sub.ledger.Remove(id)
	case sub.endpointClosed:
		out.status, out.fault = frame.SettleFailed, closedFault("settle")
	case run.Kind == core.VerdictRelease:
		out.status = frame.SettleDone
		s.addRelease(e.Handle)
		sub.ledger.Remove(id)
	default:
		out.origin = fromSettle
		e.Settling = run.Kind != core.VerdictExtend
		s.verdicts = append(s.verdicts, Verdict{
			Handle: e.Handle, Kind: run.Kind, Delay: run.Delay, Hold: run.Hold, Reason: run.Reason,
			Refund: run.Refund, LastError: convert.LastError(run.LastError), id: id,
		})
	}
	s.pendingResults = append(s.pendingResults, out)
}

func (s *settler) addRelease(handle any) {
	if s.releaser != nil {
		s.toRelease = append(s.toRelease, handle)
	}
}

// addLateAck adds an ack of a voided delivery to the current batch, for [LateAcker].
// Any other verdict for a voided delivery gets a stale result.
func (s *settler) addLateAck(run *frame.VerdictRun, id uint64) {
	handle, _ := s.sub.lateAcks.take(id)
	if run.Kind != core.VerdictAck || s.sub.endpointClosed {
		s.addStale(id, 1)
		return
	}
	s.lateAcks = append(s.lateAcks, handle)
	s.pendingResults = append(s.pendingResults, pendingResult{id: id, count: 1, kind: run.Kind, origin: fromAckLate, wantResult: true})
}

// applyBatch passes the current batch to the transport and sends the results.
func (s *settler) applyBatch() {
	sub := s.sub
	var settled, lateResults []Result
	if len(s.verdicts) > 0 {
		n := len(s.verdicts)
		if f := guard.Transport(sub.log, "Settle", func() { settled = sub.source.Settle(sub.ctx, s.verdicts) }); f != nil {
			settled = failedResults(n, f)
		} else if len(settled) != n {
			sub.log.Error("transport returned the wrong number of results from Settle", "verdicts", n, "results", len(settled))
		}
	}
	if len(s.lateAcks) > 0 {
		if f := guard.Transport(sub.log, "AckLate", func() { lateResults = s.lateAcker.AckLate(sub.ctx, s.lateAcks) }); f != nil {
			lateResults = failedResults(len(s.lateAcks), f)
		}
	}
	if len(s.toRelease) > 0 {
		_ = guard.Transport(sub.log, "Release", func() { s.releaser.Release(s.toRelease) })
	}
	s.collectResults(settled, lateResults)
	clear(s.verdicts)
	clear(s.lateAcks)
	clear(s.toRelease)
	s.pendingResults, s.verdicts, s.lateAcks, s.toRelease = s.pendingResults[:0], s.verdicts[:0], s.lateAcks[:0], s.toRelease[:0]
	s.sendResults()
}

func failedResults(n int, f *core.Fault) []Result {
	return slices.Repeat([]Result{{Status: ResultFailed, Fault: f}}, n)
}

// collectResults copies the transport's results into s.pendingResults. It removes
// settled deliveries from the ledger, which frees their credit, and buffers the results
// that the host needs.
func (s *settler) collectResults(settled, lateResults []Result) {
	sub := s.sub
	sub.mu.Lock()
	defer sub.mu.Unlock()
	for i := range s.pendingResults {
		out := &s.pendingResults[i]
		voided := false
		switch out.origin {
		case fromSettle:
			var r Result
			r, settled = popResult(settled)
			e := sub.ledger.Find(out.id)
			voided = e == nil
			if r.Status == resultDeferred && sub.features.deferrer != nil {
				switch {
				case voided:
					r.Status = ResultStale
				case e.AcceptedEarly:
					r.Status = ResultDone
				default:
					e.Deferred, e.WantResult = true, out.wantResult
					continue
				}
			}
			out.status, out.fault = resultToWire(r)
			// A stale extension frees no credit: the host counts the delivery until it is voided or settled.
			if !voided && out.kind != core.VerdictExtend {
				sub.ledger.Remove(out.id)
			}
		case fromAckLate:
			var r Result
			r, lateResults = popResult(lateResults)
			out.status, out.fault = resultToWire(r)
		}
		if out.origin != fromSDK && out.status == frame.SettleStale {
			s.staleCount++
		}
		if out.status != frame.SettleDone || out.wantResult || voided {
			s.appendResult(out)
		}
	}
	sub.roomChanged()
}

// acceptDeferred completes the verdicts whose results [Held] postponed because it was
// at its limit of delayed requeues. It may be called from any goroutine.
func (s *settler) acceptDeferred(ids []uint64) {
	sub := s.sub
	var results []frame.SettleResult
	sub.mu.Lock()
	for _, id := range ids {
		e := sub.ledger.Find(id)
		switch {
		case e == nil || !e.Settling:
			continue
		case !e.Deferred: // Settle has not returned yet, so collectResults will complete this verdict
			e.AcceptedEarly = true
			continue
		case e.WantResult:
			results = append(results, frame.SettleResult{First: id, Count: 1, Status: frame.SettleDone})
		}
		sub.ledger.Remove(id)
	}
	sub.roomChanged()
	sub.mu.Unlock()
	if len(results) == 0 {
		return
	}
	sub.sendOrFail(&frame.SubscribeResponse{Settled: results})
}

// popResult returns the first result and the rest. If the transport returned too few,
// it returns a failed result.
func popResult(rs []Result) (Result, []Result) {
	if len(rs) == 0 {
		return Result{Status: ResultFailed, Fault: newFault(core.FaultInternal, "settle: the transport returned no result")}, nil
	}
	return rs[0], rs[1:]
}

func resultToWire(r Result) (frame.SettleStatus, *core.Fault) {
	switch r.Status {
	case ResultDone:
		return frame.SettleDone, nil
	case ResultStale:
		return frame.SettleStale, truncateFault(r.Fault)
	case ResultUnsupported:
		return frame.SettleUnsupported, truncateFault(r.Fault)
	}
	if r.Fault == nil {
		r.Fault = newFault(core.FaultInternal, "settle: the transport gave no reason")
	}
	return frame.SettleFailed, truncateFault(r.Fault)
}

// appendResult buffers a result. It extends the previous one if the ids are consecutive
// and the status and fault are equal.
func (s *settler) appendResult(out *pendingResult) {
	if n := len(s.results); n > 0 {
		last := &s.results[n-1]
		if out.id > last.First && last.First+last.Count == out.id && last.Status == out.status && last.Fault == out.fault {
			last.Count += out.count
			return
		}
	}
	s.results = append(s.results, frame.SettleResult{First: out.id, Count: out.count, Status: out.status, Fault: out.fault})
}

func (s *settler) sendResults() {
	for rest := s.results; len(rest) > 0; {
		n := min(len(rest), maxResults)
		s.sub.sendOrFail(&frame.SubscribeResponse{Settled: rest[:n]})
		rest = rest[n:]
	}
	clear(s.results)
	s.results = s.results[:0]
}

// checkVerdict returns a fault if the profile c does not allow the verdict.
func checkVerdict(c *core.Capabilities, run *frame.VerdictRun) *core.Fault {
	switch run.Kind {
	case core.VerdictAck:
		if c.Ack != core.AckNone {
			return nil
		}
		return newFault(core.FaultUnsupported, "ack: the delivery cannot be acked")
	case core.VerdictRequeue:
		return checkRequeue(c, run)
	case core.VerdictReject:
		if c.Reject != core.RejectNone {
			return nil
		}
		return newFault(core.FaultUnsupported, "reject: this transport cannot reject messages")
	case core.VerdictRelease:
		return nil
	case core.VerdictExtend:
		switch {
		case !c.Extend || run.Hold <= 0:
			return newFault(core.FaultUnsupported, "extend by %v: this transport cannot extend leases", run.Hold)
		case run.Hold >= c.MaxHold:
			return newFault(core.FaultUnsupported, "extend by %v: the source's limit is %v", run.Hold, c.MaxHold)
		}
		return nil
	}
	return newFault(core.FaultUnsupported, "unknown verdict kind %s", strconv.Itoa(int(run.Kind)))
}

func checkRequeue(c *core.Capabilities, run *frame.VerdictRun) *core.Fault {
	switch {
	case c.Requeue == core.RequeueNone:
		return newFault(core.FaultUnsupported, "requeue: this transport cannot requeue messages")
	case run.Refund && !c.Refunds:
		return newFault(core.FaultUnsupported, "requeue: this transport cannot refund a delivery")
	case run.Delay == 0:
		return nil
	case run.Delay < 0:
		return newFault(core.FaultUnsupported, "requeue: delay %v is negative", run.Delay)
	case c.Requeue != core.RequeueDelayed:
		return newFault(core.FaultUnsupported, "requeue after %v: this transport cannot delay a requeue", run.Delay)
	case c.MaxDelay != 0 && run.Delay >= c.MaxDelay:
		return newFault(core.FaultUnsupported, "requeue after %v: the source's limit is %v", run.Delay, c.MaxDelay)
	}
	return nil
}

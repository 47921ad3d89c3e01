// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/store/batch"
)

// journalWait waits for the journal to write or remove a retry copy or dead letter.
type journalWait struct{ s *Settlement }

// writeJournal runs core.ActStore, core.ActPark or core.ActForget.
func writeJournal(s *Settlement) (waits bool) {
	r := &s.run
	if r.step.Do == core.ActStore {
		if done, waits := storeLocally(s); done {
			return waits
		}
	}
	switch {
	case r.step.Do == core.ActStore && r.copy == nil: // a replayed dead letter is still in the store
		return false
	case r.step.Do == core.ActForget && r.copy.Key != "": // keep the row: the ack failed, and the redelivery may reuse it
		return false
	}
	journalWait{s}.write()
	return true
}

func (w journalWait) write() {
	s := w.s
	store, action, record := s.e.o.Copies.Store(), s.run.step.Do, s.run.copy
	reason := errtext.Fault(s.run.fault)
	if action == core.ActStore {
		record.Due = time.Now().Add(s.run.step.Delay)
	}
	token := s.waiter.await(w, time.Time{})
	done := func(err error) {
		if s.waiter.claim(token) {
			s.resume(writeResult(s, err))
		}
	}
	switch action {
	case core.ActStore:
		store.Save(record, func(id string, err error) {
			if err == nil {
				record.ID = id
			}
			done(err)
		})
	case core.ActPark:
		store.Park(record, reason, done)
	default:
		store.Remove(record, done)
	}
}

// writeResult returns the result of a step that has written to the journal.
func writeResult(s *Settlement, err error) core.Result {
	switch {
	case err == nil:
		return core.ResultDone
	case errors.Is(err, batch.ErrWithdrawn):
		return core.ResultStaleReturns
	case s.run.step.Do == core.ActPark && s.e.Phase() >= Draining && s.item != nil && s.item.Returns():
		return core.ResultCut // reporting a failure could make the plan ack the message, and lose it
	}
	s.run.fault = &core.Fault{Code: core.FaultInternal, Message: err.Error()}
	return core.ResultFailed
}

func (w journalWait) on(e event) {
	switch e {
	case takenBack:
		w.s.run.copy.Withdraw()
	case abandoned:
		w.s.waiter.endWith(core.ResultCut)
	}
}

func (w journalWait) listPending(p Pending, add func(Pending)) {
	p.For = AwaitsJournal
	add(p)
}

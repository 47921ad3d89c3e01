// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/local"
)

// maxStoring limits a subscription's queued journal writes. The window cannot do that: if the broker takes
// a delivery back, its credit is freed while its write still waits for a failing journal.
const maxStoring = 4096

// localWait waits for the journal to store a local retry, or a dead letter that reserves its key.
// Such writes keep their order, so only a failed ownership check can withdraw one.
type localWait struct {
	s     *Settlement
	check *local.OwnerCheck // confirms ownership of the key before the write; nil if not needed
	token uint64
}

// KeyBlocked reports whether a new message with the ordering key must wait in the journal, behind an
// earlier one. The caller holds the lock.
func (e *Executor) KeyBlocked(key string, l *local.Lookup) bool {
	return e.o.Local != nil && e.o.Local.Blocked(key, l)
}

// Ask starts the lookup that KeyBlocked needs with a shared journal, and otherwise returns nil. The
// caller holds the lock.
func (e *Executor) Ask(key string) *local.Lookup { return e.o.Local.Ask(key) }

// Congested reports whether no delivery may start until the journal has caught up. The caller
// holds the lock.
func (e *Executor) Congested() bool { return e.storing >= maxStoring }

// MayStore returns the most entries that the started deliveries can add to the journal. The caller holds the lock.
func (e *Executor) MayStore() int { return max(len(e.active), e.storing) }

// storeLocally runs core.ActStore if the step writes to the queue of local retries, and reports whether it does.
func storeLocally(s *Settlement) (done, waits bool) {
	e, r := s.e, &s.run
	var key string
	if s.OwnsKey {
		key = s.Key
	}
	switch dead := r.step.To == core.TargetDead && s.decision.Dead.Store; {
	case dead && s.stored():
		s.item.Local.Letter = letterOf(r.copy) // the dead letter replaces the journal entry when the delivery is acked
		return true, false
	case dead && e.o.LetterReservesKey && key != "" && r.copy != nil:
		letter := letterOf(r.copy)
		w, _ := startLocalWait(s)
		e.o.Local.AddDeadLetter(*letter, key, w.check, w.onWritten)
	case r.step.To == core.TargetRetry && s.decision.Retry.Local:
		entry := local.NewEntry(s.item.Delivery(), s.item.Past, key, r.step.Delay)
		// Diverted messages are not deduplicated, so that a redelivered sequence is stored again in full.
		// Skipping those that are still stored could make an older message run last.
		if r.purpose != diverting {
			entry.Key = s.journalKey(s.decision.Retry.To, entry.Message.Payload)
		}
		w, canWait := startLocalWait(s)
		e.o.Local.Add(entry, canWait, w.check, w.onWritten)
	default:
		return false, false
	}
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.storing++
	if key != "" {
		// Once the write is queued, the journal blocks the key. The next message can follow it there
		// without waiting for the commit.
		e.Dispatcher.ReleaseKey(key, true)
	}
	return true, true
}

// startLocalWait takes the ordering key from s and starts the wait. canWait means that the write
// can wait for others to share its commit.
func startLocalWait(s *Settlement) (w *localWait, canWait bool) {
	w, s.OwnsKey = &localWait{s: s}, false
	s.e.Lock.Lock()
	if _, limited := s.item.OwnedUntil(); limited {
		w.check = s.e.o.Local.NewOwnerCheck()
	}
	canWait = s.item.Backlogged()
	s.e.Lock.Unlock()
	w.token = s.waiter.await(w, time.Time{})
	return w, canWait
}

func (w *localWait) onWritten(err error) {
	s, e := w.s, w.s.e
	e.Lock.Lock()
	e.storing--
	if e.storing == maxStoring-1 {
		e.Dispatcher.Wake()
	}
	e.backlogs.checkLimit()
	e.Lock.Unlock()
	if s.waiter.claim(w.token) {
		s.resume(writeResult(s, err))
	}
}

func (w *localWait) on(e event) {
	switch item := w.s.item; {
	case e == abandoned:
		w.s.waiter.endWith(core.ResultCut)
	case e != reassigning, w.check == nil:
	case item.Overdue(), item.Void() == core.VoidReturns:
		w.check.Withdraw()
	case item.Void() == core.VoidGone:
		w.check.Lift()
	}
}

func (w *localWait) listPending(p Pending, add func(Pending)) {
	p.For = AwaitsJournal
	add(p)
}

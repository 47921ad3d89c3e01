// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Awaited is what a settlement can wait for, other than a delay.
type Awaited uint8

// The values of Awaited.
const (
	AwaitsPublish    Awaited = iota // the receipt of a handler's publish
	AwaitsCopy                      // the publish of a retry copy
	AwaitsDeadLetter                // the publish of a dead letter
	AwaitsAnswer                    // the answer to a verdict
	AwaitsJournal                   // a journal write
)

// Pending is one thing that a settlement waits for.
type Pending struct {
	ID       WaitID
	For      Awaited
	To       core.Destination // the destination, if the settlement waits for a publish
	Fault    *core.Fault      // the fault of the latest try, if known
	Advanced time.Time        // when the publish last made progress; see publish.Window.Advanced
}

// WaitID identifies one wait of one settlement.
type WaitID struct {
	s     *Settlement
	token uint64
}

// Pending lists what the settlements wait for. The caller does not hold the lock.
func (e *Executor) Pending() []Pending {
	var all []Pending
	add := func(p Pending) { all = append(all, p) }
	e.Lock.Lock()
	for _, s := range e.active {
		if w := &s.waiter; w.current != nil {
			w.current.listPending(Pending{ID: WaitID{s, w.token}}, add)
		}
	}
	e.Lock.Unlock()
	return all
}

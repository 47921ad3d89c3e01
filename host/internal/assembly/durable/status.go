// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
)

// Status is a snapshot of a Runtime. With a shared journal, the counts cover all replicas.
type Status struct {
	Waiting       int       // copies and stored local retries
	WaitingCopies int       // the copies among Waiting
	Scheduled     int       // messages scheduled by the application
	Parked        int       // copies whose publish has failed
	Orphaned      int       // messages for endpoints or subscriptions that are not configured
	OrphanedIn    string    // a store that has orphaned messages, such as diagnosis.InRetries
	NextDue       time.Time // the earliest due time of a stored retry that has not started, or zero
	Err           error     // see Runtime.Err

	Copies      []journaltype.JournalStats // see copies.Status.Endpoints
	DeadLetters []dlq.Stats

	Outbox int // messages in the outbox at the latest heartbeat
	// OutboxBusy reports that the outbox may have messages for this host, even if Outbox is 0.
	OutboxBusy bool
	Replicas   []shared.Replica
	crashed    []shared.Replica // see shared.View
	Self       int64            // the ID of this host in Replicas
	viewFailed bool             // the latest heartbeat failed, so Replicas is out of date

	TableBytes map[string]int64 // see shared.View; it must not be modified
	Lock       *shared.LockWait // see shared.View; it must not be modified
	Shortage   error            // see shared.View
}

// Status returns a snapshot, without I/O.
func (r *Runtime) Status() Status {
	copied, local, named := r.copies.Status(), r.feeder.Status(), r.named.counts()
	s := Status{
		Waiting:       copied.Waiting + local.Waiting,
		WaitingCopies: copied.Waiting,
		Scheduled:     copied.Scheduled + local.Scheduled + named.waiting,
		Parked:        copied.Parked,
		Orphaned:      copied.Orphaned + local.Orphaned + named.orphaned,
		NextDue:       clock.Earliest(copied.NextDue, local.NextDue),
		Err:           r.Err(),
		Copies:        copied.Endpoints,
		DeadLetters:   r.letters.latest(),
	}
	switch {
	case copied.Orphaned+local.Orphaned > local.OrphanedScheduled:
		s.OrphanedIn = diagnosis.InRetries
	case named.orphaned+local.OrphanedScheduled > 0:
		s.OrphanedIn = diagnosis.InScheduled
	default:
		s.OrphanedIn = diagnosis.InOutbox
	}
	if j := &r.o.Journal; j.IsShared() {
		s.addView(j.parts.Shared.View())
		s.OutboxBusy = r.relay.Busy()
	}
	return s
}

func (s *Status) addView(view *shared.View) {
	s.Replicas, s.Self, s.viewFailed = view.Replicas, view.Lease.Owner, view.Err != nil
	s.TableBytes, s.Lock, s.crashed = view.TableBytes, view.Lock, view.Crashed
	if view.Err == nil {
		s.Shortage = view.Shortage
	}
	for endpoint, n := range view.Outbox {
		if hasEndpoint(view, endpoint) {
			s.Outbox += n
		} else {
			s.Orphaned += n
		}
	}
}

// hasEndpoint reports whether a live replica has an endpoint.
func hasEndpoint(view *shared.View, endpoint string) bool {
	return slices.ContainsFunc(view.Replicas, func(r shared.Replica) bool { return slices.Contains(r.Endpoints, endpoint) })
}

// Err returns why the journal does not work, or nil.
func (r *Runtime) Err() error {
	return cmp.Or(r.relay.Err(), r.copies.Status().Err, r.feeder.Status().Err, r.limits.Err())
}

// Busy reports whether there is work that will run without an operator's help.
func (r *Runtime) Busy() bool {
	return r.copies.Busy() || r.feeder.Status().Busy || r.replayer.Busy() || r.relay.Busy() || r.named.busy()
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import pb "github.com/longshore-go/longshore/internal/wire/transportpb"

const requeueRewinds = "rewinds"

// rewinds reports whether a requeue also redelivers all later messages.
func (p *plugin) rewinds() bool { return p.settings.requeueMode == requeueRewinds }

// rewind voids and requeues the unsettled deliveries that are newer than the next ready
// message. The caller holds the queue's lock.
func (s *subscription) rewind() {
	if !s.p.rewinds() || s.behavior.NoRewind || len(s.q.ready.entries) == 0 || s.q.journal == nil {
		return
	}
	next := s.q.ready.entries[0]
	var voided []uint64
	hasNewer := false
	for _, id := range s.unsettledIDs() {
		if e := s.unsettled[id]; e.seq > next.seq {
			voided, hasNewer = append(voided, id), true
		} else if s.behavior.RewindsAll {
			voided = append(voided, id)
		}
	}
	if !hasNewer {
		return
	}
	for _, id := range voided {
		e := s.unsettled[id]
		s.untrack(id, e, pb.VerdictKind_VERDICT_KIND_REQUEUE)
		s.queueVoid(&pb.Void{First: id, Count: 1, Returns: true})
		if s.behavior.LosesVoid {
			_ = s.q.remove(e)
		} else {
			_ = s.q.requeue(e, 0)
		}
	}
}

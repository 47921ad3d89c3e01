// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// maxLatency is the longest time that a frame takes between a plugin and the broker.
const maxLatency = 5 * time.Millisecond

// ownership tracks who owns each partition, and checks that only the owner runs or stores its messages.
// world.mu guards its fields.
type ownership struct {
	w         *world
	tenures   []*tenure
	handovers []*tenure // the ownership periods for which the broker has requested a handover
	reruns    []start   // the handler calls for messages that had run before
	cancelled []cancelledCall
}

// cancelledCall is a handler call that has ended with host.ErrReassigned.
type cancelledCall struct {
	process  string
	at       time.Duration
	messages []message
}

// start identifies a handler call by process and time. All messages of a batch have the same start.
type start struct {
	process string
	at      time.Duration
}

type lateStart struct {
	message
	start start
}

// tenure is the time in which one process owns a partition.
type tenure struct {
	owner, partition string
	highest          int // the highest offset that the owner had started when it learned of the handover
	beganAt          time.Duration
	revokedAt        time.Duration // when the broker requested a handover; zero until then
	endedAt          time.Duration // when the ownership ended; forever until then
	lateStarts       []lateStart   // the messages that the owner started despite the handover
}

func (t *tenure) handover() span { return span{t.revokedAt, t.endedAt} }

// mayHave reports whether the partition may contain m or a retry copy of it. Copies go to a partition that is
// named after their key.
func (t *tenure) mayHave(m message) bool { return t.partition == m.partition || t.partition == m.key }

func (o *ownership) noteCancelled(p *process, runs []handlerRun) {
	o.w.mu.Lock()
	defer o.w.mu.Unlock()
	call := cancelledCall{process: p.name, at: o.w.now()}
	for _, r := range runs {
		call.messages = append(call.messages, o.w.byName[r.name])
	}
	o.cancelled = append(o.cancelled, call)
}

// cancelsBatchOf reports whether the handover cancelled a batch that contained both m and a message of the
// partition. A batch has one context, so all of it then runs again.
func (o *ownership) cancelsBatchOf(t *tenure, m message) bool {
	return slices.ContainsFunc(o.cancelled, func(c cancelledCall) bool {
		during := c.process == t.owner && t.handover().overlaps(span{c.at, c.at})
		return during && slices.Contains(c.messages, m) && slices.ContainsFunc(c.messages, t.mayHave)
	})
}

func (o *ownership) change(s *site, c memory.GroupChange) {
	o.w.mu.Lock()
	defer o.w.mu.Unlock()
	o.w.record(history.Event{Kind: history.Note, Process: c.Member, Text: fmt.Sprintf("partition %s %s", c.Partition, c.Step)})
	switch c.Step {
	case memory.Assigned:
		s.partitions[c.Partition] = &tenure{owner: c.Member, partition: c.Partition, highest: -1, beganAt: o.w.now(), endedAt: forever}
		o.tenures = append(o.tenures, s.partitions[c.Partition])
	case memory.Revoked:
		s.partitions[c.Partition].revokedAt = o.w.now()
		o.handovers = append(o.handovers, s.partitions[c.Partition])
	default:
		s.partitions[c.Partition].endedAt = o.w.now()
		delete(s.partitions, c.Partition)
	}
}

// checkStart checks that the process owns the partition of the message that it starts. Retries are exempt:
// journal entries can run on any replica, and copies have their own partition.
func (o *ownership) checkStart(p *process, name string) {
	w, m := o.w, o.w.byName[name]
	fromPartition := w.source().group && !w.stored[name] && (w.runs[name] == 1 || w.Order == "keep")
	if fromPartition && w.keepsOrder() {
		w.tally.add(checkOwner, name)
	}
	now := start{p.name, w.now()}
	if w.runs[name] > 1 {
		o.reruns = append(o.reruns, now)
	}
	switch t := p.site.partitions[m.partition]; {
	case t == nil || t.owner != p.name:
		if fromPartition && w.keepsOrder() {
			w.fail(name, fmt.Sprintf("%s started %s without owning partition %s", p.name, name, m.partition))
		}
	case fromPartition && t.revokedAt > 0 && w.now() > o.knownAt(t):
		t.lateStarts = append(t.lateStarts, lateStart{m, now})
	default:
		t.highest = max(t.highest, m.offset)
	}
}

// checkStore checks that only a partition's owner stores its messages in a shared journal, even if the write
// began long ago. Unreadable messages are exempt: they have no key, so a late write only causes a duplicate.
func (o *ownership) checkStore(p *process, name string) {
	w, m := o.w, o.w.byName[name]
	if t := p.site.partitions[m.partition]; t != nil && t.owner == p.name {
		t.highest = max(t.highest, m.offset)
	} else if w.source().group && w.keepsOrder() && w.Journal == "shared" && m.kind != unreadable {
		w.fail(name, fmt.Sprintf("%s stored %s without owning partition %s", p.name, name, m.partition))
	}
}

// knownAt returns the time by which the owner must have noticed a handover, and called the handler for every
// message already in flight. It allows time for filling a batch, crash detection and inbox calls.
func (o *ownership) knownAt(t *tenure) time.Duration {
	return t.revokedAt + 2*maxLatency + batchWait + 3*o.w.load.JournalLatency
}

// checkHandovers checks that an owner starts no new message during a handover, except those with a lower
// offset than one that it has already begun.
func (o *ownership) checkHandovers(x *excuses) {
	w := o.w
	for _, t := range o.handovers {
		if x.isDisrupted(t.handover()) {
			continue
		}
		highest := t.highest
		for _, m := range w.messages {
			if m.partition == t.partition && x.mayHaveBegunUnseen(m, o.knownAt(t)) {
				highest = max(highest, m.offset)
			}
		}
		for _, m := range t.lateStarts {
			if m.at <= o.knownAt(t) && o.mayHaveWaited(m.start, t, x) {
				highest = max(highest, m.offset)
			}
		}
		for _, m := range w.messages[highest+1:] {
			if m.partition == t.partition && m.at < t.revokedAt && x.lives[m.name()].began > t.revokedAt {
				w.tally.add(checkHandover, m.name())
			}
		}
		for _, m := range t.lateStarts {
			if m.offset > highest {
				w.fail(m.name(), fmt.Sprintf("%s started %s during the handover of partition %s at %v", t.owner, m.name(), t.partition, t.revokedAt))
			}
		}
	}
}

// mayHaveWaited reports whether a handler call may have begun before the handover, and then waited for another
// replica. A redelivery can wait for crash detection, and an inbox batch for that replica's commit.
func (o *ownership) mayHaveWaited(s start, t *tenure, x *excuses) bool {
	w := o.w
	if w.Journal != "shared" {
		return false
	}
	awaited := func(e history.Event) bool {
		l := x.lives[e.Message]
		justBefore := e.At <= s.at && s.at-e.At <= 3*w.load.JournalLatency
		return e.Kind == history.Effect && e.Process != s.process && justBefore && l != nil && l.began < t.revokedAt
	}
	return slices.Contains(o.reruns, s) || w.Batch > 0 && slices.ContainsFunc(w.events, awaited)
}

// mayHaveBegunUnseen reports whether a host may have begun a message by the given time without calling its
// handler. The message may have no handler, or be a duplicate in the inbox. After a disruption, it may also
// wait for another replica's inbox transaction, or for crash detection.
func (x *excuses) mayHaveBegunUnseen(m message, by time.Duration) bool {
	w := x.w
	known := w.Inbox && x.lives[m.name()].began <= by
	return m.at <= by && (!m.hasHandler() || known || w.Journal != "none" && x.isDisrupted(span{m.at, by}))
}

// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// parkDelay is how long a parked message waits before it is tried again.
const parkDelay = 5 * time.Second

// lane publishes one batch of outbox messages for a destination or key (see shared.Outbox), until an outage
// stops it. A message is parked only if the failure is its own fault.
type lane struct {
	p      *pump
	term   *term
	id     int64
	width  int             // how many messages may be in flight
	silent map[string]bool // the destinations whose receipts are overdue

	mu      sync.Mutex
	done    []stored.Outgoing
	blocked *stored.Outgoing // the oldest message that an outage has stopped, or nil
	outage  publish.Outcome
}

func (l *lane) publish(messages []stored.Outgoing) result {
	l.done = make([]stored.Outgoing, 0, len(messages))
	pending := make([]*stored.Outgoing, len(messages))
	dedups := l.p.Caps.Dedups
	for i := range messages {
		m := &messages[i]
		// A message without a deduplication token can be duplicated at the broker. Clear the tokens of the later
		// messages, so that they are repeated too and the duplicate does not arrive last.
		dedups = dedups && m.Token != ""
		if !dedups {
			m.Token = ""
		}
		if l.p.Caps.Headers == core.HeadersNone {
			m.Copy.Message.Headers = m.Copy.Message.Headers.Without(core.IDHeader)
		}
		pending[i] = m
	}
	switch {
	case shared.IsKeyLane(l.id): // keys are published concurrently, but a destination allows only one chain at a time
		l.publishSerially(pending)
	case l.p.Caps.Chains: // a chain keeps each key's order too, and a busy key does not slow it down
		l.publishChains(pending)
	case l.p.r.ByKey && l.width > 1:
		l.publishByKey(pending)
	default:
		l.publishSerially(pending)
	}
	return result{lane: l.id, tenure: l.term.tenure, done: l.done, blocked: l.blocked, outage: l.outage, backlog: isLargeRead(messages)}
}

// isLargeRead reports whether a read may have reached its limit. It allows for stored sizes being
// larger than Message.Size.
func isLargeRead(messages []stored.Outgoing) bool {
	return len(messages) >= shared.MaxLaneMessages || sizeOf(messages) >= shared.MaxLaneBytes/2
}

func sizeOf(messages []stored.Outgoing) (n int64) {
	for i := range messages {
		n += int64(messages[i].Copy.Message.Size())
	}
	return n
}

// isDelayed reports whether the journal must keep m until it is due. Even so, m leaves the outbox only
// in order, or it could overtake a message that waits for an outage to end.
func isDelayed(m *stored.Outgoing) bool { return m.Due.After(time.Now()) }

// stopsLane reports whether a failed message stays in the outbox and blocks the later ones.
// Window.Blame decides what counts as an outage.
func stopsLane(o publish.Outcome) bool { return o.Outage || o.Result == fate.ResultCut }

// publishSerially publishes the messages one at a time.
func (l *lane) publishSerially(messages []*stored.Outgoing) {
	for _, m := range messages {
		if isDelayed(m) {
			l.finish(m, m.Due)
			continue
		}
		switch o := l.send(m)[0]; {
		case o.Result == fate.ResultDone:
			l.finish(m, time.Time{})
		case stopsLane(o):
			l.stop(m, o)
			return
		default:
			l.park(m, o.Fault)
		}
	}
}

// publishByKey publishes different keys concurrently, and the messages of each key one at a time.
func (l *lane) publishByKey(messages []*stored.Outgoing) {
	byKey := make(map[string][]*stored.Outgoing, len(messages))
	keys := make(chan string, len(messages))
	for _, m := range messages {
		key := stored.KeyOf(&m.Copy.Message)
		if byKey[key] == nil {
			keys <- key
		}
		byKey[key] = append(byKey[key], m)
	}
	close(keys)
	var senders sync.WaitGroup
	for range min(l.width, len(byKey)) {
		senders.Go(func() {
			for key := range keys {
				l.publishSerially(byKey[key])
			}
		})
	}
	senders.Wait()
}

// publishChains publishes one chain at a time. A refusal within a chain may be another message's fault,
// so the refused messages are then tried one at a time.
func (l *lane) publishChains(messages []*stored.Outgoing) {
	var refused []*stored.Outgoing
	for len(messages) > 0 && len(refused) == 0 {
		if m := messages[0]; isDelayed(m) {
			l.finish(m, m.Due)
			messages = messages[1:]
			continue
		}
		chain := l.nextChain(messages)
		messages = messages[len(chain):]
		for i, o := range l.send(chain...) {
			switch {
			case o.Result == fate.ResultDone:
				l.finish(chain[i], time.Time{})
			case stopsLane(o):
				// The later messages are also sent again, so that this one does not arrive last.
				l.stop(chain[i], o)
				return
			default:
				refused = append(refused, chain[i])
			}
		}
	}
	l.publishSerially(append(refused, messages...))
}

// nextChain returns the leading messages that are due and have one destination, up to the in-flight limit.
func (l *lane) nextChain(messages []*stored.Outgoing) []*stored.Outgoing {
	for i, m := range messages {
		if i == l.width || isDelayed(m) || m.Copy.To.Name != messages[0].Copy.To.Name {
			return messages[:i]
		}
	}
	return messages
}

func (l *lane) park(m *stored.Outgoing, cause *core.Fault) {
	m.Reason = errtext.Fault(cause)
	l.finish(m, time.Now().Add(parkDelay))
	to := core.Destination{Endpoint: l.p.Name, Name: m.Copy.To.Name}
	l.p.r.parks.Warn("outbox message could not be published",
		"message_id", m.Copy.Message.ID(), "destination", to.String(), "error", m.Reason, "then", fate.ActPark.String())
}

// finish marks m for removal from the outbox. Unless due is zero, m becomes a copy that is due then.
func (l *lane) finish(m *stored.Outgoing, due time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m.Due = due
	l.done = append(l.done, *m)
}

// stop notes why m stays in the outbox.
func (l *lane) stop(m *stored.Outgoing, o publish.Outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o.Outage && (l.blocked == nil || m.ID < l.blocked.ID) {
		l.blocked, l.outage = m, o
	}
}

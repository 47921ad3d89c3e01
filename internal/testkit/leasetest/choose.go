// SPDX-License-Identifier: Apache-2.0

package leasetest

import (
	"cmp"
	"slices"
	"time"
)

// The limits of the PostgreSQL queue.
const (
	maxClaim    = 1000 // messages in one claim
	maxExamined = 4000 // new messages that one claim may read
	maxRun      = 64   // messages of one key that are leased together
	maxRereads  = 8    // a key counts as recently leased for about this many claims
)

// choose picks up to n messages for one fetch (claim), like the PostgreSQL queue's SQL function "claim".
// It first admits new messages, at least one if possible: they get a sequence number and become due.
// It then picks the messages that have been due the longest, and returns them in order of admission.
func (q *Queue) choose(n int) []*Message {
	lines := q.admittedByKey()
	due := q.longestDue(n)
	ready, blocked := q.arrivals(lines, max(n-len(due), 1), len(due) > 0)
	chosen := chooseDue(lines, due, n)
	hasRoom := len(due) < n // if n messages are due, there may be more, and new messages must not overtake them
	runs := make(map[string]int)
	for _, m := range ready {
		if m.Key != "" {
			runs[m.Key]++
		}
		q.admit(m, runs[m.Key] > 1)
		if hasRoom && len(chosen) < n && runs[m.Key] <= maxRun {
			chosen = append(chosen, m)
		}
	}
	for _, m := range blocked {
		q.admit(m, true)
	}
	slices.SortFunc(chosen, func(a, b *Message) int { return cmp.Compare(a.place, b.place) })
	return chosen
}

func (q *Queue) admit(m *Message, behindKey bool) {
	q.lastPlace++
	m.place, m.due, m.behindKey = q.lastPlace, time.Now(), behindKey
}

// admittedByKey returns the admitted messages of each key, oldest first.
func (q *Queue) admittedByKey() map[string][]*Message {
	lines := make(map[string][]*Message)
	for _, m := range q.unacked {
		if m.Key != "" && m.admitted() {
			lines[m.Key] = append(lines[m.Key], m)
		}
	}
	return lines
}

func (q *Queue) longestDue(n int) (due []*Message) {
	for _, m := range q.unacked {
		if m.admitted() && !m.behindKey && !m.Leased() {
			due = append(due, m)
		}
	}
	slices.SortFunc(due, func(a, b *Message) int { return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.place, b.place)) })
	return due[:min(n, len(due))]
}

// arrivals returns the new messages to admit: up to n that are ready, and any that are blocked by an older
// message of their key. If there is anything to deliver, the blocked list stops at the first recently leased key.
func (q *Queue) arrivals(lines map[string][]*Message, n int, hasDue bool) (ready, blocked []*Message) {
	examinable := maxExamined
	if hasDue {
		examinable = min(examinable, maxRereads*n)
	}
	for _, m := range q.unacked {
		if m.index < q.cursor || len(ready) == n || examinable == 0 {
			continue
		}
		examinable--
		q.cursor = m.index + 1
		switch {
		case m.admitted():
		case len(lines[m.Key]) > 0:
			blocked = append(blocked, m)
		default:
			ready = append(ready, m)
		}
	}
	first := slices.IndexFunc(blocked, func(m *Message) bool {
		line := lines[m.Key]
		last := line[len(line)-1]
		return last.token != 0 && last.place > q.lastPlace-maxRereads*n
	})
	if first >= 0 && (hasDue || len(ready) > 0) {
		q.cursor = blocked[first].index
		blocked = blocked[:first]
	}
	return ready, blocked
}

// chooseDue returns the due messages that have no key, plus the oldest messages of each due key that has no
// leased message. The remaining room is divided evenly among the keys.
func chooseDue(lines map[string][]*Message, due []*Message, room int) (chosen []*Message) {
	keys := make(map[string]bool)
	for _, m := range due {
		if m.Key == "" {
			chosen = append(chosen, m)
		} else {
			keys[m.Key] = true
		}
	}
	room -= len(chosen)
	for key := range keys {
		line := lines[key]
		if !slices.ContainsFunc(line, (*Message).Leased) {
			chosen = append(chosen, line[:min(len(line), maxRun, room/len(keys))]...)
		}
		for _, m := range line {
			if !m.Leased() {
				m.behindKey, m.token = true, 0 // the previous claim can no longer extend the lease
			}
		}
	}
	return chosen
}

// releaseKey makes the oldest message of a key due, if it was waiting.
func (q *Queue) releaseKey(key string) {
	i := slices.IndexFunc(q.unacked, func(m *Message) bool { return m.Key == key })
	if i >= 0 && q.unacked[i].behindKey {
		q.unacked[i].due, q.unacked[i].behindKey = time.Now(), false
	}
}

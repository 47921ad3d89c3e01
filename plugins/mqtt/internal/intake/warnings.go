// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// maxLoggedTopic limits the length of a topic in a warning.
const maxLoggedTopic = 200

// event is a kind of warning that can apply to many messages in a row.
type event int

const (
	dropped event = iota
	unmatched
	stray
	foreign
	closed
	expired
	notSpilled
	events
)

// formerFix is for a filter that the journal has not recorded. Subscribing to it again records it.
const formerFix = "if this outlasts the backlog, run the service once with that filter and a journal, and then remove the filter again"

var eventText = [events]string{
	dropped:    "the QoS 0 queue is full, so messages are dropped; add workers, or raise qos0_queue and qos0_queue_bytes",
	unmatched:  "messages of a former filter match no subscription and are dropped; " + formerFix,
	stray:      "messages arrive through a former filter and may be duplicated; " + formerFix,
	foreign:    "the session has messages, but this endpoint has no subscriptions, so it does not ack them; give it a client_id of its own",
	closed:     "QoS 0 messages arrive while their subscription is closed, and are dropped",
	expired:    "messages expired while queued and were not delivered",
	notSpilled: "cannot write queued messages to a temporary file, so they stay in memory; check " + osfile.TempDirVariable + ", or lower receive_maximum",
}

// warnings counts events and collects log records, which are written after the
// intake's mutex is released. Each event is logged at most once a second.
type warnings struct {
	events [events]struct {
		total, logged uint64
		at            time.Time // when the event was last logged
		topic         string    // the topic to log; empty if no warning is due
	}
	unread  uint64 // messages that were queued at shutdown and will not be redelivered
	lost    uint64 // the number of lost messages that takeLost has already reported
	pending []record
}

type record struct {
	level slog.Level
	msg   string
	args  []any
}

func (w *warnings) count(kind event, topic string) {
	e := &w.events[kind]
	e.total++
	if time.Since(e.at) >= time.Second {
		e.at, e.topic = time.Now(), fmt.Sprintf("%.*s", maxLoggedTopic, topic)
	}
}

func (w *warnings) add(level slog.Level, msg string, args ...any) {
	w.pending = append(w.pending, record{level, msg, args})
}

// take returns the records that are due.
func (w *warnings) take() []record {
	for kind := range events {
		e := &w.events[kind]
		if e.topic == "" {
			continue
		}
		var args []any
		if kind == unmatched {
			args = []any{"code", "L-HELD"}
		}
		w.add(slog.LevelWarn, eventText[kind], append(args, "topic", e.topic, "count", e.total-e.logged, "total", e.total)...)
		e.topic, e.logged = "", e.total
	}
	records := w.pending
	w.pending = nil
	return records
}

// takeLost returns how many messages were discarded since the last call.
func (w *warnings) takeLost(withUnread bool) int {
	before, e := w.lost, &w.events
	w.lost = e[dropped].total + e[unmatched].total + e[expired].total
	if withUnread {
		w.lost += w.unread
	}
	return int(w.lost - before)
}

func (w *warnings) summarize() {
	e := &w.events
	if e[dropped].total+e[closed].total+w.unread > 0 {
		w.add(slog.LevelWarn, "messages were lost, and the broker will not redeliver them",
			"dropped", e[dropped].total+e[closed].total, "unread", w.unread)
	}
	if e[unmatched].total+e[stray].total+e[expired].total > 0 {
		w.add(slog.LevelInfo, "messages expired or came through former filters",
			"left_over", e[unmatched].total, "strays", e[stray].total, "expired", e[expired].total)
	}
}

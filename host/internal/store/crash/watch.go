// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

// Watch finds and isolates the suspects of one subscription.
type Watch struct {
	g          *Guard
	at         core.Destination
	prefix     string
	partitions partitions
}

// Delivery describes a message that would be delivered again after a crash.
type Delivery struct {
	Scope    string
	Received time.Time
	Stored   bool // the message comes from the journal
	// Redelivered means that the broker's count shows an earlier delivery.
	Redelivered bool
	// Unsettled says when the broker hands a crashed replica's messages to the others.
	Unsettled core.Unsettled
}

// Mark is the crash mark of a message that is about to run. The zero Mark is no mark.
type Mark struct {
	g   *Guard
	key string
}

// Watch returns the watch of a subscription, or nil if g is nil.
func (g *Guard) Watch(at core.Destination) *Watch {
	if g == nil {
		return nil
	}
	return &Watch{
		g: g, at: at, prefix: strconv.Quote(at.Endpoint) + " " + strconv.Quote(at.Name) + " ",
		partitions: partitions{known: make(map[string]*partition)},
	}
}

// Active reports whether any message can be a suspect. That is so after a crash, and always with a
// shared journal.
func (w *Watch) Active() bool { return w != nil && (w.g.crashed || w.g.replicas != nil) }

// CanMark reports whether marks can be written. While the database is down, each write would time out.
func (w *Watch) CanMark() bool { return w.g.replicas == nil || w.g.replicas.View().Err == nil }

// Suspect counts a delivery, and reports whether it may have caused a crash.
func (w *Watch) Suspect(d Delivery) bool {
	g := w.g
	if w.mayPrecedeAlert(d) || g.unsure.Load() {
		return true
	}
	a := g.alert.Load()
	if a == nil {
		return false
	}
	if time.Now().After(a.until) {
		g.alert.CompareAndSwap(a, nil)
		return false
	}
	return d.Redelivered || a.early(feed{watch: w, scope: d.Scope, stored: d.Stored})
}

// mayPrecedeAlert reports whether a delivery may come from a replica that has crashed so recently that its
// missing heartbeats have not been noticed.
func (w *Watch) mayPrecedeAlert(d Delivery) bool {
	if w.g.replicas == nil || d.Stored {
		return false
	}
	view := w.g.replicas.View()
	if len(view.Replicas) < 2 {
		return false
	}
	if d.Unsettled == core.UnsettledOnRebalance {
		return w.partitions.doubtful(d, view)
	}
	return d.Unsettled == core.UnsettledOnDisconnect && d.Redelivered
}

// AnyMarked reports whether Marked is worth calling. If not, callers need not compute a message ID.
func (w *Watch) AnyMarked() bool {
	if w.g.replicas != nil {
		return hasMessages(w.g.replicas.View().Crashes)
	}
	return w.g.marks.inherits && w.g.alert.Load() != nil
}

// Marked reports whether a crashed host is known to have left a mark for a message.
func (w *Watch) Marked(messageID string) bool { return w.g.marks.known(w.prefix+messageID) > 0 }

// Crashes returns how many crashes count against a message. It fails only if ctx ends.
func (w *Watch) Crashes(ctx context.Context, messageID string) (int, error) {
	return w.g.marks.crashes(ctx, w.prefix+messageID)
}

// Enter waits until a handler may be called alongside others. It fails if ctx ends first.
// Call leave when the handler has returned.
func (w *Watch) Enter(ctx context.Context) (leave func(), err error) {
	gate := w.g.gate
	if err := gate.enter(ctx); err != nil {
		return nil, err
	}
	return gate.leave, nil
}

// EnterAlone is Enter for a message that must run alone.
func (w *Watch) EnterAlone(ctx context.Context, messageID string) (leave func(), err error) {
	lograte.Log(w.g.log, slog.LevelWarn, fate.LogCrash, "a message that may crash the host must run alone; all other handlers wait",
		"endpoint", w.at.Endpoint, "subscription", w.at.Name, "message_id", messageID)
	return w.g.gate.enterAlone(ctx)
}

// Mark writes a mark with the count crashes+1. That count stands if the host crashes before deleting it.
func (w *Watch) Mark(messageID string, crashes int) Mark {
	m := Mark{g: w.g, key: w.prefix + messageID}
	w.g.marks.begin(m.key, crashes+1)
	return m
}

// Delete deletes the mark, and makes m the zero Mark.
func (m *Mark) Delete() {
	if m.g != nil {
		m.g.marks.release(context.Background(), m.key)
		*m = Mark{}
	}
}

// DeleteLater is Delete for a caller that must not block.
func (m *Mark) DeleteLater() {
	if m.g != nil {
		g, key := m.g, m.key
		g.background(func() { g.marks.release(g.ctx, key) })
		*m = Mark{}
	}
}

// MessageID returns the message ID in a mark's key. It reports false for marks that belong to no message.
func MessageID(key string) (string, bool) {
	for range 2 { // skip the endpoint and the subscription
		name, err := strconv.QuotedPrefix(key)
		if err != nil {
			return "", false
		}
		key = strings.TrimPrefix(key[len(name):], " ")
	}
	return key, true
}

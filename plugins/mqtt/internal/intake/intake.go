// SPDX-License-Identifier: Apache-2.0

// Package intake is the receiving half of an MQTT session. It routes each PUBLISH to its
// subscriptions, and acks the packet once they have all acked their deliveries. It also tracks
// unacked messages across reconnects.
//
// After a disconnect, it waits to see whether the session has survived. Only then does it tell the host
// which messages will be redelivered. A wrong guess would make the host cancel a retry copy and lose the message.
//
// One mutex guards an [Intake] with its routes and receivers, except for its backlog
// and its store. Unexported methods expect it to be held, unless they lock it themselves.
package intake

import (
	"context"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// Link is one connection to the broker. Its methods do not block.
type Link interface {
	// Number increases with each connection, starting at 1.
	Number() uint64
	// Ack buffers an ack until Flush. It reports false if the link has ended.
	Ack(packet.Ack) bool
	Flush()
	// Abort ends the link because of err.
	Abort(err error)
}

// Config configures an [Intake]. A zero limit means unlimited.
type Config struct {
	Log            *slog.Logger
	Lost           *pluginapi.LossCounter
	Instance       carry.Instance
	ReceiveMaximum int
	OrderedAcks    bool // hold each ack until all earlier messages are acked
	// AcceptsLoss means that the user has chosen to lose the messages that are unread at shutdown. They
	// are logged, but not added to Lost, which would fail the shutdown.
	AcceptsLoss bool
	// KeepsUnmatched leaves messages without a route unacked, because they are for another user of the session.
	KeepsUnmatched bool
	// IsReply reports whether a topic is the session's reply topic. It may be nil.
	IsReply func(topic string) bool
	// QoS0Messages and QoS0Bytes limit the queued messages that need no ack.
	QoS0Messages int
	QoS0Bytes    int64
	// Resident counts the bytes of queued QoS 1 and 2 packets in memory. Intakes with the
	// same counter share one limit. It may be nil.
	Resident *atomic.Int64
}

// Intake holds the incoming state of a session. It is safe for concurrent use.
type Intake struct {
	c       Config
	seed    maphash.Seed
	backlog backlog
	store   store

	mu         sync.Mutex
	live       Link   // the current link; nil while disconnected
	number     uint64 // the number of the latest link
	persistent bool   // the session outlives this process
	unflushed  bool   // the live link has buffered acks
	fault      *core.Fault
	closed     bool

	ids       map[uint16]*entry
	followers int                 // the number of entries whose packet identifier an older entry still uses
	order     []*entry            // the live link's unacked packets, oldest first; used only with OrderedAcks
	flight    int                 // receive-maximum slots in use on the live link
	overrun   bool                // the live link has exceeded the receive maximum
	returns   map[uint64]struct{} // the serial numbers of the messages that the broker will redeliver
	serial    uint64              // the serial number of the latest message

	routes  map[string]*Route
	byID    map[uint32]*Route
	byTopic topic.Table[*Route]
	matched []*Route // the result slice of Intake.match, reused between calls

	volatile  usage   // the number and size of the queued messages that need no ack
	excess    int64   // size of queued messages that arrived beyond the receive maximum
	discarded []*blob // discarded messages on disk; Intake.unlock frees their space
	warnings  warnings
}

type usage struct {
	messages int
	bytes    int64
}

// New returns an intake without routes.
func New(c Config) *Intake {
	if c.Resident == nil {
		c.Resident = new(atomic.Int64)
	}
	return &Intake{c: c, seed: maphash.MakeSeed(), ids: map[uint16]*entry{}, routes: map[string]*Route{}, byID: map[uint32]*Route{}}
}

// unlock releases the mutex, then flushes acks, frees disk space and logs pending warnings.
func (in *Intake) unlock() {
	l, flush, records := in.live, in.unflushed, in.warnings.take()
	discarded := in.discarded
	in.unflushed, in.discarded = false, nil
	in.c.Lost.Add(in.warnings.takeLost(!in.c.AcceptsLoss))
	in.mu.Unlock()
	if flush && l != nil {
		l.Flush()
	}
	in.store.release(discarded...)
	for _, r := range records {
		in.c.Log.Log(context.Background(), r.level, r.msg, r.args...)
	}
}

// inboxes yields the queues of all routes and receivers.
func (in *Intake) inboxes(yield func(*inbox) bool) {
	for _, rt := range in.routes {
		if !yield(&rt.box) {
			return
		}
		for _, rc := range rt.members {
			if !yield(&rc.box) {
				return
			}
		}
	}
}

// receivers yields the open receivers.
func (in *Intake) receivers(yield func(*Receiver) bool) {
	for _, rt := range in.routes {
		for _, rc := range rt.members {
			if !yield(rc) {
				return
			}
		}
	}
}

// Close drops the queued messages without acking them, and logs any losses.
func (in *Intake) Close() {
	unread := in.dropBacklog()
	in.store.close()
	in.mu.Lock()
	defer in.unlock()
	if in.closed {
		return
	}
	in.closed, in.live = true, nil
	if !in.persistent {
		in.warnings.unread += unread
	}
	for b := range in.inboxes {
		in.abandon(b)
	}
	for rc := range in.receivers {
		monitor.Signal(rc.wake)
	}
	in.warnings.summarize()
}

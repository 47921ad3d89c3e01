// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// conn is the stream of one plugin generation, with a reader and a writer goroutine.
type conn struct {
	Attachment
	source *Source
	mu     *monitor.Monitor
	sink   Sink

	state     connState
	lastID    uint64
	window    window
	out       requests
	answers   answers
	requeues  requeues
	refunding int   // unanswered requests to confirm that refunds were applied
	seek      *seek // the seek that the plugin has not answered yet, or nil

	sawLosing       bool // the source has delivered a message that it would not redeliver
	lastBeforeDrain uint64

	roundTrip roundTrip
	ownership ownership
	started   startedIDs

	// Only the reader goroutine uses these fields.
	preparing *frame.Deliveries
	admitted  []*Item

	linger   monitor.Linger
	ackDelay monitor.Linger
	wake     chan struct{} // signaled when the writer has work
	done     chan struct{} // closed when the reader returns
}

type connState uint8

const (
	connOpen    connState = iota
	connClosing           // half-close once all requests are sent
	connDetached
)

func newConn(s *Source, a Attachment, limit frame.Credit, sink Sink) *conn {
	return &conn{
		Attachment: a, source: s, mu: s.o.Lock, sink: sink,
		window:   window{limit: limit, size: limit.Messages, bytes: limit.Bytes},
		answers:  answers{awaited: make(map[uint64]*Item), stray: make(map[uint64]int)},
		requeues: requeues{overflow: make(map[uint64]struct{})},
		wake:     make(chan struct{}, 1),
		done:     make(chan struct{}),
	}
}

// ended reports whether the plugin has announced the end of the subscription.
func (c *conn) ended() bool { return c.source.status.Progress == Ended }

func (c *conn) closeIfDone() {
	if c.window.first == nil && c.ended() {
		c.closeSend()
	}
}

func (c *conn) closeSend() {
	if c.state == connOpen {
		c.state = connClosing
		monitor.Signal(c.wake)
	}
}

// detach voids all items and fails the verdicts that await an answer.
func (c *conn) detach(cause error) {
	if c.state == connDetached {
		return
	}
	s := c.source
	c.state, s.conn = connDetached, nil
	c.mu.After(c.Cancel)
	monitor.Signal(c.wake)
	c.endSeek(ErrDetached)
	if c.ownership.required {
		s.o.Clock.Unset(&c.ownership.alarm)
		s.o.Owned(time.Time{})
	}
	// After a crash the last acks may be lost, so the next plugin generation must keep reading.
	acks := slices.ContainsFunc(c.Profiles, func(p core.Capabilities) bool { return p.Ack != core.AckNone })
	if !c.ended() || cause != nil && acks {
		s.advance(Reading, nil)
	}
	assumed := 0
	for i := c.window.first; i != nil; i = i.next {
		switch {
		case !i.awaited:
		case i.Void() == fate.VoidLive && !c.out.hasVerdict(i.ID) && i.Watcher.AssumeSettled():
			assumed++
		default:
			i.Watcher.Answered(i.staleResult(), nil)
		}
		i.awaited, i.extensions = false, 0
		i.markVoid(i.Returns())
	}
	c.sink.Sweep(nil)
	c.mu.Notify()
	c.mu.After(func() {
		if cause != nil {
			s.o.Log.Debug("stream detached", "plugin", c.Plugin, "generation", c.Number, "error", cause)
		}
		if assumed > 0 {
			lograte.Log(s.o.Log, slog.LevelWarn, fate.LogDouble,
				"plugin was lost before it confirmed acks; their retries go ahead, so duplicates are possible",
				"generation", c.Number, "count", assumed)
		}
	})
}

// violation returns the error for a plugin that breaks the protocol.
func (c *conn) violation(format string, args ...any) error {
	return &core.Fault{
		Code:    core.FaultInternal,
		Message: fmt.Sprintf("plugin %q of subscription %q ", c.Plugin, c.source.o.Subscription) + fmt.Sprintf(format, args...),
	}
}

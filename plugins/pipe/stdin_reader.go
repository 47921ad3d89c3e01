// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// Limits on read-ahead. A subscription without credit still queues lines while input is read for other
// subscriptions, up to maxQueued lines or maxQueuedBytes.
const (
	maxQueued      = 64
	maxQueuedBytes = 1 << 20
)

// maxBatch is the maximum number of lines parsed at a time.
const maxBatch = 256

// drainPatience is how long a shutdown waits for more input. A pipe cannot ask its writer to stop, but
// that program has often received the same signal.
const drainPatience = time.Second

// errIdle ends the input of a shutdown after drainPatience.
var errIdle = errors.New("no more input")

// stdinReader reads standard input for all subscriptions, on one goroutine. It reads only
// while a subscription has credit.
type stdinReader struct {
	in       io.Reader
	text     textReader // unused with binary_input
	lines    lineScanner
	settings settings.Settings
	log      *slog.Logger
	losses   *pluginapi.LossCounter

	ctx    context.Context //nolint:containedctx // cancels a read in progress
	cancel context.CancelFunc
	done   chan struct{} // closed when the reader goroutine exits

	// idle cancels a read, if one blocks for drainPatience during a drain. sr.mu guards these fields.
	idle     *time.Timer
	reading  bool
	draining bool

	// Only the reader goroutine uses these fields.
	decoder     envelope.Decoder
	readInDrain bool // the latest read returned during a drain

	mu            sync.Mutex
	wake          chan struct{}   // wakes the reader when there is credit, or at shutdown
	subs          []*subscription // in the order of their registration
	started       bool
	closed        bool
	inputEnded    bool        // the input reached EOF or failed
	readFault     *core.Fault // why the input failed; nil after EOF
	abortFault    *core.Fault // if set, every subscription fails with this fault at once
	sequences     sequences
	loopbackUsage loopbackUsage

	// lastLine is the number of the last line passed to enqueue. lostLines counts the
	// lines that were read but not delivered.
	lastLine, lostLines uint64
}

func newStdinReader(in input, set settings.Settings, maxLine int, log *slog.Logger, losses *pluginapi.LossCounter) *stdinReader {
	i := &stdinReader{
		losses: losses, lines: lineScanner{limit: maxLine}, settings: set, log: log,
		wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	i.ctx, i.cancel = context.WithCancel(context.Background())
	readCtx, giveUp := context.WithCancelCause(i.ctx)
	i.in = contextReader{readCtx, in}
	i.idle = time.AfterFunc(time.Hour, func() { giveUp(errIdle) })
	i.idle.Stop()
	if !set.BinaryInput {
		i.text.raw = i.in
		i.in = &i.text
	}
	return i
}

// subscribe adds a subscription. The first one starts the reader goroutine.
func (sr *stdinReader) subscribe(c *conn, r pluginapi.Registration) (*subscription, error) {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	if sr.closed {
		return nil, fault.Closed("subscribe")
	}
	s := &subscription{conn: c, stdin: sr, id: r.ID, key: r.Name, wake: make(chan struct{}, 1)}
	sr.subs = append(sr.subs, s)
	slices.SortStableFunc(sr.subs, func(a, b *subscription) int { return cmp.Compare(a.id, b.id) })
	if !sr.started {
		sr.started = true
		go sr.run()
	}
	return s, nil
}

// run reads, parses and routes lines until the input ends or the stdin reader stops.
func (sr *stdinReader) run() {
	defer close(sr.done)
	var parsed []parsedLine
	for {
		budget := sr.waitForDemand()
		if budget == 0 {
			return
		}
		parsed = parsed[:0]
		for len(parsed) < budget {
			raw, ok := sr.lines.next()
			if !ok {
				break
			}
			parsed = append(parsed, sr.parse(raw))
		}
		switch {
		case len(parsed) > 0:
			if !sr.route(parsed) {
				return
			}
			clear(parsed)
		case sr.lines.eof:
			sr.endInput(nil)
			return
		default:
			if err := sr.fill(); err != nil {
				sr.endInput(err)
				return
			}
		}
	}
}

// fill reads more input.
func (sr *stdinReader) fill() error {
	sr.setReading(true)
	defer sr.setReading(false)
	return sr.lines.fill(sr.in)
}

func (sr *stdinReader) setReading(on bool) {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	sr.reading, sr.readInDrain = on, sr.draining
	sr.watchIdle()
}

// drain makes the input end once it is idle.
func (sr *stdinReader) drain() {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	sr.draining = true
	sr.watchIdle()
	sr.wakeAll()
}

// watchIdle runs the idle timer during the reads of a drain. sr.mu must be held.
func (sr *stdinReader) watchIdle() {
	switch {
	case !sr.draining:
	case sr.reading:
		sr.idle.Reset(drainPatience)
	default:
		sr.idle.Stop()
	}
}

// waitForDemand blocks until a subscription has credit and returns the number of lines
// to read. It returns 0 once the stdin reader has stopped.
func (sr *stdinReader) waitForDemand() int {
	for {
		sr.mu.Lock()
		n, stopped := sr.linesWanted(), sr.closed || sr.abortFault != nil
		sr.mu.Unlock()
		if stopped {
			return 0
		}
		if n > 0 {
			return min(n, maxBatch)
		}
		select {
		case <-sr.wake:
		case <-sr.ctx.Done():
			return 0
		}
	}
}

// linesWanted returns the number of lines that the subscriptions have credit for. It
// returns 0 while any [loopbackMessage] is queued. Otherwise, a service in which every
// message fails would keep reading lines and fill its memory with retry copies. sr.mu
// must be held.
func (sr *stdinReader) linesWanted() int {
	n := 0
	for _, s := range sr.subs {
		if len(s.loopbackQueue) > 0 {
			return 0
		}
		if s.receiving {
			n += max(0, s.room.Messages-len(s.queue))
		}
	}
	return n
}

// route queues lines for their subscriptions in order, waiting whenever a queue is
// full. It reports false if the stdin reader stops while it waits.
func (sr *stdinReader) route(batch []parsedLine) bool {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	for n := range batch {
		inputLine := &batch[n]
		for !sr.hasRoom(inputLine) {
			sr.wakeAll()
			sr.mu.Unlock()
			select {
			case <-sr.wake:
			case <-sr.ctx.Done():
			}
			sr.mu.Lock()
			if sr.closed || sr.abortFault != nil {
				sr.countLost(len(batch) - n)
				return false
			}
		}
		sr.enqueue(inputLine)
	}
	sr.wakeAll()
	return true
}

// hasRoom reports whether inputLine can be queued. sr.mu must be held.
func (sr *stdinReader) hasRoom(inputLine *parsedLine) bool {
	for _, s := range sr.subs {
		if s.wants(inputLine) && s.full() {
			return false
		}
	}
	return true
}

// enqueue queues inputLine for every subscription that wants it. sr.mu must be held.
func (sr *stdinReader) enqueue(inputLine *parsedLine) {
	sr.lastLine = inputLine.number
	delivered := false
	for _, s := range sr.subs {
		if s.wants(inputLine) {
			s.enqueue(inputLine, delivered)
			delivered = true
		}
	}
	if !delivered { // its subscriptions have closed since it was parsed
		sr.countLost(1)
	}
}

// countLost counts lines that were read but will not be delivered. sr.mu must be held.
func (sr *stdinReader) countLost(n int) {
	sr.lostLines += uint64(n)
	sr.losses.Add(n)
}

func (sr *stdinReader) wakeAll() {
	for _, s := range sr.subs {
		monitor.Signal(s.wake)
	}
}

// endInput records that the input has ended, at EOF if err is nil.
func (sr *stdinReader) endInput(err error) {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	if sr.ctx.Err() != nil {
		return // the read was canceled by shutdown, so the input itself has not ended
	}
	sr.inputEnded = true
	if err != nil && !errors.Is(err, errIdle) {
		sr.readFault = fault.Permanent(core.FaultUnavailable, "%v (after line %d)", err, sr.lastLine)
	}
	sr.wakeAll()
}

// abort fails every subscription with f, without delivering queued lines.
func (sr *stdinReader) abort(f *core.Fault) {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	if sr.abortFault == nil {
		sr.abortFault = f
	}
	monitor.Signal(sr.wake)
	sr.wakeAll()
}

// close stops the reader and logs how many lines were not delivered.
func (sr *stdinReader) close(ctx context.Context) error {
	sr.mu.Lock()
	sr.closed = true
	started := sr.started
	sr.mu.Unlock()
	sr.cancel()
	if !started {
		return nil
	}
	select {
	case <-sr.done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	sr.mu.Lock()
	defer sr.mu.Unlock()
	for _, s := range sr.subs {
		sr.countLost(len(s.queue))
	}
	sr.countLost(sr.lines.discard(sr.in))
	level, msg := slog.LevelDebug, "standard input closed"
	if sr.lostLines > 0 {
		level, msg = slog.LevelWarn, "standard input closed; some lines were not delivered"
	}
	sr.log.Log(ctx, level, msg, "lines", sr.lines.number, "lost", sr.lostLines)
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"context"
	"io"
	"log/slog"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// Limits on read-ahead. maxQueued and maxQueuedBytes limit the lines queued for a
// subscription without credit while lines are read for another subscription. maxReports
// limits the reports of bad lines that wait for the next Receive.
const (
	maxQueued      = 64
	maxQueuedBytes = 1 << 20
	maxReports     = 64
)

// maxBatch is the maximum number of lines parsed at a time.
const maxBatch = 256

// intake reads standard input for all subscriptions, on one goroutine. It reads only
// while a subscription has credit.
type intake struct {
	in       io.Reader
	lines    lineScanner
	settings settings.Settings
	log      *slog.Logger
	losses   *pluginapi.LossCounter

	ctx    context.Context //nolint:containedctx // cancels a read in progress
	cancel context.CancelFunc
	done   chan struct{} // closed when the reader goroutine exits

	decoder      envelope.Decoder // used only by the reader goroutine
	warnSkipOnce sync.Once

	mu         sync.Mutex
	wake       chan struct{} // wakes the reader when there is credit, or at shutdown
	subs       []*subscription
	started    bool
	closed     bool
	inputEnded bool        // the input reached EOF or failed
	readFault  *core.Fault // why the input failed; nil after EOF
	abortFault *core.Fault // if set, subscriptions fail with it at once
	reports    []pluginapi.Report
	sequences  sequences
	loopback   loopbackUsage

	// lastLine is the number of the last line passed to enqueue. lostLines counts the
	// lines that were read but not delivered, otherKeyLines those whose key has no
	// subscription, and badLines those that could not be parsed.
	lastLine, lostLines, otherKeyLines, badLines uint64
}

func newIntake(in input, set settings.Settings, maxLine int, log *slog.Logger, losses *pluginapi.LossCounter) *intake {
	i := &intake{
		losses: losses, lines: lineScanner{limit: maxLine}, settings: set, log: log,
		wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	i.ctx, i.cancel = context.WithCancel(context.Background())
	i.in = contextReader{i.ctx, in}
	if !set.BinaryInput {
		i.in = &textReader{raw: i.in}
	}
	return i
}

// subscribe adds a subscription. The first one starts the reader goroutine.
func (i *intake) subscribe(c *conn, key string) (*subscription, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.closed {
		return nil, fault.Closed("subscribe")
	}
	s := &subscription{conn: c, intake: i, key: key, wake: make(chan struct{}, 1)}
	i.subs = append(i.subs, s)
	if !i.started {
		i.started = true
		go i.run()
	}
	return s, nil
}

// run reads, parses and routes lines until the input ends or the intake stops.
func (i *intake) run() {
	defer close(i.done)
	var parsed []parsedLine
	for {
		budget := i.waitForDemand()
		if budget == 0 {
			return
		}
		parsed = parsed[:0]
		for len(parsed) < budget {
			raw, ok := i.lines.next()
			if !ok {
				break
			}
			inputLine := i.parse(raw)
			inputLine.number = raw.number
			parsed = append(parsed, inputLine)
		}
		switch {
		case len(parsed) > 0:
			if !i.route(parsed) {
				return
			}
			clear(parsed)
		case i.lines.eof:
			i.endInput(nil)
			return
		default:
			if err := i.lines.fill(i.in); err != nil {
				i.endInput(err)
				return
			}
		}
	}
}

// waitForDemand blocks until a subscription has credit and returns the number of lines
// to read. It returns 0 once the intake has stopped.
func (i *intake) waitForDemand() int {
	for {
		i.mu.Lock()
		n, stopped := i.linesWanted(), i.closed || i.abortFault != nil
		i.mu.Unlock()
		if stopped {
			return 0
		}
		if n > 0 {
			return min(n, maxBatch)
		}
		select {
		case <-i.wake:
		case <-i.ctx.Done():
			return 0
		}
	}
}

// linesWanted returns the number of lines that the subscriptions have credit for. It
// returns 0 while any [loopbackMessage] is queued. Otherwise, a service in which every
// message fails would keep reading lines and fill its memory with retry copies. i.mu
// must be held.
func (i *intake) linesWanted() int {
	n := 0
	for _, s := range i.subs {
		if len(s.loopbackQueue) > 0 {
			return 0
		}
		if s.receiving {
			n += max(0, s.room.Messages-len(s.queue))
		}
	}
	return n
}

func (i *intake) wakeReader() {
	select {
	case i.wake <- struct{}{}:
	default:
	}
}

// route queues lines for their subscriptions in order, waiting whenever a queue is
// full. It reports false if the intake stops while it waits.
func (i *intake) route(batch []parsedLine) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	for n := range batch {
		inputLine := &batch[n]
		for !i.hasRoom(inputLine) {
			i.wakeAll()
			i.mu.Unlock()
			select {
			case <-i.wake:
			case <-i.ctx.Done():
			}
			i.mu.Lock()
			if i.closed || i.abortFault != nil {
				i.countLost(len(batch) - n)
				return false
			}
		}
		i.enqueue(inputLine)
	}
	i.wakeAll()
	return true
}

// hasRoom reports whether inputLine can be queued. i.mu must be held.
func (i *intake) hasRoom(inputLine *parsedLine) bool {
	if inputLine.report != nil {
		return len(i.reports) < maxReports
	}
	for _, s := range i.subs {
		if s.wants(inputLine) && s.full() {
			return false
		}
	}
	return true
}

// enqueue queues inputLine for every subscription that wants it. i.mu must be held.
func (i *intake) enqueue(inputLine *parsedLine) {
	i.lastLine = inputLine.number
	if inputLine.report != nil {
		i.badLines++
		i.reports = append(i.reports, *inputLine.report)
		return
	}
	delivered := false
	for _, s := range i.subs {
		if s.wants(inputLine) {
			s.enqueue(inputLine, delivered)
			delivered = true
		}
	}
	if !delivered {
		i.otherKeyLines++
		i.losses.Add(1)
	}
}

// countLost counts lines that were read but will not be delivered. i.mu must be held.
func (i *intake) countLost(n int) {
	i.lostLines += uint64(n)
	i.losses.Add(n)
}

func (i *intake) wakeAll() {
	for _, s := range i.subs {
		s.signal()
	}
}

// endInput records that the input has ended, at EOF if err is nil.
func (i *intake) endInput(err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.ctx.Err() != nil {
		return // record nothing: close canceled the read, and the input itself has not ended
	}
	i.inputEnded = true
	if err != nil {
		i.readFault = fault.Permanent(core.FaultUnavailable, "%v (after line %d)", err, i.lastLine)
	}
	i.wakeAll()
}

// abort fails every subscription with f, without delivering queued lines.
func (i *intake) abort(f *core.Fault) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.abortFault == nil {
		i.abortFault = f
	}
	i.wakeReader()
	i.wakeAll()
}

// close stops the reader and logs how many lines were not delivered.
func (i *intake) close(ctx context.Context) error {
	i.mu.Lock()
	i.closed = true
	started := i.started
	i.mu.Unlock()
	i.cancel()
	if !started {
		return nil
	}
	select {
	case <-i.done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, s := range i.subs {
		i.countLost(len(s.queue))
	}
	i.countLost(i.lines.discard(i.in))
	level, msg := slog.LevelDebug, "standard input closed"
	if i.lostLines+i.otherKeyLines+i.badLines > 0 {
		level, msg = slog.LevelWarn, "standard input closed; some lines were not delivered"
	}
	i.log.Log(ctx, level, msg, "lines", i.lines.number, "lost", i.lostLines, "other_keys", i.otherKeyLines, "bad", i.badLines)
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// output is the host's standard output.
type output interface {
	Write(ctx context.Context, p []byte) (int, error)
}

// Limits on the messages queued for output. They exceed what the host can have in
// flight: 1024 unconfirmed messages and 8 MiB, plus one larger message.
const (
	maxWaiting      = 4096
	maxWaitingBytes = 16 << 20
)

// writeSize is the target size of one write. The writer never waits to fill it.
const writeSize = 64 << 10

// Backoff and timeout for retrying a write that fails for lack of space, as on a full
// disk. The timeout is shorter than the host's wait for a receipt.
const (
	firstRetryDelay = 50 * time.Millisecond
	maxRetryDelay   = time.Second
	retryTimeout    = 30 * time.Second
)

// writer prints all messages, on one goroutine.
type writer struct {
	out       output
	plain     bool
	now       func() time.Time
	log       *slog.Logger
	onFailure func(*core.Fault) // called once, when the output has failed permanently

	retryTimeout time.Duration // how long to retry a write that fails for lack of space

	ctx    context.Context //nolint:containedctx // cancels a write in progress
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine exits

	mu      sync.Mutex
	ready   chan struct{} // signals a new message or shutdown
	waiting []entry
	bytes   int
	closing bool
	fault   *core.Fault // set once the output has failed or is closed

	// Used only by the writer goroutine.
	sequences       sequences
	buf             []byte
	printing        []entry
	timestampSecond int64 // the Unix time, in seconds, of the cached timestamp text
	timestamp       []byte
}

// entry is a queued message. Its memory belongs to the publisher and is valid until
// done is called.
type entry struct {
	message core.Message
	done    func(pluginapi.Receipt)
	end     int // the offset in the writer's buffer at which this message's line ends
}

func newWriter(out output, plain bool, now func() time.Time, log *slog.Logger, onFailure func(*core.Fault)) *writer {
	w := &writer{
		out: out, plain: plain, now: now, log: log, onFailure: onFailure,
		retryTimeout: retryTimeout, done: make(chan struct{}), ready: make(chan struct{}, 1), timestampSecond: -1,
	}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	go w.run()
	return w
}

// enqueue queues m for printing. If it returns a fault, done is not called.
func (w *writer) enqueue(m core.Message, p pluginapi.Purpose, done func(pluginapi.Receipt)) *core.Fault {
	if w.plain {
		if p == pluginapi.PurposeRetry {
			return fault.Permanent(core.FaultUnsupported,
				"publish to %s: plain output carries no headers, and a retry copy needs one for its attempt count; send copies elsewhere or use loopback", m.Name)
		}
		m.Payload = bytes.TrimSuffix(m.Payload, []byte("\n")) // remove a final newline, because appendLine adds one
		if bytes.IndexByte(m.Payload, '\n') >= 0 {
			return fault.Permanent(core.FaultInvalid,
				"publish to %s: plain output cannot carry a line break within a payload; publish each line separately, as exec.split_lines does", m.Name)
		}
	} else if len(m.Payload) == 0 && len(m.Headers) == 0 {
		return fault.Permanent(core.FaultInvalid, "publish to %s: the message is empty, and empty lines are dropped", m.Name)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.fault != nil:
		return w.fault
	case w.closing:
		return fault.Closed("publish")
	case len(w.waiting) >= maxWaiting || w.bytes >= maxWaitingBytes:
		return &core.Fault{
			Code: core.FaultExhausted, Transient: true,
			Message: "publish: " + strconv.Itoa(len(w.waiting)) + " messages are waiting for the next stage to read",
		}
	}
	w.waiting = append(w.waiting, entry{message: m, done: done})
	w.bytes += m.Size()
	monitor.Signal(w.ready)
	return nil
}

// run prints queued messages until the writer is closed.
func (w *writer) run() {
	defer close(w.done)
	for w.nextBatch() {
		w.print()
	}
}

// nextBatch waits for messages and encodes enough of them for one write. It reports
// false once the writer is closed.
func (w *writer) nextBatch() bool {
	for {
		w.mu.Lock()
		if len(w.waiting) > 0 && w.fault == nil && w.ctx.Err() == nil {
			w.encode()
			w.mu.Unlock()
			return true
		}
		rest, f := w.waiting, w.fault
		w.waiting, w.bytes = nil, 0
		stopping := w.closing || w.ctx.Err() != nil
		if f == nil && stopping {
			f = fault.Closed("publish")
			w.fault = f
		}
		w.mu.Unlock()
		for i := range rest {
			rest[i].done(pluginapi.Refused(f))
		}
		if stopping {
			return false
		}
		select {
		case <-w.ready:
		case <-w.ctx.Done():
		}
	}
}

// encode moves queued messages into the buffer as lines. w.mu must be held.
func (w *writer) encode() {
	w.buf, w.printing = w.buf[:0], w.printing[:0]
	n := 0
	for n < len(w.waiting) && len(w.buf) < writeSize {
		e := w.waiting[n]
		w.appendLine(&e.message)
		w.bytes -= e.message.Size()
		e.end = len(w.buf)
		w.printing = append(w.printing, e)
		n++
	}
	rest := copy(w.waiting, w.waiting[n:])
	clear(w.waiting[rest:])
	w.waiting = w.waiting[:rest]
}

// appendLine appends m to the buffer as one line.
func (w *writer) appendLine(m *core.Message) {
	if w.plain {
		w.buf = append(append(w.buf, m.Payload...), '\n')
		return
	}
	if now := w.now().UTC(); now.Unix() != w.timestampSecond {
		w.timestampSecond, w.timestamp = now.Unix(), now.AppendFormat(w.timestamp[:0], timeLayout)
	}
	b := append(w.buf, '[')
	b = append(b, w.timestamp...)
	b = append(b, " | "...)
	b = append(b, m.Name...)
	b = append(b, " | "...)
	b = strconv.AppendUint(b, w.sequences.next(m.Name), 10)
	b = append(b, "] "...)
	if envelope.NeededInLine(m.Headers, m.Payload) {
		b = envelope.Append(b, m.Headers, m.Payload)
	} else {
		b = append(b, m.Payload...)
	}
	w.buf = append(b, '\n')
}

// print writes the buffer and confirms each message once its whole line is written.
func (w *writer) print() {
	written, confirmed := 0, 0
	var retry retryState
	for {
		n, err := w.out.Write(w.ctx, w.buf[written:])
		written += n
		for confirmed < len(w.printing) && w.printing[confirmed].end <= written {
			w.printing[confirmed].done(pluginapi.Confirmed())
			confirmed++
		}
		if err == nil {
			break
		}
		if n > 0 {
			retry = retryState{}
		}
		if isOutOfSpace(err) && w.waitToRetry(&retry, err) {
			continue
		}
		w.fail(err, written, confirmed)
		break
	}
	clear(w.printing)
	if cap(w.buf) > 4*writeSize {
		w.buf = nil // free a buffer that grew for a large message
	}
}

// isOutOfSpace reports whether err is a shortage that may clear up, such as a full
// disk.
func isOutOfSpace(err error) bool {
	return syserr.Is(err, syscall.ENOSPC, syscall.EDQUOT, syscall.ENOMEM, syscall.ENOBUFS)
}

// retryState tracks the retries of one write.
type retryState struct {
	retries int
	total   time.Duration
}

// waitToRetry sleeps before the next try of a write. It reports false after the retry
// timeout, or if the writer is canceled.
func (w *writer) waitToRetry(p *retryState, err error) bool {
	if p.total == 0 {
		w.log.Warn("no space to write standard output; retrying", "limit", w.retryTimeout, "error", err)
	}
	if p.total >= w.retryTimeout {
		return false
	}
	delay := backoff.Delay(firstRetryDelay, maxRetryDelay, p.retries)
	p.total += delay
	p.retries++
	return backoff.Sleep(w.ctx, delay)
}

// fail marks the output as failed and refuses the unwritten messages in the buffer. A
// partly written message may have been read, so its receipt is unknown.
func (w *writer) fail(err error, written, confirmed int) {
	var f *core.Fault
	switch {
	case syserr.Is(err, syscall.EPIPE):
		f = brokenPipeFault()
	case w.ctx.Err() != nil:
		f = fault.Closed("publish")
	default:
		f = writeFault(err)
	}
	w.mu.Lock()
	w.fault = f
	w.mu.Unlock()
	start := 0
	if confirmed > 0 {
		start = w.printing[confirmed-1].end
	}
	for i, e := range w.printing[confirmed:] {
		r := pluginapi.Refused(f)
		// After EPIPE the reader is gone, so it cannot see the partial line.
		if i == 0 && written > start && !syserr.Is(err, syscall.EPIPE) {
			r.Status = pluginapi.ReceiptUnknown
			w.log.Warn("standard output ends with an incomplete line", "key", e.message.Name)
		}
		e.done(r)
	}
	if w.ctx.Err() == nil {
		w.onFailure(f)
	}
}

// close flushes queued messages until ctx ends, and stops the goroutine.
func (w *writer) close(ctx context.Context) error {
	w.mu.Lock()
	w.closing = true
	monitor.Signal(w.ready)
	w.mu.Unlock()
	select {
	case <-w.done:
	case <-ctx.Done():
		w.cancel()
		<-w.done
		return context.Cause(ctx)
	}
	w.cancel()
	return nil
}

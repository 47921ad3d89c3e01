// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// conn is the publish stream of one plugin generation, with a writer and a reader
// goroutine. The window's lock guards it.
type conn struct {
	w          *Window
	stream     link.PublishStream
	generation uint64
	cancel     context.CancelFunc

	state         connState
	ready         queue
	sent          map[uint64]*Item
	lastID        uint64
	lastSwept     uint64   // the value of lastID at the latest sweep
	firstAnswered uint64   // the lowest ID with a receipt since the latest sweep, or 0
	early         []answer // receipts of publishes that the writer is still reading

	linger monitor.Linger
	wake   chan struct{}
	ended  chan struct{} // closed when the reader returns
}

type connState uint8

const (
	connOpen    connState = iota
	connClosing           // half-close the stream once all ready publishes are written
	connDetached
)

// LastID returns the ID of the latest publish that a plugin generation has been sent, or 0.
func (w *Window) LastID(generation uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn == nil || w.conn.generation != generation {
		return 0
	}
	return w.conn.lastID
}

func (c *conn) write() {
	batch := make([]*Item, 0, frame.MaxItems)
	var answers []answer
	for {
		var state connState
		batch, state = c.nextFrame(batch[:0])
		switch {
		case len(batch) > 0:
			f := frame.NewPublishes()
			for _, p := range batch {
				f.Items = append(f.Items, p.Out)
			}
			if err := c.stream.Send(f); err != nil {
				c.awaitReader(err)
			}
			answers = c.written(batch, answers[:0])
			c.w.deliver(answers...)
		case state == connDetached:
			return
		case state == connClosing:
			if err := c.stream.CloseSend(); err != nil {
				c.awaitReader(err)
			}
			return
		default:
			<-c.wake
		}
	}
}

// nextFrame takes as many ready publishes as fit in a frame.
func (c *conn) nextFrame(batch []*Item) ([]*Item, connState) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	var size int64
	for p := c.ready.first; p != nil && len(batch) < frame.MaxItems; p = c.ready.first {
		size += p.size
		if len(batch) > 0 && size > frame.MaxBytes {
			break
		}
		c.ready.remove(p)
		c.lastID++
		p.Out.ID, p.stage = c.lastID, stageSending
		c.sent[c.lastID] = p
		batch = append(batch, p)
	}
	return batch, c.state
}

// awaitReader waits for the reader to detach the stream after a failed send. Only Recv returns the cause.
func (c *conn) awaitReader(err error) {
	if !errors.Is(err, io.EOF) {
		c.cancel()
	}
	<-c.ended
}

// written marks a batch as sent, and returns the receipts that were held back while it was being written.
// A receiver may reuse a message's memory as soon as it has the receipt.
func (c *conn) written(batch []*Item, answers []answer) []answer {
	w := c.w
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range batch {
		if p.written != nil {
			close(p.written)
			p.written = nil
		}
		switch {
		case p.stage != stageSending:
		case c.state == connDetached:
			delete(c.sent, p.Out.ID)
			answers = w.answer(answers, p, lostReceipt(ErrDown))
		default:
			p.stage = stageSent
		}
	}
	for _, a := range c.early {
		answers = w.answer(answers, a.p, a.r)
	}
	clear(c.early)
	c.early = c.early[:0]
	w.admit()
	return answers
}

func (c *conn) read() {
	defer close(c.ended)
	var receipts []frame.Receipt
	var answers []answer
	for err := error(nil); err == nil; answers = answers[:0] {
		if receipts, err = c.stream.Recv(receipts[:0]); err == nil {
			answers, err = c.match(receipts, answers)
		}
		if err != nil {
			c.onEnd(errtext.Sanitize(err))
		}
		c.w.deliver(answers...)
		clear(receipts)
	}
}

// match pairs receipts with their publishes.
func (c *conn) match(receipts []frame.Receipt, answers []answer) ([]answer, error) {
	w := c.w
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range receipts {
		p := c.sent[r.ID]
		if p == nil {
			return answers, &core.Fault{
				Code:    core.FaultInternal,
				Message: fmt.Sprintf("plugin of endpoint %q sent a receipt for publish %d, which is not awaiting one", w.o.Endpoint, r.ID),
			}
		}
		delete(c.sent, r.ID)
		if c.firstAnswered == 0 || r.ID < c.firstAnswered {
			c.firstAnswered = r.ID
		}
		r.Fault = errtext.SanitizeFault(r.Fault)
		if p.stage == stageSending {
			p.stage = stageEarly
			c.early = append(c.early, answer{p, r})
		} else {
			answers = w.answer(answers, p, r)
		}
	}
	w.admit()
	return answers, nil
}

// onEnd detaches a stream that has ended, and reports it unless that was expected.
func (c *conn) onEnd(err error) {
	w := c.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.state == connDetached {
		return
	}
	expected := false
	if errors.Is(err, io.EOF) {
		expected = c.state == connClosing && len(c.sent) == 0
		err = &link.LostError{Cause: io.ErrUnexpectedEOF}
	}
	c.detach(err)
	if !expected && w.o.Broken != nil {
		w.mu.After(func() { w.o.Broken(c.generation, err) })
	}
}

// detach implements Window.Detach. The lock is held.
func (c *conn) detach(cause error) {
	w := c.w
	w.beginOutage()
	c.state, w.conn = connDetached, nil
	w.mu.After(c.cancel)
	monitor.Signal(c.wake)
	for _, id := range slices.Sorted(maps.Keys(c.sent)) {
		if p := c.sent[id]; p.stage != stageSending { // the writer itself reports the receipt of a publish that it is still sending
			delete(c.sent, id)
			r := lostReceipt(cause)
			w.countLoss(p, r)
			if !w.suspend(p, r) {
				w.fail(p, r)
			}
		}
	}
	for p := c.ready.last; p != nil; p = c.ready.last {
		w.unlink(p)
		p.stage = stageQueued
		if p.Kind == KindCopy {
			w.copies.unshift(p)
		} else {
			w.others.unshift(p)
		}
	}
	for d := range w.queueing {
		w.endSlow(d)
	}
	w.suspendQueued()
	w.refuseAll(&w.others)
}

func lostReceipt(cause error) frame.Receipt {
	text := "plugin lost before its receipt"
	if cause != nil {
		text += ": " + cause.Error()
	}
	return frame.Receipt{
		Status: frame.ReceiptUnknown,
		Fault:  &core.Fault{Code: core.FaultUnavailable, Message: text, Transient: true},
	}
}

// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxRuns is how many groups of equal, consecutive verdicts go in one request.
const maxRuns = 1024

// maxAckDelay is how long an ack waits for others if Sink.AckCanWait allows that. Any other request sends it sooner.
const maxAckDelay = 200 * time.Millisecond

// requests holds the requests that the writer has yet to send.
type requests struct {
	credit   bool
	runs     []frame.VerdictRun
	verdicts uint64 // the number of queued verdicts, without lease extensions
	delayed  bool   // some of the verdicts are acks that may wait for maxAckDelay
	seek     *transportpb.Seek
	drain    bool
	stop     bool
	confirm  bool
}

func (q *requests) empty() bool {
	return !q.credit && len(q.runs) == 0 && q.seek == nil && !q.drain && !q.stop && !q.confirm
}

// add queues a verdict. Equal verdicts for consecutive deliveries form one run.
func (q *requests) add(r frame.VerdictRun) {
	if r.Kind != core.VerdictExtend {
		q.verdicts += r.Count
	}
	if n := len(q.runs); n > 0 {
		last := &q.runs[n-1]
		if last.First+last.Count == r.First && last.First != 0 && last.Kind == r.Kind && last.Delay == r.Delay &&
			last.Hold == r.Hold && last.WantResult == r.WantResult && last.Reason == r.Reason && last.Refund == r.Refund &&
			last.LastError == r.LastError {
			last.Count += r.Count
			return
		}
	}
	q.runs = append(q.runs, r)
}

func (q *requests) hasAck() bool {
	return slices.ContainsFunc(q.runs, func(r frame.VerdictRun) bool { return r.Kind == core.VerdictAck })
}

func (q *requests) hasVerdict(id uint64) bool {
	return slices.ContainsFunc(q.runs, func(r frame.VerdictRun) bool {
		return r.Kind != core.VerdictExtend && id-r.First < r.Count
	})
}

func (q *requests) send(to link.SubscribeStream, credit frame.Credit) error {
	if q.confirm {
		if err := to.Send(&frame.SubscribeRequest{ConfirmOwnership: true}); err != nil {
			return err
		}
	}
	if q.drain { // before the credit, which is not meant for other messages
		if err := to.Send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{Drain: true}}); err != nil {
			return err
		}
	}
	if q.credit {
		if err := to.Send(&frame.SubscribeRequest{Credit: new(credit)}); err != nil {
			return err
		}
	}
	for runs := range slices.Chunk(q.runs, maxRuns) {
		if err := to.Send(&frame.SubscribeRequest{Settle: runs}); err != nil {
			return err
		}
	}
	if q.seek != nil {
		if err := to.Send(&frame.SubscribeRequest{Seek: q.seek}); err != nil {
			return err
		}
	}
	if q.stop {
		return to.Send(&frame.SubscribeRequest{Stop: &transportpb.SubscribeStop{}})
	}
	return nil
}

func (c *conn) queueVerdict(r frame.VerdictRun) {
	routine := !r.WantResult && (r.Kind == core.VerdictAck || r.Kind == core.VerdictRelease)
	if routine && c.out.verdicts < frame.MaxItems && c.backlogged(r.First) {
		c.linger.Signal(c.wake)
	} else {
		monitor.Signal(c.wake)
	}
	c.out.add(r)
}

// ackCanWait reports whether v is an ack that may wait for maxAckDelay. A crash repeats such a message, and may
// count an attempt. The acks of redelivered messages do not wait, so that repeated crashes count only one.
func (i *Item) ackCanWait(v *frame.VerdictRun) bool {
	return v.Kind == core.VerdictAck && !v.WantResult && !i.redelivered && !i.Leaving() && i.conn.fillsWindow() && i.conn.sink.AckCanWait()
}

// fillsWindow reports whether the plugin has used nearly all of its credit. Otherwise a lower limit at
// the broker may be holding back messages until it gets the acks.
func (c *conn) fillsWindow() bool {
	w := &c.window
	return w.used.Messages+c.out.verdicts >= w.size-w.size/8
}

func (c *conn) delayAck(r frame.VerdictRun) {
	c.out.add(r)
	c.out.delayed = true
	c.ackDelay.SignalWithin(c.wake, maxAckDelay)
}

// FlushAcks sends the acks that wait for maxAckDelay.
func (s *Source) FlushAcks() {
	if c := s.conn; c != nil && c.out.delayed {
		monitor.Signal(c.wake)
	}
}

// barrier arranges for the callback to run, with the lock held, once the host has read all that the plugin has
// sent so far. It sends a verdict for delivery 0, which the plugin answers after its earlier output.
func (c *conn) barrier(passed func()) {
	c.answers.barriers = append(c.answers.barriers, passed)
	c.queueVerdict(frame.VerdictRun{Count: 1, Kind: core.VerdictRelease, WantResult: true})
}

// write sends the queued requests when woken. Batches form while c.linger delays the wake-up or a send blocks.
func (c *conn) write() {
	var q requests
	for {
		c.mu.Lock()
		c.sendRequeueBarrier()
		c.probe()
		q, c.out = c.out, requests{runs: q.runs[:0]}
		q.stop = q.stop && !c.ended()
		state, credit := c.state, c.window.credit()
		if c.source.withheld || c.refunding > 0 {
			credit = frame.Credit{}
		}
		c.mu.Unlock()
		switch {
		case state == connDetached:
			return
		case !q.empty():
			if q.send(c.Stream, credit) != nil {
				c.Cancel() // the reader reports the cause
				return
			}
		case state == connClosing:
			if c.Stream.CloseSend() != nil {
				c.Cancel()
			}
			return
		default:
			<-c.wake
		}
	}
}

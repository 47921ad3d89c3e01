// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Limits on the messages and bytes that may await receipts. They match a real host's
// defaults.
const (
	publishWindow      = 1024
	publishWindowBytes = 8 << 20
)

// Publisher is the host's end of a Publish stream. It checks that each message gets
// exactly one receipt.
type Publisher struct {
	p      *Process
	t      *Trial
	stream link.PublishStream
	cancel context.CancelFunc
	wg     sync.WaitGroup
	sendMu sync.Mutex

	mu           sync.Mutex
	changed      chan struct{}
	sent         []*SentMessage // indexed by id - 1
	pending      int            // messages that await a receipt
	pendingBytes int            // total size of those messages
	halfClosed   bool
	streamDone   bool
	err          error
}

// SentMessage is a published message. Receipt is valid once HasReceipt is true.
type SentMessage struct {
	frame.Outgoing
	Receipt    frame.Receipt
	HasReceipt bool
}

// Publisher returns the process's publish stream, opened at the first call.
func (p *Process) Publisher() *Publisher {
	p.mu.Lock()
	pub := p.publisher
	p.mu.Unlock()
	if pub != nil {
		return pub
	}
	ctx, cancel := context.WithCancel(p.ctx)
	stream, err := p.link.Publish(ctx)
	if err != nil {
		cancel()
		p.t.abortf(fixCall, "the Publish stream could not be opened: %v", err)
	}
	pub = &Publisher{p: p, t: p.t, stream: stream, cancel: cancel, changed: make(chan struct{})}
	p.mu.Lock()
	p.publisher = pub
	p.mu.Unlock()
	pub.wg.Go(pub.receive)
	return pub
}

func (pub *Publisher) receive() {
	defer pub.cancel()
	for {
		rs, err := pub.stream.Recv(nil)
		pub.mu.Lock()
		for _, r := range rs {
			pub.handleReceipt(r)
		}
		if err != nil {
			pub.streamDone, pub.err = true, err
			switch {
			case !pub.p.isUnexpected(err) && !errors.Is(err, io.EOF):
			case !errors.Is(err, io.EOF):
				pub.t.failf(pub.t.withCaseFix(fixIfManyFail), "the Publish stream failed while it should have stayed open: %v", err)
			case !pub.halfClosed:
				pub.t.failf(fixStreamOpen, "the Publish stream ended before the host half-closed it")
			case pub.pending > 0:
				pub.t.failf(fixReceipts, "the Publish stream ended with %d receipts missing", pub.pending)
			}
		}
		close(pub.changed)
		pub.changed = make(chan struct{})
		pub.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// handleReceipt records one receipt. The caller holds pub.mu.
func (pub *Publisher) handleReceipt(r frame.Receipt) {
	if r.ID == 0 || r.ID > uint64(len(pub.sent)) {
		pub.t.failf(fixReceipts, "got a receipt for message %d, but the host sent only ids 1 to %d", r.ID, len(pub.sent))
		return
	}
	s := pub.sent[r.ID-1]
	if s.HasReceipt {
		pub.t.failf(fixReceipts, "got a second receipt for message %d, want exactly one", r.ID)
		return
	}
	s.Receipt, s.HasReceipt = r, true
	pub.pending--
	pub.pendingBytes -= frame.Weight(&s.Message)
}

// Publish sends messages in as few frames as a host would. It waits for room in the
// publish window, but not for the receipts.
func (pub *Publisher) Publish(out ...frame.Outgoing) []*SentMessage {
	var all []*SentMessage
	for len(out) > 0 {
		hasRoom := func() bool {
			return pub.pending == 0 || pub.pending < publishWindow && pub.pendingBytes < publishWindowBytes
		}
		if !pub.waitFor(func() bool { return hasRoom() || pub.streamDone }) {
			pub.mu.Lock()
			missing := pub.pending
			pub.mu.Unlock()
			pub.t.abortf(fixReceipts, "%d receipts did not arrive within %v", missing, pub.t.Subject.Wait)
		}
		n := pub.nextFrameLen(out)
		all = append(all, pub.sendFrame(out[:n])...)
		out = out[n:]
	}
	return all
}

// nextFrameLen returns how many of the messages fit in the next frame. The result is at
// least 1.
func (pub *Publisher) nextFrameLen(out []frame.Outgoing) int {
	pub.mu.Lock()
	defer pub.mu.Unlock()
	n, bytes := 0, 0
	for n < min(len(out), frame.MaxItems, publishWindow-pub.pending) {
		bytes += frame.Weight(&out[n].Message)
		if n > 0 && (bytes > frame.MaxBytes || pub.pendingBytes+bytes > publishWindowBytes) {
			break
		}
		n++
	}
	return max(n, 1)
}

func (pub *Publisher) sendFrame(out []frame.Outgoing) []*SentMessage {
	pub.sendMu.Lock()
	defer pub.sendMu.Unlock()
	f := frame.NewPublishes()
	all := make([]*SentMessage, len(out))
	pub.mu.Lock()
	for i, o := range out {
		o.ID = uint64(len(pub.sent)) + 1
		if o.Options == nil {
			o.Options = pub.t.SendOptions
		}
		all[i] = &SentMessage{Outgoing: o}
		pub.sent = append(pub.sent, all[i])
		pub.pending++
		pub.pendingBytes += frame.Weight(&o.Message)
		f.Items = append(f.Items, o)
	}
	pub.mu.Unlock()
	err := pub.t.sendWithTimeout(pub.cancel, func() error { return pub.stream.Send(f) })
	if err != nil {
		pub.t.abortf(fixKeepReading, "could not send %d messages, starting at id %d, on the Publish stream: %v", len(all), all[0].ID, err)
	}
	return all
}

// PublishAndWait publishes messages and waits for their receipts.
func (pub *Publisher) PublishAndWait(out ...frame.Outgoing) []*SentMessage {
	all := pub.Publish(out...)
	pub.Await(all)
	return all
}

// Await waits for the receipt of each message. A missing receipt ends the case.
func (pub *Publisher) Await(sent []*SentMessage) {
	missing := func() int {
		n := 0
		for _, s := range sent {
			if !s.HasReceipt {
				n++
			}
		}
		return n
	}
	ok := pub.waitFor(func() bool { return missing() == 0 || pub.streamDone })
	pub.mu.Lock()
	n, err := missing(), pub.err
	pub.mu.Unlock()
	if n > 0 {
		if ok {
			pub.t.abortf(fixReceipts, "the Publish stream ended with %d of %d receipts missing: %v", n, len(sent), err)
		}
		pub.t.Fatalf("%d of %d receipts did not arrive within %v", n, len(sent), pub.t.Subject.Wait)
	}
}

// answeredWithin waits up to timeout for all receipts, and returns the messages that have one.
func (pub *Publisher) answeredWithin(timeout time.Duration, sent []*SentMessage) (answered []*SentMessage) {
	ctx, cancel := context.WithTimeout(pub.t.Ctx, timeout)
	defer cancel()
	eventually(ctx, pub.nextChange, func() bool {
		pub.mu.Lock()
		defer pub.mu.Unlock()
		answered = slices.DeleteFunc(slices.Clone(sent), func(s *SentMessage) bool { return !s.HasReceipt })
		return len(answered) == len(sent) || pub.streamDone
	})
	return answered
}

// publishUntilConfirmed retries each message until it is confirmed. A timeout ends the case. The event
// names the outage in the failure message.
func (pub *Publisher) publishUntilConfirmed(ms []core.Message, event string) {
	t := pub.t
	more := t.poller(t.Subject.Wait)
	for _, m := range ms {
		for {
			r := pub.PublishAndWait(Outgoing(m)...)[0].Receipt
			if r.Status == frame.ReceiptConfirmed {
				break
			}
			if !more() {
				t.Fatalf("no message could be published within %v after %s: the last receipt was %s%s", t.Subject.Wait, event, receiptName(r.Status), faultSuffix(r.Fault))
			}
		}
	}
}

// MustPublish publishes messages and ends the case unless all are confirmed.
func (pub *Publisher) MustPublish(out ...frame.Outgoing) []*SentMessage {
	all := pub.Publish(out...)
	pub.awaitConfirmed(all)
	return all
}

// awaitConfirmed waits for the receipt of each message, and ends the case unless every
// receipt is CONFIRMED.
func (pub *Publisher) awaitConfirmed(sent []*SentMessage) {
	pub.Await(sent)
	for _, s := range sent {
		if s.Receipt.Status != frame.ReceiptConfirmed {
			pub.t.Fatalf("message %d of %d bytes got the receipt %s, want CONFIRMED: %v", s.ID, len(s.Message.Payload), receiptName(s.Receipt.Status), s.Receipt.Fault)
		}
	}
}

// receiptName formats a receipt status as the protocol spells it.
func receiptName(s frame.ReceiptStatus) string {
	return strings.TrimPrefix(transportpb.ReceiptStatus(s).String(), "RECEIPT_STATUS_")
}

// HalfClose closes the sending side and waits for the plugin to end the stream.
func (pub *Publisher) HalfClose() {
	pub.mu.Lock()
	pub.halfClosed = true
	pub.mu.Unlock()
	pub.sendMu.Lock()
	err := pub.stream.CloseSend()
	pub.sendMu.Unlock()
	if err != nil {
		pub.t.failf(fixStreamOpen, "could not half-close the Publish stream: %v", err)
	}
	if !pub.waitFor(func() bool { return pub.streamDone }) {
		pub.t.abortf(fixHalfClose, "the Publish stream did not end within %v after the host's half-close", pub.t.Subject.Wait)
	}
}

func (pub *Publisher) nextChange() <-chan struct{} {
	pub.mu.Lock()
	defer pub.mu.Unlock()
	return pub.changed
}

func (pub *Publisher) waitFor(ok func() bool) bool {
	ctx, cancel := pub.t.stepContext()
	defer cancel()
	return eventually(ctx, pub.nextChange, func() bool {
		pub.mu.Lock()
		defer pub.mu.Unlock()
		return ok()
	})
}

// Outgoing wraps messages for publishing as application messages.
func Outgoing(ms ...core.Message) []frame.Outgoing {
	out := make([]frame.Outgoing, len(ms))
	for i, m := range ms {
		out[i] = frame.Outgoing{Message: m, Purpose: uint8(transportpb.Purpose_PURPOSE_APPLICATION)}
	}
	return out
}

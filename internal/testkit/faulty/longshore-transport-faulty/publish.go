// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// maxItems and maxFrameHeaders limit a received frame.
	maxItems        = 256
	maxFrameHeaders = 1 << 16
	// maxStalled limits how many messages may wait at the stalled destination.
	maxStalled = 1024
)

// publisher serves the publish stream. readLoop stores messages in its own goroutine,
// while the RPC's goroutine sends receipts.
type publisher struct {
	p        *plugin
	stream   grpc.ServerStream
	behavior *faulty.Behavior
	queues   map[string]*queue // the queues that this publisher has opened; only readLoop uses the map

	mu            sync.Mutex
	changed       *sync.Cond
	outbox        []*pb.Receipt
	sending       bool
	stalledIDs    []uint64       // ids of stalled messages, which have no receipt yet
	pendingWrites []pendingWrite // confirmed messages that the StoreDelay defect has not stored yet
	closed        bool
	halfClosed    bool // the host has closed its side of the stream
	err           error
	lastRead      time.Time
}

func (p *plugin) publish(stream grpc.ServerStream) error {
	s := &publisher{p: p, stream: stream, behavior: p.behavior.Load(), queues: map[string]*queue{}, lastRead: time.Now()}
	s.changed = sync.NewCond(&s.mu)
	p.mu.Lock()
	err := p.requireStateLocked("publish", stateConnected)
	if err == nil && p.activePublisher != nil && !s.behavior.AllowsRepeatedCalls {
		err = asError(fault(conflict, "publish: there is a stream already"))
	}
	if err == nil {
		p.activePublisher = s
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	go s.readLoop()
	err = s.sendLoop()
	p.mu.Lock()
	if p.activePublisher == s {
		p.activePublisher = nil
	}
	p.mu.Unlock()
	return err
}

func (pub *publisher) readLoop() {
	defer func() {
		pub.flush() // store accepted messages even if the stream broke
		for _, q := range pub.queues {
			pub.p.store.release(q)
		}
	}()
	for {
		r := &pb.PublishRequest{}
		err := pub.stream.RecvMsg(r)
		if err == nil {
			err = pub.checkFrame(r)
		}
		var receipts []*pb.Receipt
		if err == nil {
			receipts = pub.storeFrame(r.GetItems())
		}
		pub.mu.Lock()
		pub.lastRead = time.Now()
		pub.outbox = append(pub.outbox, receipts...)
		if errors.Is(err, io.EOF) {
			pub.halfClosed = true
		} else {
			pub.err = err
		}
		pub.changed.Broadcast()
		pub.mu.Unlock()
		if err != nil {
			return
		}
	}
}

func (pub *publisher) checkFrame(r *pb.PublishRequest) error {
	if n := len(r.GetItems()); n > maxItems {
		return asError(fault(invalid, "publish: %d messages in a frame, the limit is %d", n, maxItems))
	}
	headers := 0
	for _, o := range r.GetItems() {
		headers += len(o.GetHeaders())
	}
	if headers > maxFrameHeaders {
		return asError(fault(invalid, "publish: %d headers in a frame, the limit is %d", headers, maxFrameHeaders))
	}
	return nil
}

// sendLoop sends receipts until the stream fails, or the host has half-closed and every
// message is answered.
func (pub *publisher) sendLoop() error {
	for {
		pub.mu.Lock()
		pub.sending = false
		pub.changed.Broadcast()
		for pub.err == nil && len(pub.outbox) == 0 && (!pub.halfClosed || len(pub.stalledIDs) > 0 || pub.behavior.IgnoresHalfClose) {
			pub.changed.Wait()
		}
		out, err := pub.outbox, pub.err
		if len(out) > maxEntries {
			out = out[:maxEntries]
		}
		pub.outbox = pub.outbox[len(out):]
		pub.sending = len(out) > 0
		pub.mu.Unlock()
		if err != nil || len(out) == 0 {
			return err
		}
		if err := pub.stream.SendMsg(&pb.PublishResponse{Receipts: out}); err != nil {
			pub.mu.Lock()
			pub.sending, pub.err = false, err
			pub.mu.Unlock()
			return err
		}
	}
}

// close sends receipts for all accepted messages. Messages that are still stalled at
// the deadline get the status UNKNOWN.
func (pub *publisher) close(deadline time.Time) {
	pub.waitIdle(deadline)
	pub.flush()
	pub.mu.Lock()
	pub.closed = true
	hasStalled := len(pub.stalledIDs) > 0 && pub.err == nil
	pub.mu.Unlock()
	if hasStalled {
		select {
		case <-pub.stream.Context().Done():
		case <-timerUntil(deadline):
		}
	}
	pub.mu.Lock()
	for _, id := range pub.stalledIDs {
		pub.outbox = append(pub.outbox, &pb.Receipt{Id: id, Status: pb.ReceiptStatus_RECEIPT_STATUS_UNKNOWN,
			Fault: transientFault(timedOut, "publish: the destination does not answer")})
	}
	pub.stalledIDs = nil
	pub.changed.Broadcast()
	pub.mu.Unlock()
	waitQuiet(deadline.Add(quietPeriod), func() time.Time {
		pub.mu.Lock()
		defer pub.mu.Unlock()
		if pub.err != nil || len(pub.outbox) == 0 && !pub.sending {
			return time.Time{}
		}
		return time.Now()
	})
}

// waitIdle waits until the frames that the host has already sent are read, or until the
// deadline.
func (pub *publisher) waitIdle(deadline time.Time) {
	waitQuiet(deadline, func() time.Time {
		pub.mu.Lock()
		defer pub.mu.Unlock()
		if pub.halfClosed || pub.err != nil {
			return time.Time{}
		}
		return pub.lastRead
	})
}

func timerUntil(deadline time.Time) <-chan time.Time { return time.NewTimer(time.Until(deadline)).C }

// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// plugin is a scripted plugin with one subscription and one publish stream. It tracks which deliveries are
// unsettled, and records the host's protocol violations.
type plugin struct {
	link.Server

	// These fields script the plugin. Set them before the streams open.
	answer  func(v frame.VerdictRun) (frame.SettleStatus, *core.Fault) // returns the result of a verdict; if nil, all succeed
	receipt func(o *frame.Outgoing, n int) (frame.Receipt, bool)       // returns a receipt, or false for none; if nil, all are confirmed
	looped  bool                                                       // messages published to "own" are delivered again
	onSeek  func(p *plugin, to *transportpb.Seek)                      // handles a seek with mu held; defaults to applySeek
	noEnd   bool                                                       // the plugin ignores a Stop request
	mute    bool                                                       // the plugin applies verdicts but sends no results
	deaf    chan struct{}                                              // the plugin reads no requests until this channel is closed
	caps    []core.Capabilities                                        // the capabilities of each profile
	paced   bool                                                       // the window is automatic, so deliver waits for credit
	lag     func() time.Duration                                       // delays the answers to each request

	mu         sync.Mutex
	ownedFor   time.Duration    // how long ConfirmOwnership confirms; if initially 0, ownership is not checked
	backlog    []frame.Delivery // the deliveries that wait for credit
	down       chan frame.SubscribeResponse
	receipts   chan frame.Receipt
	next       uint64
	owed       map[uint64]uint64 // the size of each unsettled delivery, by ID
	settled    map[uint64]frame.VerdictRun
	items      map[uint64]frame.Delivery
	verdicts   []frame.VerdictRun
	published  []published
	credit     frame.Credit
	stops      int
	halfCloses int
	seeks      int
	violations []string
}

// published is a message that the host has published.
type published struct {
	core.Message
	purpose transportpb.Purpose
	carry   string
	after   time.Duration
	dedup   string
}

func newPlugin() *plugin {
	return &plugin{
		down:     make(chan frame.SubscribeResponse, 1024),
		receipts: make(chan frame.Receipt, 1<<16),
		owed:     make(map[uint64]uint64),
		settled:  make(map[uint64]frame.VerdictRun),
		items:    make(map[uint64]frame.Delivery),
	}
}

// Subscribe serves the subscription stream.
func (p *plugin) Subscribe(s link.ServerSubscribeStream) error {
	done := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		for {
			select {
			case r := <-p.down:
				if s.Send(&r) != nil {
					return
				}
			case <-done:
				return
			case <-s.Context().Done():
				return
			}
		}
	})
	defer sending.Wait()
	defer close(done)
	var r frame.SubscribeRequest
	for {
		if err := s.Recv(&r); err != nil {
			if !errors.Is(err, io.EOF) {
				return err
			}
			p.mu.Lock()
			p.halfCloses++
			p.mu.Unlock()
			return nil
		}
		if p.deaf != nil {
			select {
			case <-p.deaf:
			case <-s.Context().Done():
			}
		}
		p.take(&r)
	}
}

func (p *plugin) take(r *frame.SubscribeRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.flush()
	switch {
	case r.Credit != nil:
		p.credit = *r.Credit
	case r.Seek != nil:
		p.seeks++
		p.needNoBacklog("the seek")
		if p.onSeek == nil {
			p.applySeek(r.Seek)
			return
		}
		p.onSeek(p, r.Seek)
	case r.ConfirmOwnership:
		answer := &transportpb.Ownership{ValidFor: int64(p.ownedFor)}
		if p.ownedFor == 0 {
			answer.Fault = &transportpb.Fault{Message: "the broker does not answer"}
		}
		p.respond(frame.SubscribeResponse{Ownership: answer})
	case r.Stop != nil:
		p.stops++
		p.needNoBacklog("shutdown")
		if !p.noEnd {
			p.down <- frame.SubscribeResponse{Ended: &transportpb.Ended{}}
		}
	default:
		var out []frame.SettleResult
		for _, run := range r.Settle {
			for id := run.First; id < run.First+max(run.Count, 1); id++ {
				v := run
				v.First, v.Count = id, 1
				if res := p.settle(v); res.Status != frame.SettleDone || v.WantResult {
					out = append(out, res)
				}
			}
		}
		answers := (frame.SubscribeResponse{Settled: out})
		switch {
		case len(out) == 0 || p.mute:
		case p.lag != nil:
			time.AfterFunc(p.lag(), func() { p.respond(answers) })
		default:
			p.respond(answers)
		}
	}
}

// applySeek voids every unsettled delivery and confirms the seek. The caller holds p.mu.
func (p *plugin) applySeek(to *transportpb.Seek) {
	for id := range p.owed {
		delete(p.owed, id)
		back := to.GetKind() == transportpb.PositionKind_POSITION_KIND_BEGINNING
		p.down <- frame.SubscribeResponse{Void: &transportpb.Void{First: id, Count: 1, Returns: back}}
	}
	p.down <- frame.SubscribeResponse{Sought: &transportpb.Sought{Next: p.next + 1}}
}

// settle carries out one verdict.
func (p *plugin) settle(v frame.VerdictRun) frame.SettleResult {
	res := frame.SettleResult{First: v.First, Count: 1, Status: frame.SettleDone}
	if v.First == 0 {
		res.Status = frame.SettleStale
		return res
	}
	p.verdicts = append(p.verdicts, v)
	if p.answer != nil {
		res.Status, res.Fault = p.answer(v)
	}
	if v.Kind == core.VerdictExtend {
		return res
	}
	if _, owed := p.owed[v.First]; !owed {
		if before, twice := p.settled[v.First]; twice {
			p.violations = append(p.violations, fmt.Sprintf("delivery %d settled by %v after %v", v.First, v.Kind, before.Kind))
		}
		res.Status = frame.SettleStale
		return res
	}
	delete(p.owed, v.First)
	if res.Status != frame.SettleDone {
		v.Kind = core.VerdictUnspecified // the verdict had no effect
	}
	p.settled[v.First] = v
	return res
}

// Publish serves the publish stream.
func (p *plugin) Publish(s link.ServerPublishStream) error {
	done := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		for {
			select {
			case r := <-p.receipts:
				if s.Send([]frame.Receipt{r}) != nil {
					return
				}
			case <-done:
				for {
					select {
					case r := <-p.receipts:
						if s.Send([]frame.Receipt{r}) != nil {
							return
						}
					default:
						return
					}
				}
			case <-s.Context().Done():
				return
			}
		}
	})
	defer sending.Wait()
	defer close(done)
	for {
		f, err := s.Recv()
		if err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		p.mu.Lock()
		for i := range f.Items {
			p.sent(&f.Items[i])
		}
		p.mu.Unlock()
		f.Release()
	}
}

func (p *plugin) sent(o *frame.Outgoing) {
	p.published = append(p.published, published{
		Message: o.Message.Clone(), purpose: transportpb.Purpose(o.Purpose), carry: string(o.Carry),
		after: o.DeliverAfter, dedup: o.DedupID,
	})
	r, ok := frame.Receipt{Status: frame.ReceiptConfirmed}, true
	if p.receipt != nil {
		r, ok = p.receipt(o, len(p.published))
	}
	if p.looped && r.Status == frame.ReceiptConfirmed && o.Message.Name == "own" {
		p.offer(frame.Delivery{Message: o.Message.Clone()})
	}
	if ok {
		r.ID = o.ID
		p.receipts <- r
	}
}

// deliver assigns IDs to the items and sends them as one frame. With an automatic window, items beyond
// the credit are sent later.
func (p *plugin) deliver(items ...frame.Delivery) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.offer(items...)
}

// deliverWithinCredit delivers up to n messages from next. It holds the lock from reading the credit to
// using it, because the host can lower an automatic window at any time.
func (p *plugin) deliverWithinCredit(n int, next func() frame.Delivery) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var items []frame.Delivery
	for range min(n, int(p.credit.Messages)-len(p.owed)) {
		items = append(items, next())
	}
	if len(items) > 0 {
		p.offer(items...)
	}
}

func (p *plugin) offer(items ...frame.Delivery) {
	if !p.paced {
		p.push(items...)
		return
	}
	p.backlog = append(p.backlog, items...)
	p.flush()
}

// flush sends as much of the backlog as the credit allows. p.mu is held.
func (p *plugin) flush() {
	if n := min(len(p.backlog), int(p.credit.Messages)-len(p.owed)); n > 0 {
		p.push(p.backlog[:n]...)
		p.backlog = p.backlog[n:]
	}
}

// needNoBacklog records a violation if messages still wait for credit. The test could otherwise pass
// only because the host never saw them. The caller holds p.mu.
func (p *plugin) needNoBacklog(event string) {
	if n := len(p.backlog); n > 0 {
		p.backlog = nil
		p.violations = append(p.violations, fmt.Sprintf("%d messages had no credit before %s; pass fixedWindow to newFixture", n, event))
	}
}

func (p *plugin) push(items ...frame.Delivery) *frame.Deliveries {
	d := frame.DeliveriesOf(len(items))
	for _, item := range items {
		p.next++
		item.ID = p.next
		item.Attempt = nativeAttempt(p.caps, &item)
		p.items[item.ID] = item
		p.owed[item.ID] = uint64(frame.Weight(&item.Message))
		d.Items = append(d.Items, item)
	}
	if n := uint64(len(p.owed)); p.credit.Messages > 0 && n > p.credit.Messages {
		p.violations = append(p.violations, fmt.Sprintf("%d deliveries are owed a verdict, the window is %d", n, p.credit.Messages))
	}
	p.down <- frame.SubscribeResponse{Deliveries: d}
	return d
}

// nativeAttempt returns the item's attempt number, which defaults to 1 if its source counts deliveries.
func nativeAttempt(caps []core.Capabilities, item *frame.Delivery) uint32 {
	if item.Attempt == 0 && int(item.Profile) < len(caps) && caps[item.Profile].Counts == core.CountNative {
		return 1
	}
	return item.Attempt
}

// void tells the host that deliveries can no longer be settled.
func (p *plugin) void(v *transportpb.Void) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.needNoBacklog("the void")
	for id := range p.owed {
		if v.GetAll() || id >= v.GetFirst() && id < v.GetFirst()+v.GetCount() {
			delete(p.owed, id)
		}
	}
	p.down <- frame.SubscribeResponse{Void: v}
}

func (p *plugin) respond(r frame.SubscribeResponse) { p.down <- r }

// kinds returns the kind of each verdict received so far.
func (p *plugin) kinds() []core.VerdictKind {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []core.VerdictKind
	for _, v := range p.verdicts {
		out = append(out, v.Kind)
	}
	return out
}

func (p *plugin) outgoing() []published {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]published(nil), p.published...)
}

func (p *plugin) unsettled() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.owed)
}

// generation is one run of a plugin.
type generation struct {
	p      *plugin
	link   *link.LocalLink
	cancel context.CancelFunc // cancels the subscription stream
}

// end breaks the link and waits for the plugin's goroutines.
func (l *generation) end() {
	l.link.Break(io.ErrUnexpectedEOF)
	_ = l.link.Wait(context.Background())
}

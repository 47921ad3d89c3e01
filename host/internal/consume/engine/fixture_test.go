// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// The kinds of source, named as in the settlement table, and the capabilities of a durable destination.
//   - A acks, requeues and rejects single messages.
//   - C is like A, and also counts deliveries.
//   - M can only ack, and redelivers when its session resumes.
//   - U has no acks, and never redelivers.
var (
	kinds  = outcometable.Kinds()
	kindA  = outcometable.Kinds()["A"]
	kindC  = outcometable.Kinds()["C"]
	kindM  = outcometable.Kinds()["M"]
	kindU  = outcometable.Kinds()["U"]
	stored = outcometable.DefaultPublishing()
)

func open(name string, caps core.Publishing) fate.Route {
	return fate.Route{To: core.Destination{Endpoint: "in", Name: name}, Caps: caps, State: fate.RouteOpen, Own: true}
}

// observed is a settlement plan, with the steps that the host executed.
type observed struct {
	c     fate.Case
	plan  fate.Plan
	trace []fate.Done
}

func (o observed) String() string {
	return fate.Path(o.trace).Text(fate.Names{Retry: "own", Dead: "q"})
}

// fixture is a consumer on a scripted plugin. Its endpoint "in" also receives the retry copies.
type fixture struct {
	t        *testing.T
	p        *plugin
	now      *generation
	gen      uint64
	consumer *Consumer
	box      *publish.Window
	boxes    map[string]*publish.Window
	waiting  *copies.Scheduler
	feeder   *local.Feeder // nil without a journal, like guard
	guard    *crash.Guard
	logs     *logs
	caps     []core.Capabilities

	mu       sync.Mutex
	ran      int // the number of messages that have reached the handler
	finished []settlement.Finished

	plans  []observed
	broken []error
	failed []error
}

// setup holds the options that a test can change before the consumer is created.
type setup struct {
	o        Options
	waiting  copies.Options
	box      publish.Options
	journal  *journal
	caps     []core.Capabilities
	plugin   func(p *plugin)
	observed bool // record every plan and settlement
	fixed    bool // use the largest window instead of the automatic one
}

// observe records every plan and settlement. Like a hook, it turns off the fast ack path.
func observe(s *setup) { s.observed = true }

// fixedWindow replaces the automatic window with the largest one. It is for tests that
// need deliveries to be queued in the host before any handler has returned.
func fixedWindow(s *setup) { s.fixed = true }

// newFixture returns a consumer with a plugin attached and credit granted. By default it has the automatic
// window and the fast ack path, as a user's subscription does. Call it in a synctest bubble.
func newFixture(t *testing.T, caps core.Capabilities, handle func(*settlement.Delivery) settlement.HandlerResult, change ...func(*setup)) *fixture {
	t.Helper()
	b := &fixture{t: t, logs: &logs{}}
	log := slog.New(slog.NewJSONHandler(b.logs, &slog.HandlerOptions{Level: &b.logs.level}))
	s := setup{caps: []core.Capabilities{caps}}
	s.o = Options{
		Endpoint: "in", Subscription: "jobs", Clock: clock.New(),
		Broken: func(_ uint64, cause error) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.broken = append(b.broken, cause)
		},
	}
	s.o.Handle = func(_ context.Context, d *settlement.Delivery) settlement.HandlerResult { return handle(d) }
	s.o.RetryTo = open("own", stored)
	s.o.Failed = func(err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.failed = append(b.failed, err)
	}
	s.waiting.Logger = log
	s.box = publish.Options{Endpoint: "in"}
	for _, f := range change {
		f(&s)
	}
	if s.fixed {
		s.o.Window = UsualWindow(s.o.Window, &s.o.Config)
	}
	b.caps = s.caps
	b.p = newPlugin()
	if s.plugin != nil {
		s.plugin(b.p)
	}
	b.box = publish.New(s.box)
	b.boxes = map[string]*publish.Window{"in": b.box}
	if s.o.PublishWindows == nil {
		s.o.PublishWindows = func(name string) *publish.Window { return b.boxes[name] }
	}
	s.waiting.Clock, s.waiting.PublishWindows, s.waiting.PublishTimeout = s.o.Clock, s.o.PublishWindows, s.o.PublishTimeout
	if s.journal != nil {
		b.addJournal(&s, log)
	}
	s.waiting.Route = func(*copies.Record) fate.Route { return s.o.RetryTo }
	b.waiting = copies.New(s.waiting)
	s.o.Copies = b.waiting
	if s.observed {
		s.o.Observe = func(c *fate.Case, p *fate.Plan, trace []fate.Done) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.plans = append(b.plans, observed{*c, *p, trace})
		}
		b.tally(&s.o)
	}
	b.consumer = NewConsumer(s.o)
	b.attach(b.p)
	if s.journal != nil {
		b.loadJournal()
	}
	b.consumer.Grant()
	t.Cleanup(b.close)
	synctest.Wait()
	return b
}

// attach connects p as the next plugin generation.
func (b *fixture) attach(p *plugin) {
	b.p = p
	p.caps, p.paced = b.caps, b.consumer.o.Window.Messages == 0
	b.gen++
	l := link.Local(p)
	b.now = &generation{p: p, link: l}
	ctx, cancel := context.WithCancel(context.Background())
	sub, err := l.Subscribe(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	pctx, pcancel := context.WithCancel(context.Background())
	pub, err := l.Publish(pctx)
	if err != nil {
		b.t.Fatal(err)
	}
	now := b.now
	now.cancel = cancel
	b.box.Attach(pub, b.gen, pcancel)
	b.consumer.Attach(stream.Attachment{
		Stream: reencoded{sub}, Cancel: func() { now.cancel() }, Profiles: b.caps, Plugin: "fake", Number: b.gen, ConfirmsOwnership: p.ownedFor > 0,
	})
}

// reencoded encodes and decodes deliveries, as the real protocol does. Race builds overwrite the decoded
// buffer on release, which exposes any later use of it.
type reencoded struct{ link.SubscribeStream }

func (s reencoded) Recv(r *frame.SubscribeResponse) error {
	if err := s.SubscribeStream.Recv(r); err != nil || r.Deliveries == nil {
		return err
	}
	var e frame.SubscribeResponseEncoder
	if f := e.Reset(r); f != nil {
		return f
	}
	if !e.Next() {
		return errors.New("nothing to encode")
	}
	slab := frame.Pool{}.Get(e.Size())
	*slab = e.Append((*slab)[:0])
	r.Deliveries.Release()
	*r = frame.SubscribeResponse{}
	return frame.DecodeSubscribeResponse(slab, r)
}

// crash simulates the death of the plugin's process.
func (b *fixture) crash() {
	b.p.mu.Lock()
	if n := len(b.p.backlog); n > 0 {
		b.t.Errorf("%d messages had no credit before the crash; pass fixedWindow to newFixture", n)
	}
	b.p.mu.Unlock()
	b.now.end()
	b.consumer.Detach(&link.LostError{})
	b.box.Detach(&link.LostError{})
}

func (b *fixture) close() {
	b.feeder.Close(context.Background())
	b.guard.Close(context.Background())
	if err := b.consumer.Close(context.Background()); err != nil {
		b.t.Error(err)
	}
	b.box.Close()
	b.waiting.Close(context.Background())
	b.consumer.o.Clock.Close()
	b.now.end()
	b.p.mu.Lock()
	defer b.p.mu.Unlock()
	b.p.needNoBacklog("the end of the test")
	for _, text := range b.p.violations {
		b.t.Error(text)
	}
	c := b.consumer.Counters()
	if c.InWork != 0 {
		b.t.Errorf("%d deliveries are still in flight after Close: %+v", c.InWork, c)
	}
	if b.consumer.o.Finished != nil {
		b.checkTally(c)
	}
}

// stop shuts the consumer down as the host does. It returns the abandoned work, the lost copies and the
// number of missing receipts.
func (b *fixture) stop(ctx context.Context) (settlement.Abandoned, []copies.Count, int) {
	b.feeder.Stop()
	b.waiting.Stop(ctx)
	b.consumer.StopIntake()
	left := b.consumer.Drain(ctx, NewPeers(1))
	lost := b.waiting.Drain(ctx)
	return left, lost, b.box.Drain(ctx)
}

// observed returns the settlement plans that the host has executed so far.
func (b *fixture) observed() []observed {
	if b.consumer.o.Observe == nil {
		b.t.Fatal("no plans were recorded; pass observe to newFixture")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]observed(nil), b.plans...)
}

// message returns a delivery. headers alternates names and values.
func message(payload string, headers ...string) frame.Delivery {
	d := frame.Delivery{Message: core.Message{Name: "own", Payload: []byte(payload)}}
	for i := 0; i+1 < len(headers); i += 2 {
		d.Message.Headers = append(d.Message.Headers, core.Header{Name: headers[i], Value: []byte(headers[i+1])})
	}
	return d
}

func returning(o core.Outcome) func(*settlement.Delivery) settlement.HandlerResult {
	return func(*settlement.Delivery) settlement.HandlerResult { return settlement.HandlerResult{Outcome: o} }
}

func retryNow() core.Outcome { return core.Outcome{Kind: core.OutcomeRetry} }

func later(d time.Duration) core.Outcome {
	return core.Outcome{Kind: core.OutcomeRetryAfter, After: d}
}

var acks = returning(core.Outcome{Kind: core.OutcomeAck})

// logs collects JSON log records.
type logs struct {
	mu    sync.Mutex
	buf   bytes.Buffer
	level slog.LevelVar
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

// lines returns the records with the given code, or all records if code is empty.
func (l *logs) lines(code string) []map[string]any {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []map[string]any
	for _, line := range bytes.Split(l.buf.Bytes(), []byte("\n")) {
		var r map[string]any
		if json.Unmarshal(line, &r) == nil && (code == "" || r["code"] == code) {
			out = append(out, r)
		}
	}
	return out
}

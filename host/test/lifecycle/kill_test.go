// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// These constants set the load of TestKillsUnderLoad.
const (
	killMessages = 1_500
	kills        = 8
	window       = 64 // applies only to the source without acks
)

// TestKillsUnderLoad repeatedly sends SIGKILL to the plugin while handlers return every kind of outcome.
// No message may be lost if the source declares that it redelivers unacked messages.
func TestKillsUnderLoad(t *testing.T) {
	dir := tempdir.ForPlugins(t) // shared by all subtests
	t.Cleanup(func() { (&rig.Processes{Dir: dir}).NothingLeft(t) })
	for name, l := range map[string]*killLoad{
		"queue":                                       {source: settings.Queue()},
		"queue with copies":                           {source: settings.Queue(), route: byCopy},
		"counting topic":                              {source: settings.CountingTopic(), route: byNack},
		"persistent session":                          {source: settings.Session()},
		"stream without acks":                         {source: settings.Stream()},
		"queue with stored dead letters":              {source: settings.Queue(), stores: true},
		"queue with workers and keys":                 {source: settings.Queue(), keys: true},
		"counting queue in batches without a journal": {source: settings.CountingQueue(), route: byNack, batches: true, noJournal: true},
		"stream in batches by keys with copies":       {source: settings.Stream(), route: byCopy, keys: true, batches: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l.Processes, l.runs, l.done = rig.OpenProcesses(t, dir), make(map[string]int), make(map[string]string)
			l.run(t)
		})
	}
}

type retryRoute string

const (
	byLocalRetry retryRoute = ""
	byCopy       retryRoute = "copies"
	byNack       retryRoute = "nacks"
)

// killLoad is one run of TestKillsUnderLoad.
type killLoad struct {
	*rig.Processes
	store  *rig.LetterStore // nil without a journal
	source core.Capabilities
	route  retryRoute

	noJournal bool
	stores    bool // dead letters go to the journal instead of a queue

	keys, batches bool // if keys is set, four workers run and messages are ordered by key

	mu   sync.Mutex
	runs map[string]int    // handler runs by payload
	done map[string]string // each message's final outcome, by payload
}

// handle chooses the outcome by the payload's last digit.
func (l *killLoad) handle(_ context.Context, m *host.Message[[]byte]) error {
	p := string(m.Value)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs[p]++
	switch kind := p[len(p)-1]; {
	case kind == '0' && m.Attempt() < 3: // fails on every attempt
		return errors.New("always")
	case kind == '0':
		l.done[p] = "spent"
		return errors.New("always")
	case kind == '1' && m.Attempt() == 1:
		return host.Retry(nil)
	case kind == '2' && m.Attempt() == 1:
		return host.RetryAfter(5*time.Millisecond, nil)
	case kind == '3':
		l.done[p] = "dropped"
		return host.Drop(nil)
	default:
		l.done[p] = "acked"
		return nil
	}
}

// handleAll is a batch handler that calls l.handle for each message.
func (l *killLoad) handleAll(ctx context.Context, ms []*host.Message[[]byte]) []error {
	out := make([]error, len(ms))
	for i, m := range ms {
		out[i] = l.handle(ctx, m)
	}
	return out
}

func (l *killLoad) newService(t *testing.T) *rig.Service {
	opts := []host.Option{
		host.WithStartLimit(waittest.Timeout), host.WithConnectLimit(waittest.Timeout),
		host.WithRestartBackoff(time.Millisecond, 10*time.Millisecond), host.WithBreaker(10*kills, time.Hour),
	}
	if l.noJournal {
		return rig.NewServiceWithoutJournal(opts...)
	}
	l.store = rig.NewLetterStore(t, 0)
	return rig.NewService(t, append(opts, host.WithJournal(l.store.J))...)
}

func (l *killLoad) run(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*waittest.Timeout)
	defer cancel()
	s := l.newService(t)
	in := l.Attach(s.Host, "mem", l.Settings.With("orders", l.source))
	rules := []host.Rule{host.MaxAttempts(3)}
	if !l.noJournal {
		rules = append(rules, rig.Every(time.Millisecond))
	}
	if l.route == byCopy {
		rules = append(rules, host.RetryTo(in.To("orders")))
	}
	if !l.stores {
		rules = append(rules, host.DeadLetterTo(in.To("graves")))
	}
	if l.keys {
		rules = append(rules, host.Workers(4), host.AllowReordering(), host.ByKeyFunc(func(m core.Message) string { return string(m.Payload[4:]) }))
	}
	var options []host.SubscriptionOption
	if l.source.Unsettled == core.UnsettledLost { // this source loses unacked messages, so a fixed window limits the loss
		options = append(options, host.Window(window, 0))
	}
	orders := in.Subscription("orders", options...)
	if l.batches { // the batch size lets four workers hold two batches each within the window
		host.HandleBatch(orders, window/8, 2*time.Millisecond, l.handleAll, rules...)
	} else {
		host.Handle(orders, l.handle, rules...)
	}
	for i := range killMessages {
		l.Publish("orders", memory.Text(fmt.Sprintf("%05d", i)))
	}
	s.Serve(t)
	for n := range kills {
		// Spread the kills over the load, so that the last one happens before the load ends.
		l.Must(t, l.Wait(ctx, "progress", func(v memory.View) bool {
			a := v.Totals("orders")
			return a.Settled()+a.Sent >= (n+1)*killMessages/(kills+5)
		}))
		c, err := l.Client(ctx, "mem")
		l.Must(t, err)
		l.Must(t, c.Kill())
	}
	l.WaitIdle(t, s.Host)
	s.ShutDown(t)
	l.account(t, s)
}

// missing lists the messages that did not reach their expected outcome. If the source counts deliveries, a
// crash uses up an attempt too, so any message may be dead-lettered without a final handler call.
func (l *killLoad) missing() []string {
	deadLetters := l.deadLetters()
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for i := range killMessages {
		p := fmt.Sprintf("%05d", i)
		want := "acked"
		switch p[4] {
		case '0':
			want = "spent"
		case '3':
			want = "dropped"
		}
		ended := l.done[p] == want || l.source.Counts == core.CountNative && deadLetters[p]
		if !ended {
			out = append(out, fmt.Sprintf("%s ended as %q after %d runs, want %q", p, l.done[p], l.runs[p], want))
		}
	}
	return out
}

// deadLetters returns the set of dead-lettered payloads.
func (l *killLoad) deadLetters() map[string]bool {
	deadLetters := make(map[string]bool)
	for _, m := range l.Published("graves") {
		deadLetters[string(m.Payload)] = true
	}
	if l.stores {
		for _, letter := range l.store.Letters() {
			deadLetters[string(letter.Message.Payload)] = true
		}
	}
	return deadLetters
}

// account checks each message's outcome, both at the handler and at the broker.
func (l *killLoad) account(t *testing.T, s *rig.Service) {
	t.Helper()
	missing := l.missing()
	graves, deadLetters := l.Published("graves"), l.deadLetters()
	l.mu.Lock()
	runs := 0
	for _, n := range l.runs {
		runs += n
	}
	l.mu.Unlock()
	a := l.Totals("orders")
	t.Logf("%d messages, %d kills: %d missing, %d handler runs, %d dead letters of %d messages; broker: %v",
		killMessages, kills, len(missing), runs, len(graves), len(deadLetters), a)
	if copied := a.Published > killMessages; copied != (l.route == byCopy) {
		t.Errorf("the queue got %d messages, want copies only on their route", a.Published)
	}
	// A nacked message is delivered again, but a local retry is not. Three in ten messages are retried.
	if l.route == byNack && a.Deliveries < killMessages*13/10 {
		t.Errorf("got %d deliveries, want one for each retry", a.Deliveries)
	}
	if l.source.Unsettled == core.UnsettledLost {
		// This transport never reads beyond its window. So each kill loses at most one window of deliveries in
		// transit, and one window of unconfirmed retry copies.
		handled, limit := runs, kills*2*window
		if l.route == byLocalRetry {
			handled, limit = len(l.runs), kills*window
		}
		if lost := a.Sent - handled; lost > kills*window {
			t.Errorf("%d deliveries did not reach a handler, more than %d", lost, kills*window)
		}
		if len(missing) > limit {
			t.Errorf("%d are missing, more than %d", len(missing), limit)
		}
		return
	}
	if len(missing) > 0 {
		t.Errorf("%d are missing, such as %v", len(missing), missing[:min(3, len(missing))])
	}
	if want := killMessages / 10; len(deadLetters) < want || len(deadLetters) > want && l.source.Counts == core.CountNone {
		t.Errorf("%d messages have a dead letter, want %d", len(deadLetters), want)
	}
	if a.Lost > 0 {
		t.Errorf("the broker lost %d", a.Lost)
	}
	if lines := s.Log.Lines("code=L-LOST"); len(lines) > 0 {
		t.Errorf("the host logged lost messages: %v", lines[:min(3, len(lines))])
	}
}

// While the plugin is killed repeatedly, every confirmed publish arrives exactly once,
// and a publish reported as unsent never arrives.
func TestPublishesOverKills(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond), host.WithBreaker(100, time.Minute))
	mem := b.Attach(s.Host, "mem", b.Settings)
	p := host.To[[]byte](s.Host, mem.To("out"), host.OrderedReceipts(), host.InFlight(64, 1<<20))
	s.Serve(t)
	var confirmed sync.Map
	var sure, unsent atomic.Int64
	stop := make(chan struct{})
	var all sync.WaitGroup
	for g := range 4 {
		all.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				text := fmt.Sprint(g, "-", i)
				var err error
				if g%2 == 0 {
					_, err = p.Publish(b.Ctx, []byte(text))
				} else {
					var q *host.Pending
					if q, err = p.PublishAsync(b.Ctx, []byte(text)); err == nil {
						_, err = q.Receipt(b.Ctx)
					}
				}
				var e *host.PublishError
				switch {
				case err == nil:
					sure.Add(1)
					confirmed.Store(text, true)
				case !errors.As(err, &e):
					t.Errorf("got %v", err)
				case !e.MaybeSent:
					unsent.Add(1)
					confirmed.Store(text, false)
					time.Sleep(time.Millisecond)
				}
			}
		})
	}
	for range 5 {
		c, err := b.Client(b.Ctx, "mem")
		b.Must(t, err)
		before := sure.Load()
		waittest.Until(t, "publishes are confirmed", func() bool { return sure.Load() > before+50 })
		b.Must(t, c.Kill())
	}
	close(stop)
	all.Wait()
	arrived := make(map[string]int)
	for _, m := range b.Published("out") {
		arrived[string(m.Payload)]++
	}
	confirmed.Range(func(text, ok any) bool {
		want := 0
		if ok == true {
			want = 1
		}
		if n := arrived[text.(string)]; n != want {
			t.Errorf("%v arrived %d times, want %d", text, n, want)
		}
		return true
	})
	t.Logf("%d confirmed, %d unsent, %d arrived", sure.Load(), unsent.Load(), len(arrived))
}

// Each handler publishes to two endpoints with PublishWith, while both plugins are killed repeatedly.
// Every delivery is acked in the end, and both of its messages arrive at least once.
func TestPublishWithSurvivesKills(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond), host.WithBreaker(100, time.Minute))
	in := b.Attach(s.Host, "in", b.Settings.With("orders", settings.Queue()))
	other := b.Attach(s.Host, "other", b.Settings)
	here, there := host.To[[]byte](s.Host, in.To("here")), host.To[[]byte](s.Host, other.To("there"))
	var handled atomic.Int64
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		handled.Add(1)
		if err := here.PublishWith(m, m.Value); err != nil {
			return err
		}
		return there.PublishWith(m, m.Value)
	}, host.Publishes(here, there), host.Backoff(host.Constant(5*time.Millisecond)))
	const n = 2000
	var want sync.Map
	for i := range n {
		text := strings.Repeat("x", i%50) + string(rune('0'+i%10)) + time.Duration(i).String()
		want.Store(text, true)
		b.Publish("orders", memory.Text(text))
	}
	s.Serve(t)
	for i := range 6 {
		c, err := b.Client(b.Ctx, []string{"in", "other"}[i%2])
		b.Must(t, err)
		before := handled.Load()
		if err := b.Wait(b.Ctx, "some are handled", func(v memory.View) bool {
			a := v.Totals("orders")
			return handled.Load() > before+100 || a.Queued+a.Outstanding == 0
		}); err != nil {
			t.Fatal(err)
		}
		b.Must(t, c.Kill())
	}
	b.Must(t, b.Wait(b.Ctx, "all is settled", func(v memory.View) bool {
		a := v.Totals("orders")
		return a.Queued == 0 && a.Outstanding == 0
	}))
	if a := b.Totals("orders"); a.Lost != 0 || a.Rejected != 0 {
		t.Errorf("broker totals: %v", a)
	}
	for _, queue := range []string{"here", "there"} {
		came := make(map[string]bool)
		for _, m := range b.Published(queue) {
			came[string(m.Payload)] = true
		}
		want.Range(func(text, _ any) bool {
			if !came[text.(string)] {
				t.Errorf("%v did not arrive at %s", text, queue)
			}
			return true
		})
	}
}

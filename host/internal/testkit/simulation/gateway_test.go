// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	firstReadingAt  = time.Second
	gatewayAttempts = 3
	// commitTime is how long a write to the gateway's journal takes.
	commitTime = 5 * time.Millisecond
)

// gateway is one run of a host that reads a local broker and forwards over an unreliable uplink.
type gateway struct {
	gatewayPlan
	began    time.Time
	db       *memjournal.Database
	readings []*reading

	mu       sync.Mutex // also guards the readings; never held during a call to the host or the database
	source   localBroker
	arrivals []arrival // the publishes that the remote broker has accepted
	stores   int       // the number of entries ever added to the journal
	offline  *offline  // nil while the uplink's plugin has a connection
	events   []history.Event
	problems map[check][]problem
}

// reading is one sensor message, and what has happened to it.
type reading struct {
	number                         int
	topic                          string
	failsOnce, forbidden, breaking bool

	runs, failures int
	attemptsUsed   int
	dropped        bool
	deadLettered   bool
	entries        int // how many journal entries the message has now
	storedAs       int // the order in which the message was stored in the journal: 1 for the first
	wasClaimed     bool
	awaits         bool // its journal entry has Awaits set, unless it was stored while in flight on a slow link
	confirmedAt    time.Duration

	// Counts of the faults that allow duplicates or extra work.
	resends     int // the message arrived, but a fault lost the receipt
	twins       int // a kill left the message in both the journal and the source
	suspicions  int // a connection broke with the message in flight, before any publish was confirmed
	retryAccess int // reads and writes of its journal entry that an ordinary retry explains
}

func (r *reading) name() string { return fmt.Sprint("m", r.number) }

// isGood reports whether the remote broker accepts the message.
func (r *reading) isGood() bool { return !r.forbidden && !r.breaking }

func (g *gateway) encode(r *reading) core.Message {
	return core.Message{Name: r.topic, Payload: fmt.Appendf(nil, "%-*d", g.Size, r.number)}
}

func (g *gateway) readingIn(payload []byte) *reading {
	digits, _, _ := bytes.Cut(payload, []byte(" "))
	number, err := strconv.Atoi(string(digits))
	if err != nil {
		panic(err)
	}
	return g.readings[number]
}

// runGateway carries out a plan and checks the result. It must run in a synctest bubble.
func runGateway(p gatewayPlan) *gateway {
	g := &gateway{gatewayPlan: p, began: time.Now(), db: memjournal.New(), problems: map[check][]problem{}}
	for i := range p.Messages {
		r := &reading{
			number: i, topic: fmt.Sprint("sensors/", i%p.Topics),
			failsOnce: slices.Contains(p.FailOnce, i), forbidden: slices.Contains(p.Forbidden, i), breaking: slices.Contains(p.Breaking, i),
		}
		if r.forbidden {
			r.topic = "sensors/forbidden"
		}
		g.readings = append(g.readings, r)
	}
	g.db.Watch(g.journalChanged)

	var input sync.WaitGroup
	input.Go(g.publish)
	running := g.start()
	for _, s := range p.Stops {
		time.Sleep(s.At - g.now())
		running.stop(s.Kill)
		time.Sleep(restartDelay)
		running = g.start()
	}
	input.Wait()
	for _, c := range p.Cuts {
		time.Sleep(c.end() - g.now())
	}
	g.awaitIdle()
	running.stop(false)
	time.Sleep(time.Hour) // let the timers of killed hosts expire, so that any remaining goroutine is a leak
	g.checkResult()
	return g
}

func (g *gateway) now() time.Duration { return time.Since(g.began) }

func (g *gateway) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

// note adds an event to the history. r may be nil. The caller holds g.mu.
func (g *gateway) note(r *reading, text string) {
	e := history.Event{Kind: history.Note, At: g.now(), Text: text}
	if r != nil {
		e.Message = r.name()
	}
	g.events = append(g.events, e)
}

// awaitIdle waits until the source and the journal are empty. It allows a round trip for each message.
func (g *gateway) awaitIdle() {
	deadline := g.now() + settleLimit + time.Duration(g.Messages)*(g.transferTime()+2*g.Latency)
	for busy := true; busy && g.now() < deadline; {
		time.Sleep(pollInterval)
		g.locked(func() {
			busy = len(g.source.queued)+len(g.source.unacked) > 0 ||
				slices.ContainsFunc(g.readings, func(r *reading) bool { return r.entries > 0 })
		})
	}
}

// gatewayProcess is one run of the gateway's host with its two plugins.
type gatewayProcess struct {
	g         *gateway
	host      *host.Host
	journal   *memjournal.Journal
	publisher *host.Publisher[[]byte] // used only if Output is "with-name"

	life     context.Context // done once the process has exited or was killed
	die      context.CancelFunc
	running  context.Context // done once its shutdown has begun
	shutDown context.CancelFunc
	exited   chan struct{}
}

func (g *gateway) start() *gatewayProcess {
	p := &gatewayProcess{g: g, exited: make(chan struct{})}
	p.life, p.die = context.WithCancel(context.Background())
	p.running, p.shutDown = context.WithCancel(p.life)
	p.journal = g.db.Open("gateway", func(_ context.Context, call memjournal.Call, transact func()) error {
		transact()
		if call == memjournal.CallWriteLocal {
			time.Sleep(commitTime)
		}
		return nil
	})
	p.declare()
	g.locked(func() { g.note(nil, "the host starts") })
	go func() {
		defer close(p.exited)
		err := p.host.Run(p.running)
		if p.running.Err() == nil {
			g.locked(func() { g.fail(checkLoss, nil, "the host stopped by itself: %v", err) })
		}
	}()
	return p
}

func (p *gatewayProcess) declare() {
	g := p.g
	options := []host.Option{host.WithLogger(slog.New(slog.NewTextHandler(p, nil))), host.WithMemoryBudget(g.Budget)}
	if g.NoJournal {
		options = append(options, host.WithDefaults(host.LocalRetries()))
	} else {
		options = append(options, host.WithServiceDefaults(), host.WithJournal(attemptWatcher{p.journal.Alone(), g}))
	}
	p.host = host.New(options...)
	local := p.host.Endpoint("local", host.Plugin{InProcess: gatewayPlugin{p.connectLocal}}, nil)
	remote := p.host.Endpoint("uplink", host.Plugin{InProcess: gatewayPlugin{p.connectUplink}, Optional: true}, nil)
	rules := []host.Rule{host.Workers(g.Workers), host.MaxAttempts(gatewayAttempts)}
	if g.KeepOrder {
		rules = append(rules, host.ByKeyFunc(func(m core.Message) string { return m.Name }), host.KeepOrder())
	}
	switch g.Output {
	case "forward":
		rules = append(rules, host.Forward(remote.To("site")))
	case "template":
		rules = append(rules, host.ForwardWith(remote.To("site/{name}"), host.Forwarding{Template: true}))
	case "with-name":
		p.publisher = host.To[[]byte](p.host, remote.To("site"))
		rules = append(rules, host.Publishes(p.publisher))
	}
	var window []host.SubscriptionOption
	if g.Prefetch > 0 {
		window = append(window, host.Window(g.Prefetch, 1<<20))
	}
	host.Handle(local.Subscription("sensors/#", window...), p.handle, rules...)
}

func (p *gatewayProcess) handle(_ context.Context, m *host.Message[[]byte]) error {
	r := p.g.readingIn(m.Value)
	if err := p.recordRun(r, int(m.Attempt())); err != nil || p.publisher == nil {
		return err
	}
	return p.publisher.PublishWith(m, m.Value, host.WithName("site/"+r.topic))
}

// recordRun returns the result of a handler run.
func (p *gatewayProcess) recordRun(r *reading, attempt int) error {
	g := p.g
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := p.life.Err(); err != nil {
		return err
	}
	r.runs++
	r.attemptsUsed = max(r.attemptsUsed, attempt-1)
	if r.failsOnce && r.runs == 1 {
		r.failures++
		g.excuseRetry(r)
		g.note(r, "fails in its handler")
		return errHandler
	}
	g.note(r, fmt.Sprint("runs attempt ", attempt))
	return nil
}

// Write adds a line of the host's log to the history.
func (p *gatewayProcess) Write(line []byte) (int, error) {
	if *showHistory && p.life.Err() == nil {
		_, withoutTime, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		p.g.locked(func() { p.g.note(nil, withoutTime) })
	}
	return len(line), nil
}

// stop ends the process. The goroutines of a killed host are cut off from everything, and exit by themselves.
func (p *gatewayProcess) stop(kill bool) {
	g := p.g
	if !kill {
		g.locked(func() { g.note(nil, "the host shuts down") })
		p.shutDown()
		<-p.exited
	}
	p.journal.Kill()
	g.locked(func() {
		p.die()
		g.note(nil, "the process ends")
		if kill {
			g.excuseKill()
		}
		g.source.disconnect()
		g.goOffline()
	})
	p.host.Abort()
}

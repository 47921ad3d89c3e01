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
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

const (
	firstReadingAt = time.Second
	// shutdownTimeout is that of host.WithServiceDefaults.
	shutdownTimeout = 20 * time.Second
	// commitTime is how long a write to the gateway's journal takes.
	commitTime = 5 * time.Millisecond
	// slowCommitTime is that of an SD card. It saves CPU time with a long backlog, because the journal scans all
	// entries after each write.
	slowCommitTime = 200 * time.Millisecond
)

// gateway is one run of a service that reads a local broker and forwards over an unreliable uplink.
type gateway struct {
	gatewayPlan
	began    time.Time
	db       *memjournal.Database
	readings []*reading
	replicas []*gatewayReplica
	restarts []history.Span // from each shutdown or kill until the next process starts

	mu       sync.Mutex // also guards the readings and replicas; never held during a call to the host or the database
	arrivals []arrival  // the publishes that the remote broker has accepted
	stores   int        // the number of entries ever added to the journal
	entries  int        // the number of entries in the journal now
	events   []history.Event
	problems map[check][]problem
	catchUp  catchUp
	passed   int // how many of the first readings can no longer be overtaken by mistake

	disturbed bool          // a fault may reorder messages, until the link works and the journal is empty
	drainedAt time.Duration // when a journaled message last got a receipt
	movedAt   time.Duration // when a message was last confirmed, or a fault other than a refusal last delayed them
}

// gatewayReplica is the state of a replica that outlasts its processes.
type gatewayReplica struct {
	name    string
	source  localBroker
	uplink  *uplink  // the plugin of its latest process; nil until one has connected
	offline *offline // nil while the uplink's plugin has a connection
}

// reading is one sensor message, and what has happened to it.
type reading struct {
	number                         int
	name                           string
	topic                          string
	replica                        *gatewayReplica // the one that the source gives it to
	failsOnce, forbidden, breaking bool

	runs, failures int
	attemptsUsed   int
	awaitedWorker  bool // its handler could not start
	publishedAt    time.Duration
	dropped        bool
	acked          bool
	arrived        bool
	deadLettered   bool
	entries        int // how many journal entries the message has now
	storedAs       int // the order in which the message was stored in the journal: 1 for the first
	wasClaimed     bool
	claimedBy      *gatewayReplica // nil while its entry is unclaimed
	awaits         bool            // its journal entry awaits the uplink
	confirmedAt    time.Duration
	refusals       int // the refusals in a row that must each have used an attempt
	refusedAt      time.Duration
	mayBeOvertaken bool // a fault other than slowness struck before it arrived

	// These are about the latest run of a handler that calls Publish.
	posts       int             // how many of its publishes have reached the plugin
	metOutageIn *gatewayProcess // the process in which Publish failed for lack of a connection, or nil
	interrupted bool            // it was rerun from the journal, and Publish failed again
	caughtUp    bool            // this run, or an earlier one, had to precede new messages

	// Counts of the faults that allow duplicates or extra work.
	resends     int // the message arrived, but a fault lost the receipt
	twins       int // a kill left the message in both the journal and the source, or in two entries
	releases    int // its publish was pending when Publish failed, or when another replica could claim its entry
	suspicion   int // the total weight of the connections that broke with the message in flight
	retryAccess int // reads and writes of its journal entry that an ordinary retry explains
}

// isGood reports whether the remote broker accepts the message.
func (r *reading) isGood() bool { return !r.forbidden && !r.breaking }

// unfinished reports whether the source or the journal still has a message that was published.
func (r *reading) unfinished() bool { return r.entries > 0 || !r.acked && !r.dropped }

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
	g.events = make([]history.Event, 0, 4*p.Messages)
	for i := range p.Replicas {
		g.replicas = append(g.replicas, &gatewayReplica{name: fmt.Sprint("r", i)})
	}
	for i := range p.Messages {
		r := &reading{
			number: i, name: "m" + strconv.Itoa(i), topic: fmt.Sprint("sensors/", i%p.Topics), replica: g.replicas[i%p.Replicas],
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
	var running []*gatewayProcess
	for _, replica := range g.replicas {
		running = append(running, g.start(replica))
	}
	for _, s := range p.Stops {
		time.Sleep(s.At - g.now())
		running[0].stop(s.Kill)
		time.Sleep(restartDelay)
		running[0] = g.start(g.replicas[0])
		g.restarts = append(g.restarts, history.Span{From: s.At, To: g.now()})
	}
	input.Wait()
	for _, c := range p.Cuts {
		time.Sleep(c.end() - g.now())
	}
	g.awaitIdle()
	for _, process := range running {
		process.stop(false)
	}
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
	g.record(history.Note, r, text)
}

// record is note for any kind of event.
func (g *gateway) record(kind history.Kind, r *reading, text string) {
	e := history.Event{Kind: kind, At: g.now(), Text: text}
	if r != nil {
		e.Message = r.name
	}
	g.events = append(g.events, e)
}

// awaitIdle waits until the source and the journal are empty. It allows a round trip for each message.
func (g *gateway) awaitIdle() {
	deadline := g.now() + settleLimit + time.Duration(g.Messages)*(g.transferTime()+2*g.Latency)
	for busy := true; busy && g.now() < deadline; {
		time.Sleep(pollInterval)
		g.locked(func() { busy = slices.ContainsFunc(g.readings, (*reading).unfinished) })
	}
}

// gatewayProcess is one run of the gateway's host with its two plugins.
type gatewayProcess struct {
	g         *gateway
	replica   *gatewayReplica
	host      *host.Host
	journal   *memjournal.Journal
	publisher *host.Publisher[[]byte] // used only if Output is "with-name" or "publish"

	life     context.Context // done once the process has exited or was killed
	die      context.CancelFunc
	running  context.Context // done once its shutdown has begun
	shutDown context.CancelFunc
	exited   chan struct{}
	// deadline is when the process was killed, or when its shutdown times out. The host must record all
	// earlier receipts. g.mu guards it.
	deadline time.Duration
	// storesAtConnect is gateway.stores at the uplink's latest connect. g.mu guards it.
	storesAtConnect int
}

// note adds an event of this process to the history. r may be nil. The caller holds g.mu.
func (p *gatewayProcess) note(r *reading, text string) {
	if p.g.Replicas > 1 {
		text += " (" + p.replica.name + ")"
	}
	p.g.note(r, text)
}

func (g *gateway) start(replica *gatewayReplica) *gatewayProcess {
	p := &gatewayProcess{g: g, replica: replica, exited: make(chan struct{}), deadline: forever}
	p.life, p.die = context.WithCancel(context.Background())
	p.running, p.shutDown = context.WithCancel(p.life)
	p.journal = g.db.Open(replica.name, func(_ context.Context, call memjournal.Call, transact func()) error {
		transact()
		switch {
		case call != memjournal.CallWriteLocal:
		case g.SlowDisk:
			time.Sleep(slowCommitTime)
		default:
			time.Sleep(commitTime)
		}
		return nil
	})
	p.declare()
	g.locked(func() { p.note(nil, "the host starts") })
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
	switch {
	case g.NoJournal:
	case g.Replicas > 1:
		journal := sharedWatcher{attemptWatcher{p.journal, g}, p.journal.Shared()}
		options = append(options, host.WithJournal(journal))
	default:
		options = append(options, host.WithJournal(attemptWatcher{p.journal.Alone(), g}))
	}
	p.host = host.New(options...)
	local := p.host.Endpoint("local", host.Plugin{InProcess: gatewayPlugin{g.profile(), p.connectLocal}}, nil)
	remote := p.host.Endpoint("uplink", host.Plugin{InProcess: gatewayPlugin{g.profile(), p.connectUplink}, Optional: true}, nil)
	rules := []host.Rule{host.Workers(g.Workers), host.MaxAttempts(g.Attempts)}
	if g.NoJournal {
		rules = append(rules, host.Lossy(), host.LocalRetries(), host.DeadLetterTo(local.To(deadQueue)))
	}
	if g.KeepOrder {
		rules = append(rules, host.ByKeyFunc(func(m core.Message) string { return m.Name }), host.KeepOrder())
	}
	switch g.Output {
	case "forward":
		rules = append(rules, host.Forward(remote.To("site")))
	case "template":
		rules = append(rules, host.Forward(remote.To("site/{name}"), host.ForwardByTemplate()))
	case "with-name", "publish":
		p.publisher = host.To[[]byte](p.host, remote.To("site"))
		rules = append(rules, host.Publishes(p.publisher))
	}
	var window []host.SubscriptionOption
	if g.Prefetch > 0 {
		window = append(window, host.Window(g.Prefetch, 1<<20))
	}
	host.Handle(local.Subscription("sensors/#", window...), p.handle, rules...)
}

func (p *gatewayProcess) handle(ctx context.Context, m *host.Message[[]byte]) error {
	r := p.g.readingIn(m.Value)
	if err := p.recordRun(r, int(m.Attempt())); err != nil {
		return err
	}
	switch g := p.g; {
	case g.Work > 0 && r.number%g.SlowEvery == 0 && !sleep(ctx, g.Work):
		return context.Cause(ctx)
	case p.publisher == nil:
		return nil
	case g.callsPublish():
		return p.callPublish(ctx, r, m.Value)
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
	if !g.workerIsUp() {
		r.awaitedWorker = true
		g.disturb()
		p.note(r, "waits for the worker")
		return &hostlink.HandlerDownError{Reason: "no database", Recovered: g.workerIsUp}
	}
	g.checkCatchUp(r)
	r.runs++
	r.posts, r.metOutageIn = 0, nil
	r.attemptsUsed = max(r.attemptsUsed, attempt-1)
	if r.failsOnce && r.runs == 1 {
		r.failures++
		r.mayBeOvertaken = true
		g.excuseRetry(r)
		p.note(r, "fails in its handler")
		return errHandler
	}
	p.note(r, fmt.Sprint("runs attempt ", attempt))
	return nil
}

func (g *gateway) workerIsUp() bool {
	return g.now() < g.WorkerDown.From || g.now() >= g.WorkerDown.To
}

// Write adds a line of the host's log to the history.
func (p *gatewayProcess) Write(line []byte) (int, error) {
	if *showHistory && p.life.Err() == nil {
		_, withoutTime, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		p.g.locked(func() { p.note(nil, withoutTime) })
	}
	return len(line), nil
}

// stop ends the process. The goroutines of a killed host are cut off from everything, and exit by themselves.
func (p *gatewayProcess) stop(kill bool) {
	g := p.g
	if !kill {
		g.locked(func() {
			p.note(nil, "the host shuts down")
			p.deadline = g.now() + shutdownTimeout
			p.shutDown()
			g.disturb()
		})
		<-p.exited
	}
	p.journal.Kill()
	g.locked(func() {
		p.die()
		p.note(nil, "the process ends")
		if kill {
			p.deadline = g.now()
			g.excuseKill(p.replica)
		}
		g.disturb()
		g.forgetRefusals()
		g.movedAt = g.now()
		p.replica.source.disconnect()
		g.goOffline(p.replica)
	})
	p.host.Abort()
}

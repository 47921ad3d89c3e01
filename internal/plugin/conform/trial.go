// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// Trial is one run of one case. Like testing.T, it records failures and cleans up
// afterwards. Fatalf, Skipf and methods that wait must be called from the case's
// goroutine. Other methods are safe for concurrent use.
type Trial struct {
	Ctx     context.Context // ends when the run is canceled or the case times out
	Info    *PluginInfo
	Subject Subject // with defaults applied
	ID      string  // unique to this trial; replaces {case}
	Dir     string  // temporary directory; replaces {dir}

	Settings    []byte // JSON, with placeholders expanded
	Options     []byte // subscription options, in the same form
	SendOptions []byte // message options, in the same form; may be nil

	options      Options
	started      time.Time
	fix          string // Case.Fix of the running case
	keepsOrder   bool   // Case.KeepsOrder of the running case
	log          *pluginLog
	proxy        *brokerProxy  // nil unless the case is Proxied and Subject.Broker is set
	messageCount atomic.Uint64 // numbers the test messages
	killed       atomic.Bool   // the case has killed a plugin process
	// payloadHashes maps the key of each test message to the SHA-256 of its payload.
	payloadHashes sync.Map
	// lateRemovals is the set of message keys that were acked or rejected after their lease may have expired.
	lateRemovals sync.Map

	mu            sync.Mutex
	failures      []string
	reported      map[string]bool // set of the failure messages and fixes recorded so far
	notes         []string
	skipReason    string
	notApplicable bool // report the skip as NotApplicable instead of NotRun
	processes     []*Process
	generation    uint64
	resume        []byte   // latest resume state, for the next Connect
	cleanups      []func() // run in reverse order
}

// maxFailures limits the failures kept for one case. The first are the most useful.
const maxFailures = 20

// stopTrial is the panic value with which Fatalf and Skipf end a case.
type stopTrial struct{}

// Errorf records a failure with the case's Fix, and lets the case continue. The message
// should say what happened and what was expected.
func (t *Trial) Errorf(format string, args ...any) { t.failf(t.fix, format, args...) }

// Fatalf is like Errorf but ends the case.
func (t *Trial) Fatalf(format string, args ...any) { t.abortf(t.fix, format, args...) }

// failf is like Errorf, but shows the given fix instead of the case's Fix. It is for
// failures that can occur in any case. Repeated messages are dropped, and each fix is
// shown only once.
func (t *Trial) failf(fix, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := fmt.Sprintf(format, args...)
	if t.reported[text] || len(t.failures) >= maxFailures {
		return
	}
	t.reported[text] = true
	if fix != "" && !t.reported[fix] {
		t.reported[fix] = true
		text += ". Fix: " + fix
	}
	t.failures = append(t.failures, text)
}

// abortf is like failf but ends the case.
func (t *Trial) abortf(fix, format string, args ...any) {
	t.failf(fix, format, args...)
	panic(stopTrial{})
}

// Notef adds a note to the result without failing the case.
func (t *Trial) Notef(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if text := fmt.Sprintf(format, args...); len(t.notes) < maxFailures && !slices.Contains(t.notes, text) {
		t.notes = append(t.notes, text)
	}
}

// Skipf ends the case with the status NotRun.
func (t *Trial) Skipf(format string, args ...any) {
	t.mu.Lock()
	t.skipReason = fmt.Sprintf(format, args...)
	t.mu.Unlock()
	panic(stopTrial{})
}

// NotApplicablef ends the case with the status NotApplicable.
func (t *Trial) NotApplicablef(format string, args ...any) {
	t.mu.Lock()
	t.notApplicable = true
	t.mu.Unlock()
	t.Skipf(format, args...)
}

// Failed reports whether the case has recorded a failure.
func (t *Trial) Failed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.failures) > 0
}

func (t *Trial) cleanup(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, f)
}

// stepContext returns a context that times out after Subject.Wait.
func (t *Trial) stepContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Ctx, t.Subject.Wait)
}

// callHook calls one of the subject's hooks. It abandons a hook that is still running Subject.Wait
// after ctx has ended.
func (t *Trial) callHook(ctx context.Context, hook func() error) error {
	result := make(chan error, 1)
	go func() {
		err := errors.New("it ended its goroutine") // this error remains if hook calls runtime.Goexit, as T.Fatal does
		defer func() { result <- err }()
		err = hook()
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	grace := time.NewTimer(t.Subject.Wait)
	defer grace.Stop()
	select {
	case err := <-result:
		return err
	case <-grace.C:
		return errors.New("it did not return after its context ended")
	}
}

// place returns the Place to pass to a Subject callback for the given topic or queue
// name. The process may be nil.
func (t *Trial) place(p *Process, name string) Place {
	at := Place{Name: name, Dir: t.Dir, Settings: t.Settings}
	if p != nil && p.stdio != nil {
		at.Stdin, at.Stdout = p.stdio.in, p.stdio.out
	}
	return at
}

func (t *Trial) expand(text string) string { return Place{Dir: t.Dir}.expander(t.ID)(text) }

// Subscription returns the name that this case subscribes to.
func (t *Trial) Subscription() string { return t.expand(t.Subject.Subscription) }

// Destination returns the name that this case publishes to.
func (t *Trial) Destination() string { return t.expand(t.Subject.Destination) }

func (t *Trial) run(c *Case) {
	t.fix = c.Fix
	t.keepsOrder = c.KeepsOrder
	dir, err := os.MkdirTemp("", "longshore-conform-")
	if err != nil {
		t.failf(fixEnvironment, "create the case's directory: %v", err)
		return
	}
	t.Dir = dir
	t.cleanup(func() { _ = os.RemoveAll(dir) })
	t.runBody(func() { t.prepareAndRun(c) })
}

// runBody calls body, which may end the trial early, and then cleans up.
func (t *Trial) runBody(body func()) {
	defer t.tearDown()
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(stopTrial); !ok {
				t.failf(fixSuite, "internal error in the conformance suite, not in the plugin: %v\n%s", p, debug.Stack())
			}
		}
	}()
	body()
}

func (t *Trial) prepareAndRun(c *Case) {
	if err := t.expandSettings(); err != nil {
		t.abortf(fixEnvironment, "the suite cannot prepare the case: %v", err)
	}
	if !c.SkipsCreate {
		t.mustCreate(c.Names)
	}
	if c.Proxied && t.Subject.Broker != "" {
		t.startProxy()
	}
	timeout := caseTimeoutFactor * t.Subject.Wait
	ctx, cancel := context.WithTimeout(t.Ctx, timeout)
	t.cleanup(cancel)
	defer func() {
		// Fail a case that timed out. After the deadline every wait returns at once, which could look like a pass.
		if isTimeout(ctx.Err()) {
			t.failf(fixCrash, "the case did not end within %v", timeout)
		}
	}()
	t.Ctx, t.started = ctx, time.Now()
	if t.Info.SharedNames {
		t.drainLeftovers()
	}
	c.Run(t)
}

// create calls Subject.Create for the subscription, the destination and any extra
// names. The calls share one timeout, which is as long as that of a whole case.
func (t *Trial) create(extra func(t *Trial) []string) error {
	if t.Subject.Create == nil {
		return nil
	}
	names := []string{t.Destination()}
	if !t.Subject.SendOnly {
		names = append(names, t.Subscription())
	}
	if extra != nil {
		names = append(names, extra(t)...)
	}
	slices.Sort(names)
	ctx, cancel := context.WithTimeout(t.Ctx, caseTimeoutFactor*t.Subject.Wait)
	defer cancel()
	for _, name := range slices.Compact(names) {
		if err := t.callHook(ctx, func() error { return t.Subject.Create(ctx, t.place(nil, name)) }); err != nil {
			return fmt.Errorf("could not create %s: %w", name, err)
		}
	}
	return nil
}

// mustCreate is like create, but a failure ends the case.
func (t *Trial) mustCreate(extra func(t *Trial) []string) {
	if err := t.create(extra); err != nil {
		t.abortf(fixTestSetup, "%v", err)
	}
}

// drainLeftovers acks messages that earlier cases left in a shared subscription.
func (t *Trial) drainLeftovers() {
	if !t.Info.All(canAck) || t.Info.whyCannotFeed() != "" {
		return
	}
	p := t.StartConnected()
	s := p.Subscribe()
	for ds := s.TakeAfter(t.Subject.Quiet); len(ds) > 0; ds = s.TakeAfter(t.Subject.Quiet) {
		s.Finish(ds...)
	}
	s.Barrier()
	s.End()
	p.Close()
}

// expandSettings encodes the subject's settings and options and expands their
// placeholders.
func (t *Trial) expandSettings() error {
	at := Place{Dir: t.Dir}
	for _, f := range []struct {
		name string
		from any
		to   *[]byte
	}{{"settings", t.Subject.Settings, &t.Settings}, {"options", t.Subject.Options, &t.Options}, {"send options", t.Subject.SendOptions, &t.SendOptions}} {
		if f.from == nil && f.to != &t.Settings {
			continue
		}
		raw, err := encodeObject(f.name, f.from)
		if err == nil {
			*f.to, err = at.expandJSON(raw, t.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tearDown stops the remaining plugin processes and then runs the cleanups.
func (t *Trial) tearDown() {
	t.mu.Lock()
	processes, cleanups := t.processes, t.cleanups
	t.mu.Unlock()
	for _, p := range processes {
		p.discard()
	}
	for _, f := range slices.Backward(cleanups) {
		f()
	}
}

func (t *Trial) result(c *Case, took time.Duration) Result {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := Result{Case: c.ID, Claim: c.Claim, Section: c.Section, Status: Passed, Time: took, Notes: t.notes}
	switch {
	case len(t.failures) > 0:
		r.Status, r.Faults, r.Log = Failed, t.failures, t.log.tail()
	case t.skipReason != "":
		r.Status, r.Reason = NotRun, t.skipReason
		if t.notApplicable {
			r.Status = NotApplicable
		}
	}
	return r
}

// sendWithTimeout calls send, and cancels the stream if send blocks for Subject.Wait.
// Otherwise a plugin that stopped reading would hang the case.
func (t *Trial) sendWithTimeout(cancel context.CancelFunc, send func() error) error {
	var stuck atomic.Bool
	limit := time.AfterFunc(t.Subject.Wait, func() {
		stuck.Store(true)
		cancel()
	})
	defer limit.Stop()
	err := send()
	if stuck.Load() {
		return fmt.Errorf("the plugin has not read its stream for %v; it must keep reading", t.Subject.Wait)
	}
	return err
}

// eventually waits until ok returns true, checking again after each change. It returns
// false if ctx ends first.
func eventually(ctx context.Context, changed func() <-chan struct{}, ok func() bool) bool {
	for {
		next := changed()
		if ok() {
			return true
		}
		select {
		case <-next:
		case <-ctx.Done():
			return ok()
		}
	}
}

func isTimeout(err error) bool { return errors.Is(err, context.DeadlineExceeded) }

// poller returns a function that sleeps briefly and reports whether time remains before
// the timeout.
func (t *Trial) poller(timeout time.Duration) func() bool {
	const interval = 20 * time.Millisecond
	until := time.Now().Add(timeout)
	return func() bool {
		backoff.Sleep(t.Ctx, interval)
		return time.Now().Before(until) && t.Ctx.Err() == nil
	}
}

// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// waitRig is a service whose subscription "orders" cannot finish messages with the payload "stuck".
// It also reads "other" from the same endpoint, and publishes to the endpoint "out".
type waitRig struct {
	*rig.Local
	wait endlessWait
	out  *memory.Broker
	next *host.Publisher[[]byte] // publishes to the destination that a test may break
	well *host.Publisher[[]byte] // publishes to a destination that always works

	fixed    atomic.Bool // makes the handler succeed for "stuck"
	diskFull rig.Blocker
	heal     func() // ends the injected fault

	handledMu sync.Mutex
	handled   map[string]bool
}

// beginWait starts a service with one stuck message. It uses SQLite, which supports the operator's commands.
func beginWait(t *testing.T, w endlessWait) *waitRig {
	r := newWaitRig(t, w)
	if !w.noJournal {
		r.Store = rig.NewLetterStore(t, 0)
		r.Wrap = rig.FullDiskJournal{Journal: r.Store.J, Full: &r.diskFull}
	}
	r.begin(1)
	return r
}

// beginCrowdedWait starts a service with enough stuck messages to fill a window or an endpoint's journal claims.
// It uses an in-memory journal, which is much faster.
func beginCrowdedWait(t *testing.T, w endlessWait) *waitRig {
	r := newWaitRig(t, w)
	if !w.noJournal {
		r.Wrap = memjournal.New().Open("a", r.diskFull.Failing(memjournal.CallWriteLocal, rig.ErrBroken)).Alone()
	}
	r.begin(cmp.Or(w.crowd, 1200))
	return r
}

func newWaitRig(t *testing.T, w endlessWait) *waitRig {
	source := hosttest.Kafka()
	if w.source != nil {
		source = w.source()
	}
	return &waitRig{Local: rig.NewLocal(t, source, false), wait: w, out: memtest.Broker(t), heal: func() {}, handled: make(map[string]bool)}
}

// begin sends n stuck messages, and waits long enough for a stall to be reported.
func (r *waitRig) begin(n int) {
	r.startHost()
	if r.wait.begin != nil {
		r.wait.begin(r)
	}
	r.Send(slices.Repeat([]string{"stuck"}, n)...)
	r.After(90 * time.Second)
}

func (r *waitRig) startHost() {
	r.Lossy = r.wait.lossy
	orders := r.Declare()
	if r.wait.noJournal {
		r.In.Defaults(publishDeadLetters)
	}
	out := rig.AttachMemory(r.Host, "out", r.out, settings.Settings{})
	r.next, r.well = host.To[[]byte](r.Host, out.To("next")), host.To[[]byte](r.Host, out.To("well"))
	host.Handle(orders, r.handle, r.wait.rules...)
	host.Handle(r.In.Subscription("other"), r.handle, host.MaxAttempts(2))
	r.Serve(r.T)
}

func (r *waitRig) handle(ctx context.Context, m *rig.RawMessage) (err error) {
	switch payload := string(m.Value); {
	case payload == "stuck" && !r.fixed.Load() && r.wait.handle != nil:
		err = r.wait.handle(ctx, r, m)
	case payload == "flaky" && m.Attempt() == 1:
		err = host.RetryAfter(time.Second, rig.ErrBroken)
	}
	r.handledMu.Lock()
	defer r.handledMu.Unlock()
	r.handled[string(m.Value)] = r.handled[string(m.Value)] || err == nil
	return err
}

func (r *waitRig) hasHandled(payload string) bool {
	r.handledMu.Lock()
	defer r.handledMu.Unlock()
	return r.handled[payload]
}

// arrived reports whether the waiting message has reached its handler or destination.
func (r *waitRig) arrived() bool {
	if r.wait.publishes {
		return len(r.out.Published("next")) > 0
	}
	return r.hasHandled("stuck")
}

// stopped sends unrelated messages, and lists the kinds that are still blocked after ten seconds.
func (r *waitRig) stopped() string {
	r.Send("new", "flaky")
	r.Broker.Deliver("other", hosttest.Text("other"))
	if !r.wait.noJournal {
		rig.Async(r.T, r.well, "scheduled", host.WithDelay(time.Second))
	}
	r.After(10 * time.Second)
	var kinds []string
	switch {
	case !r.hasHandled("new"):
		kinds = append(kinds, "its subscription")
	case !r.hasHandled("flaky"):
		kinds = append(kinds, "its subscription's retries")
	}
	if !r.hasHandled("other") {
		kinds = append(kinds, "other subscriptions")
	}
	if !r.wait.noJournal && len(r.out.Published("well")) == 0 {
		kinds = append(kinds, "scheduled messages")
	}
	return cmp.Or(strings.Join(kinds, ", "), "nothing")
}

// shown returns what the status, retries and scheduled commands would show of the waiting messages.
func (r *waitRig) shown() string {
	var facts []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			facts = append(facts, fmt.Sprintf(format, args...))
		}
	}
	h, sub := r.Health(), r.Counts()
	add(sub.State != host.SubscriptionOpen, "%s", sub.State)
	add(sub.Reason != "", "%s", strings.Split(sub.Reason, ",")[0])
	add(sub.Snoozed > 0, "%d snoozed", sub.Snoozed)
	add(sub.HeldKeys > 0, "%d held key", sub.HeldKeys)
	add(!sub.OldestHandler.IsZero(), "a long handler")
	add(h.DeadLetters > 0, "%d dead letter", h.DeadLetters)
	add(h.Waiting > 0 && r.wait.noJournal, "%d waiting in memory", h.Waiting)
	for _, s := range h.Stalls {
		add(true, "stalled by the %s", s.WaitsFor)
	}
	states := make(map[journal.State]int)
	for _, e := range r.entries() {
		states[e.State]++
	}
	for _, state := range slices.Sorted(maps.Keys(states)) {
		add(true, "%d %s in the journal", states[state], state)
	}
	return cmp.Or(strings.Join(slices.Compact(facts), "; "), "nothing")
}

func (r *waitRig) entries() []journal.Entry {
	if r.Store == nil {
		return nil
	}
	entries, err := r.Store.List(r.T.Context(), journal.Filter{}, "", 10_000)
	r.Store.Check(err)
	scheduled, err := r.Store.List(r.T.Context(), journal.Filter{State: journal.StateScheduled}, "", 10_000)
	r.Store.Check(err)
	return append(entries, scheduled...)
}

// changeFirst applies a command to the journal's oldest entry, and checks that the entry was not skipped.
func (r *waitRig) changeFirst(command func(context.Context, journal.Filter) (journal.Result, error)) {
	r.T.Helper()
	result, err := command(r.T.Context(), journal.Filter{IDs: []string{r.entries()[0].ID}})
	r.Store.Check(err)
	r.Expect("{1 0}", result)
}

// The remaining methods are operator actions.

func (r *waitRig) fixCause() {
	r.fixed.Store(true)
	r.heal()
}

func (r *waitRig) fixAndRunNow() {
	r.fixCause()
	r.changeFirst(r.Store.RunNow)
}

func (r *waitRig) fixAndReplay() {
	r.fixCause()
	r.Store.ReplayAll(dlq.ReplayOptions{})
}

func (r *waitRig) fixAndRestart() {
	r.fixCause()
	r.Abort()
	_ = r.Result(r.T) // Run returns an error after an abort
	r.startHost()
}

func (r *waitRig) cancel() { r.changeFirst(r.Store.Cancel) }

// cancelBetweenTries waits for a pause between publish attempts, because Cancel skips a message in flight.
func (r *waitRig) cancelBetweenTries() {
	for range publish.DefaultTimeout / time.Second {
		if r.entries()[0].State != journal.StatePublishing {
			break
		}
		r.After(time.Second)
	}
	r.cancel()
}

func (r *waitRig) deleteDeadLetter() {
	_, err := r.Store.DeleteDeadLetters(r.T.Context(), journal.DeadLetterFilter{IDs: []string{r.Store.Letters()[0].ID}})
	r.Store.Check(err)
}

func (r *waitRig) pauseAndCancel() {
	r.Sub.Pause()
	r.After(time.Second)
	r.cancel()
	r.Sub.Resume()
}

// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// maxListed bounds the destinations that Failing returns, apart from those with publishes waiting
	// in memory. Destination names can come from messages, so there may be very many.
	maxListed = 64
	// logInterval is the least time between two warnings about one destination.
	logInterval = time.Minute
	// maxWarnings bounds an endpoint's warnings about destinations in one logInterval.
	maxWarnings = 20
)

var errSilent = errors.New("publishes get no answer")

// Failure describes a destination that refuses messages or does not answer.
type Failure struct {
	Name     string
	Err      error
	Since    time.Time
	Latest   time.Time // when the destination last refused a message or was found silent
	Waiting  int       // the number of publishes in memory that wait for the destination
	Awaited  bool      // messages wait for the destination outside the window
	Copy     bool      // the latest failure was of a retry copy or dead letter
	OutboxID string    // the message that blocks the destination's outbox, if any
	Unlisted int       // how many of the endpoint's failing destinations Failing has left out
}

// Wait describes why publishes to a destination wait. Its times are zero if they are not waiting.
type Wait struct {
	Since time.Time // when an outage of the connection or the destination began
	Down  bool      // the plugin is down or disconnected
	// Refusing is when the destination stopped accepting publishes. Unlike Since, it is reset by each
	// accepted publish.
	Refusing time.Time
	Accepted time.Time // when the destination last accepted a publish, if it has failed recently
	Silent   bool      // the destination does not answer
	// Backoff is the least time between two tries, if the destination stores each in some of its queues.
	Backoff time.Duration
}

// WaitFor returns why publishes to the named destination wait. fixed means that the name does not depend on
// the message.
func (w *Window) WaitFor(name string, fixed bool) (wait Wait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d := w.destinations[name]; d != nil {
		if d.silent() && (fixed || !w.mayBeCut(d)) {
			wait = Wait{Since: d.answeredAt, Refusing: d.answeredAt, Silent: true}
		}
		if fixed && d.fault != nil {
			wait.Since, wait.Refusing = d.refusingSince, d.firstRefused
		} else if fixed && d.deferring() {
			wait.Since = d.refusingSince
		}
		wait.Accepted, wait.Backoff = d.acceptedAt, d.backoff
	}
	if w.interrupted() {
		wait.Since, wait.Down = clock.Earliest(wait.Since, w.outage.began), true
	}
	return wait
}

// FailingSince returns when publishes to a fixed destination began to wait, or zero.
func (w *Window) FailingSince(name string) time.Time { return w.WaitFor(name, true).Since }

// NoteAwaited notes that stored messages wait for the named destination. If that is failing, regular calls keep it
// reported between tries that are minutes apart.
func (w *Window) NoteAwaited(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d := w.destinations[name]; d != nil && d.fault != nil && time.Since(d.updated) < forgetCopyAfter {
		d.noted = time.Now()
	}
}

// LogFailure logs that messages wait outside the window for the named destination, if that is failing.
func (w *Window) LogFailure(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d := w.destinations[name]; d != nil && d.fault != nil {
		w.logFailure(d)
	}
}

// Cause returns why the named destination is failing, or nil.
func (w *Window) Cause(name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d := w.destinations[name]; d != nil {
		return d.describe().Err
	}
	return nil
}

// Failing returns the failing destinations, sorted by name. If there are many, it returns those with
// publishes waiting in memory, and the longest failing ones of each name pattern (see familyOf).
func (w *Window) Failing() []Failure {
	all := w.candidates()
	listed := choose(all)
	w.mu.Lock()
	defer w.mu.Unlock()
	var failures []Failure
	for _, d := range listed {
		if f := d.describe(); f.Err != nil {
			f.Unlisted = len(all) - len(listed)
			failures = append(failures, f)
		}
	}
	slices.SortFunc(failures, func(a, b Failure) int { return cmp.Compare(a.Name, b.Name) })
	return failures
}

// candidate is a snapshot of a failing destination, so that choose can sort without the lock.
type candidate struct {
	d        *destination
	since    time.Time
	inMemory bool // publishes in memory wait for the destination
	rank     int  // its position among the destinations with its name pattern, oldest failure first
}

func (w *Window) candidates() (all []candidate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range w.destinations {
		if since := d.reportedSince(); !since.IsZero() {
			all = append(all, candidate{d: d, since: since, inMemory: d.queueing()})
		}
	}
	return all
}

// choose returns the destinations to list. It makes the same choice each time, because a
// destination must stay listed for a minute to become a stall.
func choose(all []candidate) (listed []*destination) {
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.d.name, b.d.name))
	})
	sizes := make(map[string]int)
	for i := range all {
		all[i].rank = sizes[all[i].d.family]
		sizes[all[i].d.family]++
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	for i, c := range all {
		if i < maxListed || c.inMemory {
			listed = append(listed, c.d)
		}
	}
	return listed
}

// The remaining methods need the lock.

// failingSince returns when the destination began to refuse messages or went silent, or zero.
func (d *destination) failingSince() time.Time {
	switch {
	case d.fault != nil:
		return d.refusingSince
	case d.silent():
		return d.answeredAt
	}
	return time.Time{}
}

// reportedSince is like failingSince, but also covers a destination that refuses only outbox messages.
func (d *destination) reportedSince() time.Time {
	if d.outbox != nil {
		return clock.Earliest(d.failingSince(), d.outbox.since)
	}
	return d.failingSince()
}

// describe returns the destination's failure. Its Err is nil if there is none.
func (d *destination) describe() Failure {
	f := Failure{
		Name: d.name, Since: d.reportedSince(), Latest: d.updated, Awaited: d.awaited(), Copy: d.ofCopy,
		Waiting: d.deferred.len() + d.queued.len() + d.used.messages,
	}
	switch {
	case d.outbox != nil:
		f.OutboxID = d.outbox.OutboxID
		f.Err = fmt.Errorf("%w (message %s, stored as %s)", d.outbox.Fault, d.outbox.MessageID, f.OutboxID)
	case d.fault != nil && d.refusedID != "":
		f.Err = fmt.Errorf("%w (message %s)", d.fault, d.refusedID)
	case d.fault != nil:
		f.Err = d.fault
	case d.silent():
		f.Err = errSilent
	}
	return f
}

// warnings counts an endpoint's warnings about destinations.
type warnings struct {
	since time.Time // the start of the current logInterval
	count int       // the warnings in this interval, including suppressed ones
}

// logFailure logs one warning per failure. A warning that the endpoint's limit suppresses can still
// be logged when the destination fails again.
func (w *Window) logFailure(d *destination) {
	if d.unrecovered || time.Since(d.warned) < logInterval {
		return
	}
	if time.Since(w.warnings.since) >= logInterval {
		w.warnings = warnings{since: time.Now()}
	}
	w.warnings.count++
	switch {
	case w.warnings.count <= maxWarnings:
		f := d.describe()
		attrs := []any{"error", errtext.Screenful(f.Err.Error())}
		if f.OutboxID != "" {
			attrs = append(attrs, "outbox_id", f.OutboxID)
		}
		d.warned, d.unrecovered = time.Now(), true
		w.log(slog.LevelWarn, d, "destination is failing; messages wait for it", attrs...)
	case w.warnings.count == maxWarnings+1:
		w.log(slog.LevelWarn, d, "many destinations are failing; no more are logged this minute")
	}
}

func (w *Window) logRecovery(d *destination) {
	if d.unrecovered && d.fault == nil && d.outbox == nil {
		d.unrecovered = false
		w.log(slog.LevelInfo, d, "destination works again")
	}
}

func (w *Window) log(level slog.Level, d *destination, text string, attrs ...any) {
	attrs = append([]any{"destination", errtext.Truncate(d.name, errtext.Short)}, attrs...)
	w.mu.After(func() { lograte.Log(w.o.Log, level, fate.LogDestination, text, attrs...) })
}

// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// maxTracked bounds the destinations that are tracked although nothing waits for them, because
	// their names can come from messages.
	maxTracked = 64
	// forgetAfter is how long a failure is reported if nothing is published to the destination.
	// For a copy, that must outlast the longest time that it stays parked.
	forgetAfter     = 2 * time.Minute
	forgetCopyAfter = 7 * time.Minute
	// logInterval is the least time between two warnings about one destination.
	logInterval = time.Minute
)

var errSilent = errors.New("publishes get no answer")

// Failure describes a destination that refuses messages or does not answer.
type Failure struct {
	Name    string
	Err     error
	Since   time.Time
	Latest  time.Time // when it last refused a message or was silent
	Waiting int       // publishes in memory that wait for it
	Copy    bool      // the latest failure was of a retry copy or dead letter
}

// destination is the state of a destination that has recently failed or been slow. A healthy one
// has none.
type destination struct {
	name    string
	updated time.Time // of its latest failure, or when it was last slow
	expires time.Time // when it is forgotten if it is idle
	ofCopy  bool      // see Failure.Copy
	refusals
	slowness

	warned      time.Time // when a failure was last logged
	unrecovered bool      // the end of that failure is not logged yet
}

// failure returns why the destination is failing and since when, or nil.
func (d *destination) failure() (since time.Time, err error) {
	switch {
	case d.fault != nil && d.refusedID != "":
		return d.refusingSince, fmt.Errorf("%w (message %s)", d.fault, d.refusedID)
	case d.fault != nil:
		return d.refusingSince, d.fault
	case d.silent():
		return d.answeredAt, errSilent
	}
	return time.Time{}, nil
}

func (d *destination) idle() bool { return !d.deferring() && !d.slow }

// Failing returns the failing destinations, sorted by name.
func (w *Window) Failing() []Failure {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []Failure
	for _, d := range w.destinations {
		if since, err := d.failure(); err != nil {
			waiting := d.deferred.len() + d.queued.len() + d.used.messages
			all = append(all, Failure{Name: d.name, Err: err, Since: since, Latest: d.updated, Waiting: waiting, Copy: d.ofCopy})
		}
	}
	slices.SortFunc(all, func(a, b Failure) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// FailingSince returns since when an outage of the connection or of the named destination has
// made publishes wait. It returns zero if there is none.
func (w *Window) FailingSince(name string) (since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d := w.destinations[name]; d != nil {
		since, _ = d.failure()
		if d.deferring() {
			since = d.refusingSince
		}
	}
	if w.interrupted() {
		since = clock.Earliest(since, w.outage.began)
	}
	return since
}

// The remaining methods need the lock.

// destinationOf returns the state of p's destination, or nil if that is healthy.
func (w *Window) destinationOf(p *Item) *destination {
	if len(w.destinations) == 0 {
		return nil
	}
	return w.destinations[p.Out.Message.Name]
}

// track returns the state of p's destination, which it creates if necessary.
func (w *Window) track(p *Item) *destination {
	d := w.destinationOf(p)
	if d == nil {
		w.forgetOldest()
		d = &destination{name: strings.Clone(p.Out.Message.Name), refusals: newRefusals()}
		w.destinations[d.name] = d
	}
	d.updated, d.expires = time.Now(), time.Now().Add(forgetAfter)
	d.ofCopy = p.Kind == KindCopy && !p.Fixed
	if d.ofCopy {
		d.expires = d.updated.Add(forgetCopyAfter)
	}
	return d
}

// forgetOldest makes room for another destination. Those that are not idle are bounded by the
// configuration and by maxSlow.
func (w *Window) forgetOldest() {
	if len(w.destinations) < maxTracked {
		return
	}
	var oldest *destination
	for _, d := range w.destinations {
		if d.idle() && (oldest == nil || d.updated.Before(oldest.updated)) {
			oldest = d
		}
	}
	if oldest != nil {
		delete(w.destinations, oldest.name)
	}
}

// noteReceipt updates the state of the destination of a publish that was sent.
func (w *Window) noteReceipt(p *Item, r frame.Receipt) {
	d := w.destinationOf(p)
	if d != nil {
		d.answeredAt = time.Now()
	}
	switch {
	case r.Status == frame.ReceiptConfirmed:
		if d != nil {
			d.accept()
			w.logRecovery(d)
		}
	case !p.isReply() && w.blame(r) == BlameDestination: // a requester that has left is no outage
		d = w.track(p)
		d.refuse(p, r.Fault, w.lastSeq)
		if p.Fixed {
			w.logFailure(d)
		}
	}
}

func (w *Window) logFailure(d *destination) {
	if d.unrecovered || time.Since(d.warned) < logInterval {
		return
	}
	_, err := d.failure()
	d.warned, d.unrecovered = time.Now(), true
	w.log(slog.LevelWarn, d, "destination is failing; messages wait for it", "error", errtext.Screenful(err.Error()))
}

func (w *Window) logRecovery(d *destination) {
	if d.unrecovered {
		d.unrecovered = false
		w.log(slog.LevelInfo, d, "destination works again")
	}
}

func (w *Window) log(level slog.Level, d *destination, text string, attrs ...any) {
	attrs = append([]any{"destination", errtext.Truncate(d.name, errtext.Short)}, attrs...)
	w.mu.After(func() { lograte.Log(w.o.Log, level, core.LogDestination, text, attrs...) })
}

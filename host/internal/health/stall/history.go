// SPDX-License-Identifier: Apache-2.0

// Package stall detects work that waits without progress. The host samples its parts at a fixed
// interval, so detection costs nothing per message. Each part reports its waiting work with a
// measure of progress, and a History compares the samples.
//
// A broker's backlog alone is no evidence of a stall: it may be delayed, or belong to other
// replicas.
package stall

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// Interval is the time between samples.
	Interval = 5 * time.Second
	// After is how long work must wait without progress to be stalled.
	After = time.Minute
	// Samples is After as a number of samples. Counting samples instead of reading the clock ignores
	// time during which the process was frozen.
	Samples = int(After / Interval)
	// maxStalls bounds the reports, because destination names can come from messages.
	maxStalls = 100
)

// The things that work can wait for.
const (
	Broker      = "broker"
	Destination = "destination"
	Journal     = "journal"
	Pool        = "pool"
	Registry    = "registry"
)

// Place is where work waits. It is zero for the whole host.
type Place struct{ Endpoint, Subscription, Destination string }

// Wait describes waiting work in one sample.
type Wait struct {
	Place
	// Check distinguishes the waits of one place. It stays the same from sample to sample.
	Check string
	// Progress is a comparable value that changes whenever the work makes progress.
	Progress any
	For      string
	Reason   string // describes the work; never quotes a message
	Err      error  // the latest error, if any
}

// Stall is a Wait that has made no progress for the duration After.
type Stall struct {
	Wait
	Since time.Time
}

// Text returns the reason with the latest error, on one line.
func (s *Stall) Text() string {
	if s.Err == nil {
		return errtext.OneLine(s.Reason, errtext.Long)
	}
	return errtext.OneLine(s.Reason+": "+s.Err.Error(), errtext.Long)
}

// Blockage is why a subscription takes no more messages. It is zero if there is none.
type Blockage struct{ Reason, Fix string }

func (b Blockage) String() string {
	if b.Fix == "" {
		return b.Reason
	}
	return b.Reason + "; " + b.Fix
}

// Sample is all waiting work at one time.
type Sample struct {
	At    time.Time
	Waits []Wait
}

// History holds the stalls found in a series of samples. It is immutable, and starts as the zero value.
type History struct {
	latest  time.Time
	streaks map[check]streak
	stalled map[Place]Stall
}

type check struct {
	Place
	name string
}

// streak is a run of samples in which a wait has made no progress.
type streak struct {
	progress any
	since    time.Time
	samples  int // the number of samples after the first
}

// With returns the history with a sample added, or h if that sample is already the latest. A place
// has at most one stall, described by its first stalled wait.
func (h History) With(sample Sample) History {
	if sample.At.Equal(h.latest) {
		return h
	}
	next := History{latest: sample.At, streaks: make(map[check]streak), stalled: make(map[Place]Stall)}
	var places []Place // the stalled places, in the order of the waits
	for _, w := range sample.Waits {
		id := check{w.Place, w.Check}
		s, ok := h.streaks[id]
		if ok && s.progress == w.Progress {
			s.samples++
		} else {
			s = streak{progress: w.Progress, since: sample.At}
		}
		next.streaks[id] = s
		if s.samples >= Samples && !next.isStalled(w.Place) {
			next.stalled[w.Place] = h.describe(&w, s.since)
			places = append(places, w.Place)
		}
	}
	h.prolong(next, sample.Waits)
	h.limit(next, places)
	return next
}

func (h History) isStalled(place Place) bool {
	_, ok := h.stalled[place]
	return ok
}

// prolong keeps a stall whose wait has ended, if another wait in the same place is stuck on the same
// thing. For example, work can go from one failing journal call to the next without making progress.
func (h History) prolong(next History, waits []Wait) {
	for _, w := range waits {
		earlier, wasStalled := h.stalled[w.Place]
		if wasStalled && !next.isStalled(w.Place) && earlier.For == w.For && next.streaks[check{w.Place, w.Check}].samples > 0 {
			next.stalled[w.Place] = h.describe(&w, earlier.Since)
		}
	}
}

// limit removes the stalls beyond maxStalls. The order of the waits may vary, so it prefers the
// places that are already reported. Otherwise each sample would log different ones.
func (h History) limit(next History, places []Place) {
	for _, place := range slices.Backward(places) {
		if !h.isStalled(place) && len(next.stalled) > maxStalls {
			delete(next.stalled, place)
		}
	}
}

func (h History) describe(w *Wait, since time.Time) Stall {
	if earlier, ok := h.stalled[w.Place]; ok {
		since = earlier.Since
	}
	s := Stall{*w, since}
	s.Destination = Name(w.Destination)
	return s
}

// Stalls returns the current stalls, oldest first.
func (h History) Stalls() []Stall { return slices.SortedFunc(maps.Values(h.stalled), compare) }

func compare(a, b Stall) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Endpoint, b.Endpoint),
		cmp.Compare(a.Subscription, b.Subscription), cmp.Compare(a.Destination, b.Destination))
}

// LogChanges logs the stalls that have ended or begun since an earlier history.
func (h History) LogChanges(log *slog.Logger, earlier History) {
	for place, s := range earlier.stalled {
		if !h.isStalled(place) {
			s.log(log, slog.LevelInfo, "stall has ended")
		}
	}
	for place, s := range h.stalled {
		if !earlier.isStalled(place) {
			s.log(log, slog.LevelWarn, "work is stalled", "reason", s.Text())
		}
	}
}

func (s *Stall) log(log *slog.Logger, level slog.Level, text string, more ...any) {
	attrs := []any{"waits_for", s.For}
	add := func(key, value string) {
		if value != "" {
			attrs = append(attrs, key, value)
		}
	}
	add("endpoint", s.Endpoint)
	add("subscription", s.Subscription)
	add("destination", s.Destination)
	attrs = append(attrs, "duration", time.Since(s.Since).Round(time.Second))
	lograte.Log(log, level, fate.LogStall, text, append(attrs, more...)...)
}

// Name returns a destination's name for a report. The name may come from a message.
func Name(destination string) string { return errtext.OneLine(destination, errtext.Short) }

// Messages returns the start of a reason, such as "2 messages wait".
func Messages(n int) string {
	if n == 1 {
		return "1 message waits"
	}
	return fmt.Sprintf("%d messages wait", n)
}

// Reported returns the error that a plugin has reported as text, or nil if that is empty.
func Reported(text string) error {
	if text == "" {
		return nil
	}
	return errors.New(text)
}

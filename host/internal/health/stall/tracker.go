// SPDX-License-Identifier: Apache-2.0

// Package stall detects work that waits without progress. The host samples its parts at a fixed
// interval, so detection costs nothing per message. Each part reports its waiting work with a
// measure of progress, and a Tracker compares the samples.
//
// A broker's backlog alone is no evidence of a stall: it may be delayed, or belong to other
// replicas.
package stall

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
)

const (
	// Interval is the time between samples.
	Interval = 5 * time.Second
	// After is how long work must wait without progress to be stalled.
	After = time.Minute
	// Samples is After in samples. Counting them, unlike reading the clock, ignores the time for
	// which the process was frozen.
	Samples = int(After / Interval)
	// maxStalls bounds the reports, because destination names can come from messages.
	maxStalls = 100
)

// What work can wait for.
const (
	Broker      = "broker"
	Destination = "destination"
	Journal     = "journal"
	Pool        = "pool"
	Registry    = "registry"
)

// Place is where work waits. It is zero for the whole host.
type Place struct{ Endpoint, Subscription, Destination string }

// Wait is waiting work, as one sample finds it.
type Wait struct {
	Place
	// Check tells the waits of one place apart. It stays the same from sample to sample.
	Check string
	// Progress is a comparable value that changes when the work moves.
	Progress any
	For      string
	Reason   string // describes the work in our own words, so it quotes no message
	Err      error  // the latest, if there is one
}

// Stall is a Wait that has not moved for After.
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

// Tracker finds the stalls in a series of samples, and logs when each begins and ends.
type Tracker struct {
	Log *slog.Logger

	streaks map[check]streak
	stalled map[Place]Stall
	sorted  atomic.Pointer[[]Stall]
}

type check struct {
	Place
	name string
}

// streak is a run of samples in which a wait has not moved.
type streak struct {
	progress any
	since    time.Time
	samples  int // after the first
}

// Update takes the waits of one sample. A place has at most one stall, which its first stalled
// wait describes. Calls must not overlap.
func (t *Tracker) Update(waits []Wait) {
	if len(waits) == 0 && len(t.streaks) == 0 {
		return
	}
	streaks, stalled := make(map[check]streak), make(map[Place]Stall)
	var places []Place // of stalled, in the order of the waits
	for _, w := range waits {
		id := check{w.Place, w.Check}
		s, ok := t.streaks[id]
		if ok && s.progress == w.Progress {
			s.samples++
		} else {
			s = streak{progress: w.Progress, since: time.Now()}
		}
		streaks[id] = s
		if _, reported := stalled[w.Place]; s.samples >= Samples && !reported {
			stalled[w.Place] = t.describe(&w, s.since)
			places = append(places, w.Place)
		}
	}
	t.prolong(stalled, waits, streaks)
	t.limit(stalled, places)
	t.streaks = streaks
	t.replace(stalled)
}

// prolong keeps a stall whose wait is gone, if another wait of its place stands still for the same
// thing. Work can move from one journal call to the next without getting anywhere.
func (t *Tracker) prolong(stalled map[Place]Stall, waits []Wait, streaks map[check]streak) {
	for _, w := range waits {
		earlier, wasStalled := t.stalled[w.Place]
		_, reported := stalled[w.Place]
		if wasStalled && !reported && earlier.For == w.For && streaks[check{w.Place, w.Check}].samples > 0 {
			stalled[w.Place] = t.describe(&w, earlier.Since)
		}
	}
}

// limit removes the stalls beyond maxStalls. The order of the waits may vary, so it prefers the
// places that are already reported. Otherwise each sample would log different ones.
func (t *Tracker) limit(stalled map[Place]Stall, places []Place) {
	for _, place := range slices.Backward(places) {
		if _, reported := t.stalled[place]; !reported && len(stalled) > maxStalls {
			delete(stalled, place)
		}
	}
}

// Stalls returns the current stalls, oldest first. It is safe for concurrent use. The caller must
// not modify the result.
func (t *Tracker) Stalls() []Stall {
	if stalls := t.sorted.Load(); stalls != nil {
		return *stalls
	}
	return nil
}

func (t *Tracker) describe(w *Wait, since time.Time) Stall {
	if earlier, ok := t.stalled[w.Place]; ok {
		since = earlier.Since
	}
	s := Stall{*w, since}
	s.Destination = Name(w.Destination)
	return s
}

// replace publishes the new stalls, and then logs the changes.
func (t *Tracker) replace(stalled map[Place]Stall) {
	var all, begun, ended []Stall
	for place, s := range stalled {
		all = append(all, s)
		if _, ok := t.stalled[place]; !ok {
			begun = append(begun, s)
		}
	}
	for place, s := range t.stalled {
		if _, ok := stalled[place]; !ok {
			ended = append(ended, s)
		}
	}
	slices.SortFunc(all, compare)
	t.stalled = stalled
	t.sorted.Store(&all)
	for _, s := range ended {
		t.log(slog.LevelInfo, "stall has ended", &s)
	}
	for _, s := range begun {
		t.log(slog.LevelWarn, "work is stalled", &s, "reason", s.Text())
	}
}

func compare(a, b Stall) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Endpoint, b.Endpoint),
		cmp.Compare(a.Subscription, b.Subscription), cmp.Compare(a.Destination, b.Destination))
}

func (t *Tracker) log(level slog.Level, text string, s *Stall, more ...any) {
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
	lograte.Log(t.Log, level, core.LogStall, text, append(attrs, more...)...)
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

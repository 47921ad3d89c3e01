// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// timeline records when the replicas worked and what they reported. It is safe for concurrent use.
type timeline struct {
	mu      sync.Mutex
	entries []entry
}

type entry struct {
	report
	at time.Time
}

// pause is an interval in which the service, or the native client, forwarded no message of some key.
type pause struct{ from, to time.Time }

func (p pause) length() time.Duration { return p.to.Sub(p.from) }

func (l *timeline) add(r report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, entry{r, time.Now()})
}

// all returns the entries so far. Recorded entries are never modified, so the caller needs no lock.
func (l *timeline) all() []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries
}

// latest returns the last entry that matches.
func (l *timeline) latest(matches func(entry) bool) (entry, bool) {
	for _, e := range slices.Backward(l.all()) {
		if matches(e) {
			return e, true
		}
	}
	return entry{}, false
}

// teamWorks reports whether a team (the service or the native client) has forwarded an ID >= first for every key.
func (l *timeline) teamWorks(of team, first int) bool {
	for key := range keys {
		_, ok := l.latest(func(e entry) bool {
			return e.Team == of && e.Forwarded != nil && *e.Forwarded >= first && *e.Forwarded%keys == key
		})
		if !ok {
			return false
		}
	}
	return true
}

// replicaWorks reports whether the named replica has forwarded a message with an ID >= first.
func (l *timeline) replicaWorks(name string, first int) bool {
	_, ok := l.latest(func(e entry) bool { return e.Replica == name && e.Forwarded != nil && *e.Forwarded >= first })
	return ok
}

func (l *timeline) health(name string) health {
	if e, ok := l.latest(func(e entry) bool { return e.Replica == name && e.Health != nil }); ok {
		return *e.Health
	}
	return health{}
}

// pluginPID returns the process ID of a replica's plugin, or 0 for a native client.
func (l *timeline) pluginPID(name string) int {
	e, _ := l.latest(func(e entry) bool { return e.Replica == name && e.PluginPID != 0 })
	return e.PluginPID
}

// pauses returns the periods in which the service or the native client forwarded nothing for a key, longest first.
func (l *timeline) pauses(of team, from, to time.Time) (pauses []pause) {
	last := slices.Repeat([]time.Time{from}, keys)
	for _, e := range l.all() {
		if e.Team == of && e.Forwarded != nil && e.at.After(from) && e.at.Before(to) {
			key := *e.Forwarded % keys
			pauses = append(pauses, pause{last[key], e.at})
			last[key] = e.at
		}
	}
	for _, at := range last {
		pauses = append(pauses, pause{at, to})
	}
	slices.SortFunc(pauses, func(a, b pause) int { return cmp.Compare(b.length(), a.length()) })
	return pauses
}

// reportedAfter returns the time from the start of p to the first matching health report in p, or 0 if there is none.
func (l *timeline) reportedAfter(p pause, matches func(health) bool) time.Duration {
	for _, e := range l.all() {
		if e.Health != nil && matches(*e.Health) && e.at.After(p.from) && e.at.Before(p.to) {
			return e.at.Sub(p.from)
		}
	}
	return 0
}

// rates lists how many messages a replica has forwarded in each second since a time.
func (l *timeline) rates(name string, since time.Time) []int {
	all := l.all()
	rates := make([]int, time.Since(since)/time.Second+1)
	for _, e := range all {
		if e.Replica == name && e.Forwarded != nil && e.at.After(since) {
			rates[e.at.Sub(since)/time.Second]++
		}
	}
	return rates
}

func (h health) isUnready() bool { return !h.Ready && h.HasReason }
func (h health) isStalled() bool { return h.Stalled }

// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/journaltype"
)

// recovery is how long a finding that comes from stall detection may outlast its cause.
const recovery = 3 * stall.Interval

// Facts are the state of a replica at one moment.
type Facts struct {
	Now      time.Time
	Serving  bool               // startup has ended, and shutdown has not begun
	Findings []Finding          // all findings, including those that another finding causes
	Sample   stall.Sample       // the latest sample of waiting work
	Inbox    []core.Destination // the subscriptions that need the journal's connection pool

	Replica string   // this replica's name; empty unless the journal is shared
	Others  []Report // the reports of the other replicas
}

// Result is the health that Derive computes from Facts.
type Result struct {
	Ready    bool
	Stalls   []stall.Stall         // oldest first
	Causes   []Finding             // this replica's root causes, worst first
	Problems []journaltype.Problem // the problems of all replicas

	findings []Finding // Causes and their effects
}

// Memory is the state that Derive keeps between calls.
type Memory struct {
	Samples stall.History
	// These record when each finding first appeared, and when another finding last explained it.
	seen, explained map[identity]time.Time
}

// Derive decides a replica's stalls, problems and readiness. It is a pure function. earlier is the
// memory from the previous call, or zero.
func Derive(facts Facts, earlier Memory) (Result, Memory) {
	next := Memory{Samples: earlier.Samples.With(facts.Sample)}
	stalls := next.Samples.Stalls()
	all := slices.Clone(facts.Findings)
	for i := range stalls {
		all = addStall(all, &stalls[i], facts.Inbox)
	}
	all, next.seen = lasting(all, facts.Now, earlier.seen)
	all, next.explained = withoutAftereffects(all, facts.Now, earlier.explained)
	causes := causesOf(all)
	return Result{
		Ready:    facts.Serving && Ready(facts.Findings),
		Stalls:   stalls,
		Causes:   causes,
		Problems: List(append([]Report{{Replica: facts.Replica, Findings: causes}}, facts.Others...)),
		findings: all,
	}, next
}

// Ready reports whether a serving host with these findings is ready.
func Ready(findings []Finding) bool {
	return !slices.ContainsFunc(findings, func(f Finding) bool { return kindOf(f.Kind).unready && f.critical() })
}

// addStall adds the finding for a stall.
func addStall(all []Finding, s *stall.Stall, inbox []core.Destination) []Finding {
	f := Finding{Since: s.Since, Detail: errtext.OneLine(s.Reason, errtext.Long)}
	if s.Err != nil {
		f.Error = s.Err.Error()
	}
	if s.Subscription != "" {
		f.HoldsUp = []core.Destination{{Endpoint: s.Endpoint, Name: s.Subscription}}
	}
	switch s.For {
	case stall.Journal:
		f.Kind = JournalStalled
	case stall.Pool:
		f.Kind, f.HoldsUp = Pool, inbox
	case stall.Broker:
		f.Kind, f.Endpoint, f.Subscription = BrokerStalled, s.Endpoint, s.Subscription
		return append(all, f)
	case stall.Destination:
		return addStalledDestination(all, s)
	default: // a schema registry's failure already has a finding
		return all
	}
	return Join(all, f)
}

// addStalledDestination makes the finding of a stalled destination critical, or adds one.
func addStalledDestination(all []Finding, s *stall.Stall) []Finding {
	if s.Destination == "" { // an outbox stall without a destination is left over from a failure that has just ended
		return all
	}
	cause := DestinationCause(s.Err)
	for i := range all {
		if f := &all[i]; f.Kind == Destination && f.Endpoint == s.Endpoint && (f.Destination == s.Destination || f.Cause == cause || s.Err == nil) {
			f.Critical = true
			return all
		}
	}
	return append(all, Finding{
		Kind: Destination, Endpoint: s.Endpoint, Destination: s.Destination, Since: s.Since, Critical: true,
		Cause: cause, Detail: s.Destination, Error: s.Text(),
	})
}

// Join adds f to all. If all has a finding of that kind, it only merges f.HoldsUp into it.
func Join(all []Finding, f Finding) []Finding {
	i := slices.IndexFunc(all, func(other Finding) bool { return other.Kind == f.Kind })
	if i < 0 {
		return append(all, f)
	}
	for _, at := range f.HoldsUp {
		if !slices.Contains(all[i].HoldsUp, at) {
			all[i].HoldsUp = append(slices.Clip(all[i].HoldsUp), at)
		}
	}
	return all
}

// lasting sets Since in the findings that lack it, and returns those that have lasted long enough
// to be problems.
func lasting(all []Finding, now time.Time, earlier map[identity]time.Time) (kept []Finding, seen map[identity]time.Time) {
	seen = make(map[identity]time.Time)
	for _, f := range all {
		if f.Since.IsZero() {
			id := f.identity()
			id.cause = "" // an outage continues even if its error changes
			f.Since = cmp.Or(earlier[id], now)
			seen[id] = f.Since
		}
		if after := kindOf(f.Kind).after; after == 0 || now.Sub(f.Since) >= after {
			kept = append(kept, f)
		}
	}
	return kept, seen
}

// withoutAftereffects removes the findings from stall detection whose cause has just ended.
func withoutAftereffects(all []Finding, now time.Time, earlier map[identity]time.Time) (kept []Finding, explained map[identity]time.Time) {
	explained = make(map[identity]time.Time)
	for _, f := range all {
		id := f.identity()
		explained[id] = earlier[id]
		if f.explainedBy(all) {
			explained[id] = now
		} else if kindOf(f.Kind).sampled && now.Sub(earlier[id]) < recovery {
			continue
		}
		kept = append(kept, f)
	}
	return kept, explained
}

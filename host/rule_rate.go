// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// The bounds of SharedRateLimit, which keep it within what the journal can index and compute.
const (
	maxLimitName  = 200 // bytes
	minSharedRate = 1e-6
	maxSharedRate = 1e9
)

// RateLimit starts at most perSecond deliveries per second on average, in bursts of
// up to burst. Redeliveries count. Waiting messages stay unsettled in the
// subscription's [Window].
//
// The limit is for one subscription in one process, so three replicas start three times
// as many. To limit them together, use [SharedRateLimit].
func RateLimit(perSecond float64, burst int) Rule {
	return Rule{"RateLimit", caller(), func(s *ruleSet) *problem {
		s.rateLimit, s.burst = rate.Limit(perSecond), burst
		return joinProblems(
			require(perSecond > 0 && !math.IsInf(perSecond, 0), fmt.Sprintf("invalid rate %v per second", perSecond),
				"use a number above 0, or omit the rule for no limit"),
			requireBurst(burst),
		)
	}}
}

// SharedRateLimit is like [RateLimit], but all subscriptions of the service that use the
// same name share one limit. They must give the same rate and burst. With a PostgreSQL
// journal, the limit covers all replicas, and a lone busy replica gets the whole rate.
// With SQLite or no journal, it covers this host. If a subscription has a RateLimit too,
// both apply.
//
// Each replica applies its own rate and burst, so a lower limit holds only once the replicas
// with the old one have stopped. Without PostgreSQL, a restart refills the burst.
//
// A waiting message uses no attempt, worker or transaction. A broker with a fixed ack
// deadline can still redeliver it and count that, so keep the [Window] small there.
//
// While the database is down, the subscriptions wait, and [Host.Health] says why. A
// shutdown during that time applies the limit to this host alone, to finish the messages
// that would otherwise be lost.
//
// Replicas reserve permits in batches, with up to 25 queries a second for each name, so a
// large burst starts gradually. Above 10 a second, a permit may be used up to 100 ms late.
// The rate is then up to 1% lower, so that the limit holds over ten seconds. A subscription
// that takes a permit and then has no message that can start keeps the permit for its next one.
// Ten seconds can therefore have one extra start for each subscription on each replica.
func SharedRateLimit(name string, perSecond float64, burst int) Rule {
	return Rule{"SharedRateLimit", caller(), func(s *ruleSet) *problem {
		s.sharedRate = &shared.Bucket{Name: name, PerSecond: perSecond, Burst: burst}
		isText := utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
		return joinProblems(
			require(name != "" && len(name) <= maxLimitName && isText, fmt.Sprintf("invalid name %.40q", name),
				fmt.Sprintf("use 1 to %d bytes of printable text, such as the provider's name", maxLimitName)),
			require(perSecond >= minSharedRate && perSecond <= maxSharedRate, fmt.Sprintf("invalid rate %v per second", perSecond),
				fmt.Sprintf("use %f to %.0f, or omit the rule for no limit", minSharedRate, maxSharedRate)),
			requireBurst(burst),
		)
	}}
}

func requireBurst(burst int) *problem {
	return require(burst > 0, fmt.Sprintf("invalid burst %d", burst), "use a burst of 1 or more")
}

// rates describes the limits for [Host.Health].
func (d *dispatchRules) rates() (own, named Rate) {
	if b := d.sharedRate; b != nil {
		named = Rate{Name: b.Name, PerSecond: b.PerSecond, Burst: b.Burst}
	}
	return Rate{PerSecond: float64(d.rateLimit), Burst: d.burst}, named
}

// highestRate returns the subscription's rate limit if all other subscriptions are idle, or 0 if unlimited.
func (d *dispatchRules) highestRate() float64 {
	if b := d.sharedRate; b != nil && (d.rateLimit == 0 || b.PerSecond < float64(d.rateLimit)) {
		return b.PerSecond
	}
	return float64(d.rateLimit)
}

// lowestRate returns the subscription's rate limit if all other subscriptions of this host are busy, and
// the name of the rule that sets it. The rate is 0 if unlimited.
func (s *servedSubscription) lowestRate() (perSecond float64, rule string) {
	own, bucket := float64(s.rules().rateLimit), s.rules().sharedRate
	if bucket == nil {
		return own, "RateLimit"
	}
	sharers := 0
	for _, other := range s.endpoint.run.subs {
		if b := other.rules().sharedRate; b != nil && b.Name == bucket.Name {
			sharers++
		}
	}
	if share := bucket.PerSecond / float64(sharers); own == 0 || share < own {
		return share, "SharedRateLimit"
	}
	return own, "RateLimit"
}

// sharedRateFindings checks a shared limit against the subscriptions that were assembled earlier.
func (s *servedSubscription) sharedRateFindings() []Finding {
	own := s.rules().sharedRate
	if own == nil {
		return nil
	}
	f := s.newFinding()
	f.Option = "SharedRateLimit"
	f.Places = locationStrings(s.locationOf(f.Option))
	for _, earlier := range s.endpoint.run.subs {
		other := earlier.rules().sharedRate
		if other == nil || other.Name != own.Name {
			continue
		}
		if *other == *own {
			return nil
		}
		f.Message = fmt.Sprintf("limit %q has rate %v and burst %d here, but rate %v and burst %d on subscription %s",
			own.Name, own.PerSecond, own.Burst, other.PerSecond, other.Burst, earlier.config.name)
		f.Fix = "use the same values, or another name"
		return []Finding{f}
	}
	if s.journal().Exists() {
		return nil
	}
	f.Warning = true
	f.Message = fmt.Sprintf("limit %q covers only this process, because the service has no journal", own.Name)
	f.Fix = "use a PostgreSQL journal to share it with replicas"
	return []Finding{f}
}

// isPacedByJournal reports whether each delivery needs a permit from the journal.
func (s *servedSubscription) isPacedByJournal() bool {
	return s.rules().sharedRate != nil && s.journal().IsShared()
}

// paceFunc allows a delivery to start by returning 0, or returns how long to wait before asking again.
type paceFunc func(now time.Time) time.Duration

// pacer makes deliveries wait for a full hook queue, then for RateLimit, and then for
// SharedRateLimit. It returns nil without any of them. Each run gets its own limiters.
func (s *servedSubscription) pacer() paceFunc {
	rules := s.rules()
	if s.hooks == nil && rules.rateLimit == 0 && rules.sharedRate == nil {
		return nil
	}
	limited := func(time.Time) time.Duration { return 0 }
	if rules.sharedRate != nil {
		limited = s.endpoint.run.durable.RateLimits().NewPacer(*rules.sharedRate).Take
	}
	if rules.rateLimit > 0 {
		limited = limitBefore(rate.NewLimiter(rules.rateLimit, rules.burst), limited)
	}
	if s.hooks == nil {
		return limited
	}
	return func(now time.Time) time.Duration {
		if wait := s.hooks.backpressure(); wait > 0 {
			return wait
		}
		return limited(now)
	}
}

// limitBefore combines the rate limiter l with a second paceFunc. It calls that function only if l has
// a token, and gives the token back if the function makes the delivery wait.
func limitBefore(l *rate.Limiter, next paceFunc) paceFunc {
	return func(now time.Time) time.Duration {
		r := l.ReserveN(now, 1)
		wait := r.DelayFrom(now)
		if wait == 0 {
			wait = next(now)
		}
		if wait > 0 {
			r.CancelAt(now) // return the token; the dispatcher asks again after the wait
		}
		return wait
	}
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"time"
)

// The service defaults. With the default jitter, ten attempts span 7m14s to 8m31s, which outlasts a
// deploy or a failover. The drain limit fits into the 30 s that Kubernetes allows for a shutdown.
const (
	serviceAttempts     = 10
	serviceFirstDelay   = time.Second
	serviceLongestDelay = 5 * time.Minute
	serviceDrainLimit   = 20 * time.Second
)

// WithServiceDefaults applies the service defaults. They need a journal, and [WithJournal] turns them
// on too:
//
//   - MaxAttempts(10), unless [MaxElapsed] is set
//   - Backoff(Exponential(time.Second, 5*time.Minute)), so that the attempts span at least seven minutes
//   - StoreDeadLetters(), unless [DeadLetterTo] is set
//   - local retries, unless [RetryTo] is set or the transport counts retries and can delay them without limit
//   - WithDrainLimit(20*time.Second)
//
// Any other rule or option overrides them, and [Lossy] turns off the rules. Each of more is a further
// default, which applies unless the same option is passed to [New]. If WithServiceDefaults is given
// more than once, the earlier defaults take precedence.
func WithServiceDefaults(more ...Option) Option {
	return Option{name: "WithServiceDefaults", location: caller(), repeatable: true, set: func(o *options) *problem {
		o.fallbacks = slices.Concat(o.fallbacks, more, []Option{WithDrainLimit(serviceDrainLimit)})
		o.serviceDefaults = true
		return nil
	}}
}

// addBuiltInDefaults fills in the rules that the user has set at no level.
func (s *ruleSet) addBuiltInDefaults(e *Endpoint) {
	setDefault := func(r Rule) {
		if _, chosen := s.given[r.name]; !chosen {
			r.set(s)
			s.given[r.name], s.defaulted[r.name] = "", true
		}
	}
	limitAttempts := func(n int) {
		if s.maxElapsed == 0 { // the attempts would otherwise end before the user's time limit
			setDefault(MaxAttempts(n))
		}
	}
	if !s.lossy || s.strictDecoding {
		setDefault(OnUndecodable(AsDeadLetter))
	}
	_, publishesDeadLetters := s.given["DeadLetterTo"]
	switch {
	case s.lossy, s.collectFor != nil:
	case e.host.options.serviceDefaults:
		s.prefersLocal = true
		limitAttempts(serviceAttempts)
		setDefault(Backoff(Exponential(serviceFirstDelay, serviceLongestDelay)))
		if !publishesDeadLetters {
			setDefault(StoreDeadLetters())
		}
	case (e.plugin.Stdio != nil || e.declaresStdio) && !publishesDeadLetters:
		s.shellFilter, s.prefersLocal = true, true
		limitAttempts(1)
	}
}

// defaultDrainLimit returns the shutdown timeout of a host that has not chosen one.
func (h *Host) defaultDrainLimit() time.Duration {
	if !h.options.serviceDefaults || h.isLossy() {
		return 0
	}
	return serviceDrainLimit
}

// addNativePolicies adds the retry policy to the Inspect request of each subscription for which the
// defaults have chosen native retries. That choice needs the source's capabilities, so call
// it after the first Inspect. It reports whether it added any.
func (top *topology) addNativePolicies() (added bool) {
	for _, s := range top.subs {
		if s.rules().prefersLocal && len(s.profiles) > 0 && !s.requestsLocalRetries() {
			s.endpoint.usage.request.Registrations[s.id], added = s.registration(), true
		}
	}
	return added
}

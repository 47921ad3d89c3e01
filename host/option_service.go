// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"time"
)

// The defaults of a service. With this jitter, ten attempts span 7m14s to 8m31s, which outlasts a
// deploy or a failover. The drain limit fits into the 30 s that Kubernetes allows for a shutdown.
const (
	serviceAttempts     = 10
	serviceFirstDelay   = time.Second
	serviceLongestDelay = 5 * time.Minute
	serviceJitter       = 0.15
	serviceDrainLimit   = 20 * time.Second
)

// WithServiceDefaults applies the defaults of package service, which need a journal:
//
//   - MaxAttempts(10), unless [MaxElapsed] is set
//   - Backoff(Exponential(time.Second, 5*time.Minute).Jitter(0.15)), so that the attempts span at least seven minutes
//   - StoreDeadLetters() and OnUndecodable(AsDeadLetter)
//   - local retries, unless [RetryTo] is set or the transport counts retries and can delay them without limit
//   - WithDrainLimit(20*time.Second)
//
// Any other rule or option overrides them, including [WithDefaults] and [NoDefaults]. Each of
// more is a further default, which applies unless the same option is passed to [New]. If
// WithServiceDefaults is given more than once, the earlier defaults take precedence.
func WithServiceDefaults(more ...Option) Option {
	return Option{name: "WithServiceDefaults", location: caller(), repeatable: true, set: func(o *options) *problem {
		o.fallbacks = slices.Concat(o.fallbacks, more, []Option{WithDrainLimit(serviceDrainLimit)})
		o.serviceRules = []Rule{
			MaxAttempts(serviceAttempts), Backoff(Exponential(serviceFirstDelay, serviceLongestDelay).Jitter(serviceJitter)),
			StoreDeadLetters(), OnUndecodable(AsDeadLetter),
			{name: "WithServiceDefaults", set: func(s *ruleSet) *problem { s.prefersLocal = true; return nil }},
		}
		for i := range o.serviceRules {
			o.serviceRules[i].location = "" // the location would name this file, not the user's code
		}
		return nil
	}}
}

// dropDefaultAttempts lets a time limit replace the service's default attempt limit, which
// would otherwise end the retries first.
func (s *ruleSet) dropDefaultAttempts() {
	if at, ok := s.given["MaxAttempts"]; ok && at == "" && s.maxElapsed > 0 {
		s.maxAttempts = 0
		delete(s.given, "MaxAttempts")
	}
}

// addNativePolicies adds the retry policy to the Inspect request of each subscription for which the
// service defaults have chosen native retries. That choice needs the source's capabilities, so call
// it after the first Inspect. It reports whether it added any.
func (top *topology) addNativePolicies() (added bool) {
	for _, s := range top.subs {
		if s.rules().prefersLocal && len(s.profiles) > 0 && !s.requestsLocalRetries() {
			s.endpoint.usage.request.Registrations[s.id], added = s.registration(), true
		}
	}
	return added
}

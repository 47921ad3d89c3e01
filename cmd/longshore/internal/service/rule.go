// SPDX-License-Identifier: Apache-2.0

package service

import (
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// partitionKey is the header that the rule ByKey reads.
const partitionKey = "partition-key"

func subscriptionRules(f *config.File, s *config.Subscription) []host.Rule {
	rs := append(policyRules(&s.Policy), routingRules(&s.Routing)...)
	if s.Forward != nil {
		rs = append(rs, forward(s.Forward))
	}
	if s.RetryTo != nil {
		rs = append(rs, retryTo(s.RetryTo))
	}
	// A file can turn off an inherited by_topic, keep_order or lossy. So these are never passed as
	// defaults, and are resolved for each subscription here.
	if f.IsKeyedByTopic(s) {
		rs = append(rs, host.ByKeyFunc(func(m core.Message) string { return m.Name }))
	}
	switch order := f.KeepOrderOf(s); {
	case order == nil:
	case order.Off:
		rs = append(rs, host.AllowReordering())
	case order.HoldOnDeadLetter:
		rs = append(rs, host.KeepOrder(host.HoldOnDeadLetter()))
	default:
		rs = append(rs, host.KeepOrder())
	}
	if f.IsLossy(s) {
		rs = append(rs, host.Lossy())
	}
	if s.NoDefaults {
		rs = append(rs, host.NoDefaults())
	}
	return rs
}

func routingRules(r *config.Routing) []host.Rule {
	rs := []host.Rule{host.AllowNull()} // these handlers take bytes, so a tombstone is valid input
	if r.CloudEvents {
		rs = append(rs, host.CloudEvents())
	}
	if r.TypeHeader != "" {
		rs = append(rs, host.TypeHeader(r.TypeHeader))
	}
	if r.TypeField != "" {
		rs = append(rs, host.TypeField(r.TypeField))
	}
	if r.IgnoreUnknownTypes {
		rs = append(rs, host.IgnoreUnknownTypes())
	}
	return rs
}

func forward(f *config.Forward) host.Rule {
	var opts []host.ForwardOption
	if f.NameTemplate != "" {
		opts = append(opts, host.ForwardByTemplate())
	}
	if f.Options != nil {
		opts = append(opts, host.ForwardMessageOptions(settingvalue.Object(f.Options)))
	}
	return host.Forward(core.Destination{Endpoint: f.To, Name: orElse(f.NameTemplate, f.Name)}, opts...)
}

func retryTo(r *config.RetryTo) host.Rule {
	if !r.KeepName {
		return host.RetryTo(core.Destination{Endpoint: r.To, Name: r.Name})
	}
	return host.RetryToFunc(func(m core.Message, _ uint64) (core.Destination, error) {
		return core.Destination{Endpoint: r.To, Name: m.Name}, nil
	})
}

// policyRules converts a policy, from a subscription or a defaults section, to host
// rules.
func policyRules(p *config.Policy) []host.Rule {
	var rs []host.Rule
	if p.Retry == config.RetryLocal {
		rs = append(rs, host.LocalRetries())
	}
	if p.MaxAttempts > 0 {
		rs = append(rs, host.MaxAttempts(int(p.MaxAttempts)))
	}
	if p.MaxElapsed > 0 {
		rs = append(rs, host.MaxElapsed(time.Duration(p.MaxElapsed)))
	}
	if d := p.DeadLetter; d != nil && d.Store {
		rs = append(rs, host.StoreDeadLetters())
	} else if d != nil {
		var opts []host.DeadLetterOption
		if d.Causes {
			opts = append(opts, host.WithCauses())
		}
		rs = append(rs, host.DeadLetterTo(core.Destination{Endpoint: d.To, Name: d.Name}, opts...))
	}
	if p.Backoff != nil {
		rs = append(rs, host.Backoff(schedule(p.Backoff)))
	}
	if p.Floor != nil {
		rs = append(rs, host.Floor(time.Duration(*p.Floor)))
	}
	if s := p.Snooze; s != nil { // set both limits, so that neither is inherited from the defaults
		rs = append(rs, host.SnoozeLimit(orElse(int(s.Limit), defaultSnoozeLimit), orElse(time.Duration(s.Total), defaultSnoozeTotal)))
	}
	if r, ok := undecodableReactions[p.OnUndecodable]; ok {
		rs = append(rs, host.OnUndecodable(r))
	}
	return append(rs, dispatchRules(p)...)
}

// The defaults of snooze.limit and snooze.total.
const (
	defaultSnoozeLimit = 100
	defaultSnoozeTotal = time.Hour
)

func orElse[T comparable](v, fallback T) T {
	var zero T
	if v == zero {
		return fallback
	}
	return v
}

// dispatchRules returns the rules for concurrency, key ordering, rate limits and the
// circuit breaker.
func dispatchRules(p *config.Policy) []host.Rule {
	var rs []host.Rule
	if p.Workers > 0 {
		rs = append(rs, host.Workers(int(p.Workers)))
	}
	switch header := p.ByKey; header {
	case "":
	case partitionKey:
		rs = append(rs, host.ByKey())
	default:
		rs = append(rs, host.ByKeyFunc(func(m core.Message) string {
			v, _ := m.Headers.Get(header)
			return string(v)
		}))
	}
	if r := p.RateLimit; r != nil {
		rs = append(rs, host.RateLimit(r.PerSecond, orElse(int(r.Burst), 1)))
	}
	if r := p.SharedRateLimit; r != nil {
		rs = append(rs, host.SharedRateLimit(r.Name, r.PerSecond, orElse(int(r.Burst), 1)))
	}
	if c := p.CircuitBreaker; c != nil {
		rs = append(rs, host.CircuitBreaker(host.Circuit{
			Share: c.Share, Of: int(c.Of), Pause: time.Duration(c.Pause), Longest: time.Duration(c.Longest), Probes: int(c.Probes),
		}))
	}
	return rs
}

func schedule(b *config.Backoff) host.Schedule {
	first, longest := time.Duration(b.First), time.Duration(b.Max)
	var s host.Schedule
	switch b.KindOrDefault() {
	case config.BackoffConstant:
		s = host.Constant(first)
	case config.BackoffLinear:
		s = host.Linear(first, longest)
	case config.BackoffDelays:
		delays := make([]time.Duration, len(b.Delays))
		for i, d := range b.Delays {
			delays[i] = time.Duration(d)
		}
		s = host.Delays(delays...)
	default:
		s = host.Exponential(first, longest)
	}
	if b.Jitter != nil {
		s = s.Jitter(*b.Jitter)
	}
	return s
}

// undecodableReactions are the values of on_undecodable.
var undecodableReactions = map[string]host.Reaction{
	"drop":        host.AsDrop,
	"retry":       host.AsRetry,
	"dead_letter": host.AsDeadLetter,
	"ack":         host.AsAck,
	"fail_fast":   host.FailFast,
}

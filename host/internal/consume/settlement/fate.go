// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/fate"
)

// This file gathers the facts for fate.Decide, which applies only to messages that have failed or must wait.

func (o *Options) rules() fate.Rules {
	return fate.Rules{
		MaxAttempts: o.Policy.MaxAttempts, MaxElapsed: o.MaxElapsed, DeadLetter: o.Policy.DeadLetter,
		MaxSnoozes: o.SnoozeLimit, MaxSnoozeTime: o.SnoozeTotal, PublishTimeout: o.PublishTimeout, Journal: o.Local != nil,
		LocalRetries: o.Policy.Local, RetriesInPlace: o.Policy.Local && o.RetryTo.Local && !o.RetryTo.Store,
	}
}

// fateOf adds the attempt's facts to c, and returns the message's fate.
func (a *attempt) fateOf(c fate.Case) fate.Fate {
	d := &a.Delivery
	c.Attempt, c.Deliveries, c.Age = d.Number, a.deliveries, time.Since(d.Received)
	c.Snoozes, c.SnoozeTime = d.Snoozes, a.SnoozeTime
	source := fate.Source{
		Redelivers: a.item.Returns(), DropsOverflow: a.e.o.DropsOverflow, AckTimeout: stream.AckTimeout(a.caps),
		MaxDeliveries: a.caps.MaxDeliveries, OwnAddress: a.caps.Address != "" && !a.caps.FansOut, CountsReturn: countsReturn(a.item),
	}
	switch {
	case a.stored():
		source.Origin = fate.FromJournal
	case a.replayed():
		source.Origin = fate.FromReplay
	}
	return fate.Decide(&a.e.rules, &source, &c)
}

// fateOfResult decides what happens to a message whose handler has returned r, and returns any outage that made a
// publish fail. The flag probe marks a circuit breaker's probe that stays unacked if it fails.
func (a *attempt) fateOfResult(r *HandlerResult, probe bool) (fate.Fate, outage) {
	c := fate.Case{Delay: r.Outcome.After, Leaving: a.leaving(), Probe: probe}
	cause := noPublishOutage
	switch kind := r.Outcome.Kind; {
	case r.Outage:
		if r.OverQuota {
			cause = a.quotaOutage(*r.Awaits)
		} else if r.Awaits != nil {
			cause = a.e.outageOf(*r.Awaits, true)
		}
		c = cause.describe(c)
	case r.Snooze:
		c.Blame = fate.BlameNobody
	case a.item.Void() == core.VoidReturns: // the broker has already taken the message back
		return fate.Fate{}, cause
	case a.admission == overLimit:
		c.Probe = false
	case kind == core.OutcomeLeave, kind == core.OutcomeFailFast, r.succeeded():
		return fate.Fate{}, cause
	case r.Spent, !r.asksForRetry():
		c.Blame = fate.BlamePermanent
	}
	if r.asksForRetry() {
		c.Elapsed = a.e.history.elapsed(&a.Delivery, a.item.Past)
	}
	return a.fateOf(c), cause
}

// outage is a failure that is not the message's fault. Its times are zero if they are unknown.
type outage struct {
	blame    fate.Blame
	to       core.Destination // the destination that a publish waits for, if any; like localretry.Entry.Awaits
	since    time.Time        // when publishes began to wait
	refusing time.Time        // when the destination began to refuse every publish
	accepted time.Time        // when the destination last accepted a publish
	quota    bool             // a full quota has refused a publish whose destination depends on the message
	silent   bool             // the destination does not answer
}

// noPublishOutage is an outage of anything but a destination or its broker.
var noPublishOutage = outage{blame: fate.BlameDependency}

// outageOf returns why publishes to a destination wait. If they do not, the blame is fate.BlameDependency
// and since is zero. fixed means that the destination's name does not depend on the message.
func (e *Executor) outageOf(to core.Destination, fixed bool) outage {
	window := e.o.PublishWindows(to.Endpoint)
	if window == nil {
		return noPublishOutage
	}
	wait := window.WaitFor(to.Name, fixed)
	o := outage{blame: fate.BlameDependency, to: to, since: wait.Since, accepted: wait.Accepted, silent: wait.Silent}
	if wait.Down {
		o.blame = fate.BlameConnection
	} else if !wait.Refusing.IsZero() {
		o.blame, o.refusing = fate.BlameDestination, wait.Refusing
	}
	return o
}

// quotaOutage logs that a full quota has refused a publish to a chosen topic, and returns what the message waits for.
//
// A quota often covers the whole connection, so the refused messages of all topics wait as one group. If a topic
// refuses that group's probe, the quota may be its own. Its messages then wait separately, or they would block the others.
func (a *attempt) quotaOutage(to core.Destination) outage {
	if window := a.e.o.PublishWindows(to.Endpoint); window != nil {
		window.LogFailure(to.Name)
	}
	stats := a.e.o.Local.Stats()
	if apart := a.stored() && a.item.Local.Probe || local.Awaiting(&stats, to) > 0; !apart {
		to.Name = ""
	}
	return outage{blame: fate.BlameDestination, to: to, quota: true}
}

// describe adds the outage to c.
func (o *outage) describe(c fate.Case) fate.Case {
	c.Blame, c.Outage, c.Refused = o.blame, age(o.since), age(o.refusing)
	c.OverQuota = o.quota
	return c
}

// age returns the time since t, or 0 if t is zero.
func age(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return time.Since(t)
}

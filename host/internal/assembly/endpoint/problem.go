// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/fate"
)

// problem is why a subscription cannot receive although its plugin is running.
type problem struct {
	reason string
	since  time.Time
}

// Problem returns why the subscription cannot receive although its plugin is running, and since
// when. The reason is "" if there is no problem. The endpoint's other subscriptions and its
// publishes are not affected.
func (sub *Subscription) Problem() (reason string, since time.Time) {
	if p := sub.currentProblem(); p != nil {
		return p.reason, p.since
	}
	return "", time.Time{}
}

// HasProblem reports whether the subscription cannot receive although its plugin is running.
func (sub *Subscription) HasProblem() bool { return sub.currentProblem() != nil }

func (sub *Subscription) currentProblem() *problem {
	return cmp.Or(sub.unopened.Load(), sub.problem.Load())
}

// setUnopened records and logs that a restarted plugin could not open the subscription. It records the error
// only if sub.unopened == old, because a later plugin may have opened the subscription meanwhile.
func (sub *Subscription) setUnopened(old *problem, cause error) {
	p := &problem{errtext.Screenful(cause.Error()), time.Now()}
	if old != nil {
		p.since = old.since
	}
	sub.unopened.CompareAndSwap(old, p)
	sub.supervisor.o.Log.Warn("subscription could not be opened", "subscription", sub.name(), "code", fate.LogStream.String(), "error", cause)
}

// setProblem records the plugin's reason, or a recovery if it is empty. It logs each change.
func (sub *Subscription) setProblem(reason string) {
	o, old := &sub.supervisor.o, sub.problem.Load()
	reason = errtext.Screenful(reason)
	switch {
	case old == nil && reason != "":
		sub.problem.Store(&problem{reason, time.Now()})
		o.Log.Warn("subscription is down", "subscription", sub.name(), "code", fate.LogStream.String(), "reason", reason)
	case old == nil, old.reason == reason:
	case reason != "":
		sub.problem.Store(&problem{reason, old.since})
		o.Log.Warn("subscription is still down", "subscription", sub.name(), "code", fate.LogStream.String(), "reason", reason)
	default:
		sub.problem.Store(nil)
		if state := sub.o.Consumer.State(); state.Attached && !state.Ended && !o.Host.Stopping() { // the end of a stream also clears the problem, but is no recovery
			o.Log.Info("subscription has recovered", "subscription", sub.name())
		}
		o.Host.Changed()
	}
}

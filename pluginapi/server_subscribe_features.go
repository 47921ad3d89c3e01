// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"github.com/longshore-go/longshore/core"
)

// features holds the optional interfaces that a Subscription implements. A field is nil
// if its interface is not implemented.
type features struct {
	seeker       Seeker
	releaser     Releaser
	lateAcker    LateAcker
	stopper      IntakeStopper
	drainer      Drainer
	pauser       Pauser
	finisher     Finisher
	holder       Holder
	stats        StatsReporter
	problems     ProblemReporter
	requester    HandoverRequester
	confirmer    OwnershipConfirmer
	deferrer     resultDeferrer
	checkWrapped func(where string) *core.Fault // validates the subscription inside Held or Cumulative; call it after Profiles
}

// resultDeferrer is a wrapper, such as [Held], whose Settle can postpone a verdict's
// result by returning resultDeferred. When it later accepts such verdicts, it calls the
// accept function with their delivery ids.
type resultDeferrer interface {
	setAcceptFunc(accept func(ids []uint64))
}

// wrapper is implemented by Held and Cumulative, which report their own features. A
// type assertion would give the wrong answer, because they have methods such as Seek
// even if the wrapped subscription does not.
type wrapper interface {
	features() features
}

func featuresOf(s Subscription) features {
	if w, ok := s.(wrapper); ok {
		return w.features()
	}
	var f features
	f.seeker, _ = s.(Seeker)
	f.releaser, _ = s.(Releaser)
	f.lateAcker, _ = s.(LateAcker)
	f.stopper, _ = s.(IntakeStopper)
	f.drainer, _ = s.(Drainer)
	f.pauser, _ = s.(Pauser)
	f.finisher, _ = s.(Finisher)
	f.holder, _ = s.(Holder)
	f.stats, _ = s.(StatsReporter)
	f.problems, _ = s.(ProblemReporter)
	f.requester, _ = s.(HandoverRequester)
	f.confirmer, _ = s.(OwnershipConfirmer)
	return f
}

// passedThrough returns the features that a wrapper forwards unchanged to the wrapped subscription.
func (f features) passedThrough() features {
	return features{
		stopper: f.stopper, drainer: f.drainer, pauser: f.pauser, stats: f.stats, problems: f.problems,
		requester: f.requester, confirmer: f.confirmer,
	}
}

func (f features) reportProblem(report func(error)) {
	if f.problems != nil {
		f.problems.ReportProblem(report)
	}
}

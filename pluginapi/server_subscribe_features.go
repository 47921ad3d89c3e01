// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"github.com/longshore-go/longshore/core"
)

// features holds the optional interfaces that a Subscription implements. The others are
// nil.
type features struct {
	seeker       Seeker
	releaser     Releaser
	lateAcker    LateAcker
	stopper      IntakeStopper
	finisher     Finisher
	holder       Holder
	deferrer     deferredAccepter
	checkWrapped func(where string) *core.Fault // validates the subscription inside a wrapper; call after Profiles
}

// deferredAccepter is a wrapper whose Settle may return resultDeferred. It later calls
// accept with the delivery ids of those verdicts.
type deferredAccepter interface {
	setAcceptFunc(accept func(ids []uint64))
}

// wrapper is implemented by Held and Cumulative. They have forwarding methods whether
// or not the wrapped subscription supports them, so type assertions cannot detect their
// features.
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
	f.finisher, _ = s.(Finisher)
	f.holder, _ = s.(Holder)
	return f
}

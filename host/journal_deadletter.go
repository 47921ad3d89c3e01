// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// StoreDeadLetters is like [DeadLetterTo], but keeps dead letters in the journal, with their
// errors and attempt history. A message is stored before it is acked. List, replay and
// delete them with journal.OpenAdmin or "longshore dlq". It is the default with a journal.
//
// It needs [WithJournal].
//
// Logs and hooks call this destination "dead-letters@journal".
func StoreDeadLetters() Rule {
	return Rule{"StoreDeadLetters", caller(), func(s *ruleSet) *problem {
		s.storeDeadLetters = true
		return nil
	}}
}

// CollectDeadLetters makes s move every message from an existing dead-letter topic into
// the store; see [StoreDeadLetters]. Call it instead of [Handle]. Default rules do not
// apply.
//
// failedIn is the subscription where the messages failed, and replays go there. If it
// is nil, replays go to the subscription named by each message's x-longshore-endpoint
// and x-longshore-subscription headers; see [WithCauses].
func CollectDeadLetters(s, failedIn *Subscription) {
	at := caller()
	collect := Rule{"StoreDeadLetters", at, func(set *ruleSet) *problem {
		set.storeDeadLetters, set.onUndecodable, set.collectFor = true, AsDeadLetter, new(core.Destination)
		if failedIn == nil {
			return nil
		}
		if failedIn == s || failedIn.endpoint == nil || failedIn.endpoint.host != s.endpoint.host {
			return &problem{"cannot collect dead letters for that subscription", "pass another subscription of this host, or nil"}
		}
		*set.collectFor = core.Destination{Endpoint: failedIn.endpoint.name, Name: failedIn.name}
		return nil
	}}
	if reg := register(s, "CollectDeadLetters", at, []Rule{collect, NoDefaults()}); reg != nil {
		reg.runner = &runner[[]byte]{outcomeMapper: reg.outcomeMapper(s), handler: func(context.Context, *Message[[]byte]) error { return DeadLetter(nil) }}
	}
}

// WithDeadLetterRetention deletes dead letters d after they were stored or imported, unless
// they are being replayed. The host checks at startup and once a minute, and logs each deletion as
// L-EXPIRED. By default dead letters are kept until they are replayed or deleted.
func WithDeadLetterRetention(d time.Duration) Option {
	return Option{name: "WithDeadLetterRetention", location: caller(), set: func(o *options) *problem {
		o.retention = d
		return require(d > 0, fmt.Sprintf("invalid duration %v", d), "use a positive duration, or omit the option to keep dead letters")
	}}
}

// checkStore returns an error for each subscription that uses StoreDeadLetters, if the
// host has no journal.
func (top *topology) checkStore() (found []Finding) {
	for _, s := range top.subs {
		if s.rules().storeDeadLetters && !s.journal().Exists() {
			f := s.newFinding()
			f.Option, f.Message, f.Places = "StoreDeadLetters", "needs a journal", locationStrings(s.locationOf("StoreDeadLetters"))
			f.Fix = "add a journal (journal.Open and WithJournal, or journal: {path: FILE})"
			if !alreadyReported(found, f, s.rules().defaulted[f.Option]) {
				found = append(found, f)
			}
		}
	}
	return found
}

// deadLetterName returns the dead-letter destination that is reported to the plugin.
// Plugins do not know about the store, so it is described as a destination on another
// endpoint. A CollectDeadLetters subscription reports none, because it acks every
// message.
func (s *servedSubscription) deadLetterName() string {
	if rules := s.rules(); !rules.storeDeadLetters || rules.collectFor != nil {
		return s.formatDestination(rules.deadLetter)
	}
	return settlement.StoreRoute().To.String()
}
